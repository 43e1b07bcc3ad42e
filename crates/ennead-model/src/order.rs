//! Orders for nodes, and the conditions that a node can test.
//!
//! An order is complete: the node makes no decisions. Its actions are idempotent. The node carries
//! them out one after another, and stops at the first failure.

use camino::Utf8PathBuf;
use serde::{Deserialize, Serialize};

use crate::digest::{Digest, sha256_hex};
use crate::names::{ComponentName, NodeName};
use crate::outline::{Digests, Outline};
use crate::reference::{Fingerprints, Ref, RefResolver, ResolveError, references, resolve_text};

/// Version of the order's JSON.
pub const ORDER_FORMAT_VERSION: u32 = 1;

/// The directory of artifacts on a node. Each is in a subdirectory named after its name and
/// version.
pub const ARTIFACTS: &str = "/opt/ennead/artifacts";

/// Everything that one component needs on one node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeOrder {
    pub format_version: u32,
    /// The platform's name. A node of another platform refuses the order.
    pub platform: String,
    /// The node that it is for. Other nodes refuse it.
    pub node: NodeName,
    /// The component it belongs to.
    pub component: ComponentName,
    /// The order's number, which only increases. A node refuses an order with a lower number than
    /// its newest.
    pub generation: u64,
    /// [`NodeOrder::digest_with`] at the time of sending. The next plan compares it to find out
    /// whether the order must be sent again.
    pub digest: Option<Digest>,
    /// What it provides, in the operator's terms, such as `the cache shop`. Plans name the topics
    /// that come, go or get another digest. They are not part of the order's digest.
    #[serde(default, skip_serializing_if = "Digests::is_empty")]
    pub topics: Digests,
    /// [`Outline::of`] at the time of sending. The node stores it with the digest.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outline: Option<Box<Outline>>,
    /// Whether this is a one-time part of an operation: it does not define the component's state,
    /// and the node does not record it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub once: bool,
    pub actions: Vec<NodeAction>,
    /// Actions to carry out after `actions`, over a new connection, which proves that the operator
    /// can still log in to the node. The order is complete only when they are done. Most orders
    /// have none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub confirm: Vec<NodeAction>,
    /// The condition under which the component is healthy. The node stores it, and `observe` tests
    /// it.
    pub health: Option<Condition>,
}

/// What to do with a running unit if one of its watched files has changed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum OnChange {
    /// Nothing, because the service notices the change itself or must not be interrupted.
    Nothing,
    /// `systemctl reload`.
    Reload,
    /// `systemctl restart`.
    Restart,
}

/// One idempotent change on a node. File contents and commands' input may contain references (see
/// [`crate::reference`]).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "action", rename_all = "snake_case", deny_unknown_fields)]
pub enum NodeAction {
    /// A binary that Debian does not package is installed. It is copied to the node before the
    /// order is sent.
    Artifact {
        /// Name and version, for example `kube-1.36.3`.
        id: String,
    },
    /// Packages are installed, in any version.
    Packages {
        /// Debian package names.
        names: Vec<String>,
    },
    /// A system group and user of the same name exist.
    User {
        /// Name of both.
        name: String,
        /// Home directory; it is not created.
        home: Utf8PathBuf,
        /// Additional groups.
        groups: Vec<String>,
    },
    /// A directory exists with this owner and mode. Missing parents are created, owned by root and
    /// with mode 0755.
    Directory {
        /// Absolute path.
        path: Utf8PathBuf,
        /// Owner's name.
        owner: String,
        /// Group's name.
        group: String,
        /// Permission bits, for example 0o750.
        mode: u32,
    },
    /// A file has this content, owner and mode; replaced atomically.
    File {
        /// Absolute path; the parent must exist.
        path: Utf8PathBuf,
        /// Whole content.
        content: String,
        /// Owner's name.
        owner: String,
        /// Group's name.
        group: String,
        /// Permission bits.
        mode: u32,
        /// Whether the content is secret. Then it is never shown or logged.
        secret: bool,
    },
    /// A path does not exist (file, link or empty directory).
    Absent {
        /// Absolute path.
        path: Utf8PathBuf,
    },
    /// A kernel setting has this value now and after a reboot.
    Sysctl {
        /// For example `net.ipv4.ip_forward`.
        key: String,
        /// The value as text.
        value: String,
    },
    /// The state of a systemd unit: whether it is enabled, whether it is running, and what happens
    /// if its files change.
    Unit {
        /// For example `etcd.service`.
        name: String,
        /// Whether it starts at boot.
        enabled: bool,
        running: bool,
        /// What happens if a watched file has changed since the unit last loaded it.
        on_change: OnChange,
        /// Files that the unit depends on.
        watches: Vec<Utf8PathBuf>,
    },
    /// A command runs, unless a condition already holds.
    Command {
        /// Program and arguments. They must not contain secrets, because arguments are visible to
        /// all processes.
        argv: Vec<String>,
        /// Standard input; may be secret.
        stdin: Option<String>,
        /// User to run as.
        user: String,
        /// The command is skipped if this condition holds.
        unless: Option<Condition>,
        /// Timeout in seconds, after which it is killed and counts as failed.
        deadline_s: u32,
    },
    /// The order waits until a condition holds.
    WaitUntil {
        /// What must hold.
        condition: Condition,
        /// Timeout in seconds, after which the order fails. The error contains the last
        /// observation.
        deadline_s: u32,
    },
    /// An action specific to a component, implemented in its `apply.rs`.
    Component {
        /// The action's name, for example `join`.
        verb: String,
        arguments: serde_json::Value,
        /// Timeout in seconds.
        deadline_s: u32,
    },
    /// The component's last order is undone: its units stop, its files are deleted, and the node
    /// forgets it. Data that its services wrote is kept.
    Removed,
    /// The order fails if anything on the node has drifted from the recorded orders.
    NoDrift,
}

/// A condition that a node can test without changing anything.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "condition", rename_all = "snake_case", deny_unknown_fields)]
pub enum Condition {
    /// A TCP connection to `address:port` opens within two seconds.
    Tcp {
        /// For example `10.1.0.11:2379`.
        address: String,
    },
    /// An HTTPS request is answered with one of these codes within five seconds.
    Https {
        /// The URL to request.
        url: String,
        /// GET, HEAD or OPTIONS.
        method: String,
        /// Path of the CA certificate on the node.
        ca: Utf8PathBuf,
        /// Client certificate and key on the node, for mutual TLS.
        identity: Option<(Utf8PathBuf, Utf8PathBuf)>,
        /// Accepted status codes.
        status: Vec<u16>,
        /// Text that the body must contain.
        body_contains: Option<String>,
    },
    /// A systemd unit is active.
    UnitActive {
        /// For example `etcd.service`.
        unit: String,
    },
    PathExists {
        /// Absolute path.
        path: Utf8PathBuf,
    },
    /// A command ends with status 0 within five seconds.
    Command {
        /// Program and arguments; must not contain secrets.
        argv: Vec<String>,
        /// User to run as.
        user: String,
        /// Text that standard output must contain.
        stdout_contains: Option<String>,
    },
    /// A service begins to answer a question within four seconds.
    Answers {
        /// Its unit, for messages and restarts.
        unit: String,
        question: Question,
        /// `ADDRESS:PORT`, or the path of HAProxy's socket.
        address: String,
    },
    /// All of these hold.
    All { of: Vec<Condition> },
}

/// What [`Condition::Answers`] asks, by the kind of service. A frozen one accepts connections.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Question {
    Dns,
    Haproxy,
    Pgbouncer,
    Tang,
}

impl NodeOrder {
    /// Creates an order without actions.
    pub fn new(platform: &str, node: NodeName, component: ComponentName) -> Self {
        Self {
            format_version: ORDER_FORMAT_VERSION,
            platform: platform.to_owned(),
            node,
            component,
            generation: 0,
            digest: None,
            topics: Digests::new(),
            outline: None,
            once: false,
            actions: Vec::new(),
            confirm: Vec::new(),
            health: None,
        }
    }

    pub fn all_actions(&self) -> impl Iterator<Item = &NodeAction> {
        self.actions.iter().chain(&self.confirm)
    }

    /// Returns the references in all texts, sorted and without duplicates.
    pub fn references(&self) -> Result<Vec<Ref>, ResolveError> {
        let mut all = Vec::new();
        for action in self.all_actions() {
            for text in action.texts() {
                all.extend(references(text)?);
            }
        }

        all.sort();
        all.dedup();
        Ok(all)
    }

    /// Returns the digest of the order's meaning: its unresolved actions, its health condition and
    /// the fingerprint of each referenced value. It does not depend on the generation.
    ///
    /// # Errors
    /// [`ResolveError`] if a reference is malformed or has no fingerprint.
    pub fn digest_with(&self, fingerprints: &Fingerprints) -> Result<Digest, ResolveError> {
        let mut references = Vec::new();
        for reference in self.references()? {
            let fingerprint =
                fingerprints.get(&reference).ok_or_else(|| ResolveError::Unknown {
                    reference: reference.to_string(),
                    why: "it has no fingerprint".to_owned(),
                })?;
            references.push((reference.to_string(), fingerprint.clone()));
        }

        let mut meaning = serde_json::json!({
            "actions": self.actions, "health": self.health, "references": references,
        });
        if let Some(fields) = meaning.as_object_mut().filter(|_| !self.confirm.is_empty()) {
            fields.insert("confirm".to_owned(), serde_json::json!(self.confirm));
        }

        Ok(Digest(sha256_hex(meaning.to_string())))
    }

    /// Returns the order with every reference replaced by its value, as it is sent to the node.
    ///
    /// # Errors
    /// [`ResolveError`] for the first reference that cannot be resolved.
    pub fn resolve(&self, resolver: &dyn RefResolver) -> Result<Self, ResolveError> {
        let mut order = self.clone();
        for action in order.actions.iter_mut().chain(&mut order.confirm) {
            for text in action.texts_mut() {
                *text = resolve_text(text, resolver)?;
            }
        }
        Ok(order)
    }
}

impl NodeAction {
    /// Returns the texts that may contain references.
    pub fn texts(&self) -> Vec<&str> {
        match self {
            Self::File { content, .. } => vec![content],
            Self::Command { stdin: Some(stdin), .. } => vec![stdin],
            _ => Vec::new(),
        }
    }

    fn texts_mut(&mut self) -> Vec<&mut String> {
        match self {
            Self::File { content, .. } => vec![content],
            Self::Command { stdin: Some(stdin), .. } => vec![stdin],
            _ => Vec::new(),
        }
    }

    /// Returns a short description for plans and reports. It never contains the content of files.
    pub fn summary(&self) -> String {
        match self {
            Self::Artifact { id } => format!("artifact {id}"),
            Self::Packages { names } => format!("packages {}", names.join(" ")),
            Self::User { name, .. } => format!("user {name}"),
            Self::Directory { path, .. } => format!("directory {path}"),
            Self::File { path, secret: true, .. } => format!("file {path} (secret)"),
            Self::File { path, .. } => format!("file {path}"),
            Self::Absent { path } => format!("absent {path}"),
            Self::Sysctl { key, value } => format!("sysctl {key}={value}"),
            Self::Unit { name, .. } => format!("unit {name}"),
            Self::Command { argv, .. } => format!("command {}", brief(argv)),
            Self::WaitUntil { condition, deadline_s } => {
                format!("wait up to {deadline_s} s until {}", condition.summary())
            }
            Self::Component { verb, .. } => verb.clone(),
            Self::NoDrift => "check that nothing has drifted".to_owned(),
            Self::Removed => "stop its units and remove its files".to_owned(),
        }
    }
}

impl Condition {
    /// Returns a description that can follow "until".
    pub fn summary(&self) -> String {
        match self {
            Self::Tcp { address } => format!("{address} accepts connections"),
            Self::Https { url, method, .. } => format!("{method} {url} answers"),
            Self::UnitActive { unit } => format!("{unit} is active"),
            Self::PathExists { path } => format!("{path} exists"),
            Self::Command { argv, .. } => format!("`{}` succeeds", brief(argv)),
            Self::Answers { unit, .. } => format!("{unit} answers"),
            Self::All { of } => of.iter().map(Self::summary).collect::<Vec<_>>().join(" and "),
        }
    }
}

/// Returns a command line for a message. Of a long one, only the program and the plain words at
/// both ends are left, as in `pgbackrest ... backup`.
pub fn brief(argv: &[String]) -> String {
    const CHARS_MAX: usize = 60;
    let whole = argv.join(" ");
    if whole.len() <= CHARS_MAX && !whole.contains('\n') {
        return whole;
    }

    let is_word = |text: &str| {
        let is_plain = text.chars().all(|it| it.is_alphanumeric() || "-_.@/".contains(it));
        is_plain && !text.starts_with('-') && text.len() <= CHARS_MAX
    };
    let words = argv.iter().skip(1).take(4).take_while(|it| is_word(it)).count();
    let (start, rest) = argv.split_at(1 + words);

    let start = start.join(" ");
    match rest {
        [] => start,
        [_, .., last] if is_word(last) && *last != start => format!("{start} ... {last}"),
        _ => format!("{start} ..."),
    }
}

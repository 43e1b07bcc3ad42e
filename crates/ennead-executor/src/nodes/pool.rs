//! Connections to all nodes of a platform, each opened on first use.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::sync::{Arc, PoisonError, RwLock};
use std::time::Duration;

use camino::{Utf8Path, Utf8PathBuf};
use ennead_components::artifact::DIR;
use ennead_host::{
    Agent, Command, Host as _, HostError, Identity, Output, SshHost, SshTarget, one_line, ssh,
};
use ennead_model::inventory::Scope;
use ennead_model::reach::{ReachAnswer, ReachRequest};
use ennead_model::{ComponentName, Condition, Known, NodeFacts, NodeName, NodeOrder, NodeReport};
use futures::future::join_all;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::sync::{Mutex, OnceCell};

use super::artifacts::Artifacts;
use super::error::NodeError;
use super::program::{Directories, Program};
use super::reach::{self, Reached, from_host};

/// Timeout for an observation. The node spends at most 20 seconds on each component; the rest is
/// for connecting to a busy machine.
const OBSERVE: Duration = Duration::from_secs(30);

/// Timeout for a node's connection tests, which take about two seconds for up to 500 ports.
const REACH: Duration = Duration::from_secs(10);

/// Timeout for a new connection after an order that must be confirmed. A node reverts an
/// unconfirmed change after a minute, so this leaves time to confirm it.
const RECONNECT: Duration = Duration::from_secs(20);

/// Timeout for a confirmation.
const CONFIRM: Duration = Duration::from_mins(1);

/// Timeout for testing a condition. A condition's command may take five seconds, or 25 on a busy
/// node.
const TEST: Duration = Duration::from_secs(40);

/// Exit status of a shell if the command does not exist.
const NOT_FOUND: i32 = 127;

/// How a node is reached.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeAccess {
    pub node: NodeName,
    /// Its server's public address.
    pub public_ip: Ipv4Addr,
    /// Its SSH port.
    pub port: u16,
    /// Its OpenSSH public host key, generated before the server was created.
    pub host_public_key: String,
}

/// The result of testing a condition on a node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tested {
    pub holds: bool,
    /// What was seen, on one line.
    pub seen: String,
}

/// A node with its connection, if there is one.
pub(super) struct Entry {
    pub(super) access: NodeAccess,
    identity: Identity,
    control: Utf8PathBuf,
    connection: Mutex<Option<SshHost>>,
}

/// The nodes that can be reached. All methods can be called concurrently, even for the same node.
pub struct NodePool {
    identity: Identity,
    control: Utf8PathBuf,
    program_path: Utf8PathBuf,
    program: OnceCell<Program>,
    packed: OnceCell<Vec<u8>>,
    directories: Directories,
    artifacts: Artifacts,
    reconnect: Duration,
    nodes: RwLock<BTreeMap<NodeName, Arc<Entry>>>,
}

impl Entry {
    fn target(&self) -> SshTarget {
        SshTarget {
            name: self.access.node.to_string(),
            address: self.access.public_ip.to_string(),
            port: self.access.port,
            user: "root".to_owned(),
            host_public_key: self.access.host_public_key.clone(),
        }
    }

    /// Returns the connection. Opens a new one if there is none, or if it was closed because it was
    /// idle.
    pub(super) async fn host(&self) -> Result<SshHost, NodeError> {
        let mut connection = self.connection.lock().await;
        if let Some(host) = connection.as_ref()
            && host.is_open().await
        {
            return Ok(host.clone());
        }

        let target = self.target();
        let connected = SshHost::connect(&self.control, &target, &self.identity).await;
        let host = connected.map_err(|error| match error {
            HostError::HostKey { .. } => NodeError::HostKey {
                node: self.access.node.clone(),
                address: target.address.clone(),
            },
            other => from_host(&self.access.node, other),
        })?;
        Ok(connection.insert(host).clone())
    }

    /// Returns the connection if it is open. That does not ask the node.
    async fn open_host(&self) -> Option<SshHost> {
        let host = self.connection.lock().await.clone()?;
        host.is_open().await.then_some(host)
    }

    /// Closes the connection, even if an earlier ennead process left it open.
    async fn close(&self) {
        self.connection.lock().await.take();
        ssh::close(&self.control, &self.target(), &self.identity).await;
    }

    /// Returns the same node with a separate connection for this component, which is not open yet.
    fn new_connection(&self, component: &ComponentName) -> Self {
        Self {
            access: self.access.clone(),
            identity: self.identity.clone(),
            control: self.control.join("new").join(component.as_str()),
            connection: Mutex::new(None),
        }
    }

    /// Drops the connection after an error that means it is broken. The next call opens a new one.
    async fn drop_if_broken(&self, error: &NodeError) {
        if matches!(error, NodeError::Unreachable { .. }) {
            self.connection.lock().await.take();
        }
    }
}

impl NodePool {
    /// Creates a pool without nodes. `program` is the ennead binary to install on them, usually the
    /// running one; it is read when first needed.
    pub fn new(identity: Identity, program: &Utf8Path) -> Self {
        Self {
            identity,
            control: ssh::control_directory(),
            program_path: program.to_owned(),
            program: OnceCell::new(),
            packed: OnceCell::new(),
            directories: Directories::default(),
            artifacts: Artifacts::new(DIR.into()),
            reconnect: RECONNECT,
            nodes: RwLock::default(),
        }
    }

    /// Sets the directories on the nodes, and the one on this machine for control sockets.
    #[must_use]
    pub fn with_directories(mut self, directories: Directories, control: &Utf8Path) -> Self {
        self.directories = directories;
        control.clone_into(&mut self.control);
        self
    }

    /// Reads the artifacts for nodes from this directory.
    #[must_use]
    pub fn with_artifacts(mut self, dir: Utf8PathBuf) -> Self {
        self.artifacts = Artifacts::new(dir);
        self
    }

    /// Sets the timeout for a new connection after an order that must be confirmed.
    #[must_use]
    pub fn with_reconnect(mut self, reconnect: Duration) -> Self {
        self.reconnect = reconnect;
        self
    }

    /// Adds a node, or replaces it if its address or key has changed.
    pub fn put(&self, access: NodeAccess) {
        let mut nodes = self.nodes.write().unwrap_or_else(PoisonError::into_inner);
        if nodes.get(&access.node).is_some_and(|entry| entry.access == access) {
            return;
        }

        let node = access.node.clone();
        let entry = Entry {
            access,
            identity: self.identity.clone(),
            control: self.control.clone(),
            connection: Mutex::new(None),
        };
        nodes.insert(node, Arc::new(entry));
    }

    pub fn names(&self) -> Vec<NodeName> {
        self.nodes.read().unwrap_or_else(PoisonError::into_inner).keys().cloned().collect()
    }

    fn entry(&self, node: &NodeName) -> Result<Arc<Entry>, NodeError> {
        let nodes = self.nodes.read().unwrap_or_else(PoisonError::into_inner);
        nodes.get(node).cloned().ok_or_else(|| NodeError::NoAccess { node: node.clone() })
    }

    async fn program(&self) -> Result<&Program, NodeError> {
        self.program.get_or_try_init(|| Program::load(&self.program_path)).await
    }

    /// Returns a connection to a node.
    pub async fn host(&self, node: &NodeName) -> Result<SshHost, NodeError> {
        self.entry(node)?.host().await
    }

    /// Waits until a node answers over SSH with its own host key.
    ///
    /// # Errors
    /// [`NodeError::Unreachable`] at the deadline; [`NodeError::HostKey`] immediately.
    pub async fn answers(&self, node: &NodeName, deadline: Duration) -> Result<(), NodeError> {
        let entry = self.entry(node)?;
        reach::wait(&entry, deadline).await.map(drop)
    }

    /// Waits until a node answers over SSH with its host key, and installs the binary there.
    ///
    /// # Errors
    /// [`NodeError::Unreachable`] at the deadline, with the last error; [`NodeError::HostKey`] and
    /// [`NodeError::System`] immediately.
    pub async fn reach(&self, node: &NodeName, deadline: Duration) -> Result<Reached, NodeError> {
        let entry = self.entry(node)?;
        let host = reach::wait(&entry, deadline).await?;
        self.put_program(&entry, &host).await
    }

    async fn put_program(&self, entry: &Entry, host: &SshHost) -> Result<Reached, NodeError> {
        let program = self.program().await?;
        let packed = async {
            let packed = self.packed.get_or_try_init(|| program.packed()).await?;
            Ok(packed.as_slice())
        };

        let node = &entry.access.node;
        let put = reach::put_program(node, host, program, packed, &self.directories).await;
        if let Err(error) = &put {
            entry.drop_if_broken(error).await;
        }
        put
    }

    /// Sends an order, whose references must be resolved, and returns the node's report. Installs
    /// this version of the binary if it is missing. If actions must be confirmed, does so over a
    /// new connection, opened after the order was carried out.
    ///
    /// # Errors
    /// [`NodeError`]; a failed action is not an error but part of the report.
    pub async fn converge(
        &self,
        order: &NodeOrder,
        deadline: Duration,
    ) -> Result<NodeReport, NodeError> {
        let entry = self.entry(&order.node)?;
        let host = match entry.open_host().await {
            Some(host) => host,
            // A busy node may miss an attempt to connect.
            None => reach::wait(&entry, self.reconnect).await?,
        };
        self.artifacts.put(&host, order).await?;

        let program = self.program().await?;
        let path = self.directories.versions.join(program.file_name());
        let command = Agent::Apply.command_of(path.as_str()).deadline(deadline);
        let command = command.stdin(json(&order.node, order)?);

        let mut output = run(&entry, &command).await?;
        if output.status == NOT_FOUND {
            self.put_program(&entry, &host).await?;
            output = run(&entry, &command).await?;
        }

        let mut report = report_on(order, "ennead node apply", &output)?;
        if report.failed().is_none() && !order.confirm.is_empty() {
            report.actions.extend(self.confirm(&entry, order, &path).await?.actions);
        }
        Ok(report)
    }

    /// Confirms an order over a new connection. The existing one stays open, because other commands
    /// may be running over it.
    async fn confirm(
        &self,
        entry: &Entry,
        order: &NodeOrder,
        program: &Utf8Path,
    ) -> Result<NodeReport, NodeError> {
        let fresh = entry.new_connection(&order.component);
        fresh.close().await;

        let command = Agent::Confirm.command_of(program.as_str());
        let command = command.deadline(CONFIRM).stdin(json(&order.node, order)?);
        let answer = match reach::wait(&fresh, self.reconnect).await {
            Ok(host) => host.run(&command).await.map_err(|error| from_host(&order.node, error)),
            Err(error) => Err(error),
        };
        fresh.close().await;

        let output = answer.map_err(|error| match error {
            NodeError::Unreachable { node, why } => {
                NodeError::ShutOut { node, component: order.component.clone(), why }
            }
            other => other,
        })?;
        report_on(order, "ennead node confirm", &output)
    }

    /// Returns a node's state. Changes nothing: the binary that is installed there answers, which
    /// may be another one than this pool's.
    pub async fn observe(&self, node: &NodeName) -> Known<NodeFacts> {
        self.observe_scope(node, &Scope::ALL).await
    }

    /// Like [`NodePool::observe`], for some components. That takes much less of the node's CPU
    /// time.
    pub async fn observe_scope(&self, node: &NodeName, scope: &Scope) -> Known<NodeFacts> {
        let call = async {
            let request = serde_json::json!(scope).to_string();
            let mut facts: NodeFacts = self.call(node, Agent::Observe, request, OBSERVE).await?;
            facts.has_other_binary = !facts.ennead.contains(&self.program().await?.digest16());
            Ok::<_, NodeError>(facts)
        };
        match tokio::time::timeout(OBSERVE, call).await {
            Ok(Ok(facts)) => Known::Known(facts),
            Ok(Err(error)) => Known::unknown(ennead_host::with_causes(&error)),
            Err(_) => Known::unknown(format!("{node}: no answer within {} s", OBSERVE.as_secs())),
        }
    }

    /// Tests a condition on a node.
    ///
    /// # Errors
    /// [`NodeError`] if the node gives no answer.
    pub async fn test(&self, node: &NodeName, condition: &Condition) -> Result<Tested, NodeError> {
        self.call(node, Agent::Test, json(node, condition)?, TEST).await
    }

    /// Makes a node test connections to ports of other nodes. Changes nothing.
    ///
    /// # Errors
    /// [`NodeError`] if the node gives no answer, or if its binary is too old to support this.
    pub async fn reach_from(
        &self,
        node: &NodeName,
        request: &ReachRequest,
    ) -> Result<ReachAnswer, NodeError> {
        self.call(node, Agent::Reach, json(node, request)?, REACH).await
    }

    /// Runs a command on a node. Any exit status is `Ok`.
    pub async fn run(&self, node: &NodeName, command: &Command) -> Result<Output, NodeError> {
        run(&*self.entry(node)?, command).await
    }

    /// Closes all connections, even those that earlier ennead processes left open.
    pub async fn close(&self) {
        let entries: Vec<Arc<Entry>> = {
            let nodes = self.nodes.read().unwrap_or_else(PoisonError::into_inner);
            nodes.values().cloned().collect()
        };
        join_all(entries.iter().map(|entry| entry.close())).await;
    }

    /// Runs a subcommand of `ennead node` with a JSON document as input, and parses its JSON
    /// output. The installed binary answers, even if the node still keeps a copy of this pool's.
    pub(super) async fn call<T: DeserializeOwned>(
        &self,
        node: &NodeName,
        agent: Agent,
        request: String,
        limit: Duration,
    ) -> Result<T, NodeError> {
        let entry = self.entry(node)?;

        // Run with low priority, so that these calls do not delay the node's services.
        let command = agent.command_of(self.directories.link.as_str());
        let command = Command::new("nice").args(command.into_argv()).stdin(request);
        let output = run(&entry, &command.deadline(limit)).await?;

        let name = format!("ennead node {}", agent.words());
        if output.status == NOT_FOUND {
            let what = "the ennead binary is not on it yet".to_owned();
            return Err(NodeError::Answer { node: node.clone(), command: name, what });
        }
        answer(node, &name, &output)
    }
}

/// Runs a command, and connects first if necessary.
async fn run(entry: &Entry, command: &Command) -> Result<Output, NodeError> {
    let node = &entry.access.node;
    let answer = async {
        let connected = entry.connection.lock().await.is_some();
        let host = if connected { entry.host().await } else { reach::connect(entry).await }?;
        host.run(command).await.map_err(|error| from_host(node, error))
    };

    let answer = answer.await;
    if let Err(error) = &answer {
        entry.drop_if_broken(error).await;
    }
    answer
}

pub(super) fn json<T: Serialize>(node: &NodeName, value: &T) -> Result<String, NodeError> {
    serde_json::to_string(value).map_err(|error| NodeError::Answer {
        node: node.clone(),
        command: "encode the request".to_owned(),
        what: error.to_string(),
    })
}

/// Parses a report and checks that it is about this order.
fn report_on(order: &NodeOrder, command: &str, output: &Output) -> Result<NodeReport, NodeError> {
    let report: NodeReport = answer(&order.node, command, output)?;
    if (&report.node, &report.component) == (&order.node, &order.component) {
        return Ok(report);
    }

    let what = format!("it is about {} on {}", report.component, report.node);
    Err(NodeError::Answer { node: order.node.clone(), command: command.to_owned(), what })
}

fn answer<T: DeserializeOwned>(
    node: &NodeName,
    command: &str,
    output: &Output,
) -> Result<T, NodeError> {
    let (node, command) = (node.clone(), command.to_owned());
    let stderr = one_line(&output.stderr_tail());
    if !output.success() {
        let command = format!("`{command}`");
        return Err(NodeError::Died { node, command, status: output.status, stderr });
    }

    serde_json::from_slice(&output.stdout).map_err(|error| {
        let what = if stderr.is_empty() { error.to_string() } else { format!("{error}: {stderr}") };
        NodeError::Answer { node, command, what }
    })
}

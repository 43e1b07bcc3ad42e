//! What a component needs on one node, as data.

use std::net::Ipv4Addr;

use camino::Utf8PathBuf;
use ennead_model::fleet::Prefix;
pub use ennead_model::reach::Protocol;
use ennead_model::{ComponentName, Condition, NodeAction};
use serde::{Deserialize, Serialize};

use crate::{Priority, SecretRequest};

/// Everything that a component needs on one node. An order contains its parts in this sequence:
/// artifacts, packages, users, directories, certificates, files, priorities, sysctls, prepare,
/// units, finish, confirm.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Declaration {
    /// Binaries that Debian does not package, by [`crate::artifact::Artifact::id`].
    pub artifacts: Vec<String>,
    /// Debian packages. The lab's image includes those of all components.
    pub packages: Vec<String>,
    /// [`NodeAction::User`] entries.
    pub users: Vec<NodeAction>,
    /// [`NodeAction::Directory`] entries.
    pub directories: Vec<NodeAction>,
    /// Directories in which its services keep users' data. On an encrypted platform, all are
    /// encrypted. Otherwise only the first moves to the node's volume, if any, so order matters.
    pub data: Vec<String>,
    /// Actions that run before the instance is stopped to move its data.
    pub before_move: Vec<NodeAction>,
    /// Certificates, issued by the platform's CA and written as files.
    pub certificates: Vec<Certificate>,
    /// Secrets that its files refer to.
    pub secrets: Vec<SecretRequest>,
    /// [`NodeAction::File`] and [`NodeAction::Absent`] entries.
    pub files: Vec<NodeAction>,
    /// Units that get CPU time before background work does, by name.
    pub priorities: Vec<(String, Priority)>,
    /// [`NodeAction::Sysctl`] entries.
    pub sysctls: Vec<NodeAction>,
    /// Actions between files and units, for example joining a cluster.
    pub prepare: Vec<NodeAction>,
    /// [`NodeAction::Unit`] entries.
    pub units: Vec<NodeAction>,
    /// Actions after the units run, for example creating a database user.
    pub finish: Vec<NodeAction>,
    /// Actions that run at the end, over a new connection to the node. This proves that the changes
    /// do not lock the operator out.
    pub confirm: Vec<NodeAction>,
    /// Actions that make the instance leave its cluster. They run when the spec no longer has the
    /// component on the node, before its units are stopped for good. They are not part of the
    /// component's normal order.
    pub leave: Vec<NodeAction>,
    /// Actions that make this instance ready before another one leaves, for example by copying the
    /// other instance's data.
    pub take_over: Vec<NodeAction>,
    /// Ports on which the instance listens, and who may connect.
    pub ports: Vec<Port>,
    /// Network interfaces that it creates.
    pub interfaces: Vec<Interface>,
    /// The condition that holds if the instance is healthy.
    pub health: Option<Condition>,
    /// What the other members wait for before they change, if that is less than `health`. It must
    /// also hold on a node that still has the files of an earlier version.
    pub gate: Option<Condition>,
    /// How many seconds the instance may take to become healthy after its order.
    pub health_deadline_s: u32,
    /// How many of the component's instances may be changed at a time.
    pub disruption: Disruption,
    /// Memory that the instance may use with its settings, in MiB.
    pub memory_mib: u32,
    /// Disk that it may use with its settings, in GiB, without the users' data.
    pub disk_gib: u32,
    pub metrics: Vec<Endpoint>,
    /// Daemons that export metrics for it. They run only if the platform has Prometheus.
    pub exporters: Vec<Exporter>,
    /// Its alert rules: the Prometheus rule file `alerts.yml` in its directory; empty if it has
    /// none.
    pub alerts: String,
    /// Its Grafana dashboard: `dashboard.json` in its directory; empty if it has none.
    pub dashboard: String,
}

/// The login for an [`Endpoint`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Login {
    pub user: String,
    /// The name of the secret that contains the password.
    pub password_secret: String,
}

/// Metrics of an instance: `/metrics` over TLS on the node's private address. Prometheus presents
/// its certificate. The port must also be in `ports`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Endpoint {
    /// Its job in Prometheus: usually the name of its unit without `.service`, for example `etcd`.
    pub job: String,
    pub port: u16,
    /// The login, if a certificate is not enough.
    pub login: Option<Login>,
    /// Whether the service serves plain HTTP on loopback instead, because it could not tell
    /// Prometheus from its other clients. The component `metrics` then answers on the private
    /// address.
    pub is_local: bool,
    /// Labels of its metrics. Labels that begin with `__` control how Prometheus sends its
    /// requests.
    pub labels: Vec<(String, String)>,
}

/// A daemon that queries a service and exports the answers as metrics. The component `metrics`
/// installs and runs it. Its port must also be in `ports` and in `metrics` of the declaration, so
/// that Prometheus can read it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Exporter {
    /// Its Debian package. Its unit and the file with its arguments have the same name.
    pub package: String,
    pub port: u16,
    /// Its arguments, without the address to listen on.
    pub arguments: Vec<String>,
    /// Environment variables with its login: lines of `NAME=VALUE`.
    pub login: String,
    /// The system user that it runs as.
    pub user: String,
    /// The path and the text of a file that it reads when it starts. Everybody may read it.
    pub file: Option<(&'static str, &'static str)>,
}

/// How many instances may be changed at a time while the cluster runs.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Disruption {
    /// Any number: the instances do not depend on each other.
    #[default]
    Any,
    /// Working instances change one after another, so that most of them always run. Unlike with
    /// [`Disruption::OneAtATime`], none waits for an instance that is broken or does not answer.
    InTurn,
    /// One at a time, and only while all others are healthy, for example because they form a
    /// quorum.
    OneAtATime,
}

/// Who may connect to a port.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Peers {
    /// Every node that runs one of these components, and the node itself.
    Components(Vec<ComponentName>),
    /// Every node of the platform.
    Fleet,
    /// Anyone, including clients on the internet.
    World,
    /// The operator's addresses only.
    Operator,
    /// The node itself.
    Own,
}

/// A port on which an instance listens.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Port {
    pub number: u16,
    /// The transport protocol.
    pub protocol: Protocol,
    /// Who may connect.
    pub peers: Peers,
    /// Whether containers may connect too: those on the nodes in `peers`, and on the node itself.
    /// Otherwise, containers can connect only if `peers` is [`Peers::World`].
    pub for_containers: bool,
    /// How many connections one container may have to it, whether or not they have logged in.
    pub container_limit: Option<u32>,
    /// The names of the client certificates that its service accepts. Empty if no certificate
    /// grants access.
    pub clients: &'static [&'static str],
    /// Whether its packets bypass the tunnels within a site.
    pub is_direct: bool,
    /// What the port is for, in a few words.
    pub purpose: String,
}

impl Port {
    /// Opens the port to containers too, for applications.
    pub(crate) fn for_containers(self) -> Self {
        Self { for_containers: true, ..self }
    }

    /// Like [`Port::for_containers`], with a limit for each container, so that none can take all
    /// connections.
    pub(crate) fn for_containers_up_to(self, connections: u32) -> Self {
        Self { container_limit: Some(connections), ..self.for_containers() }
    }

    /// Declares the client certificates that grant access to the port. The service's configuration
    /// must enforce this. So the port has TLS, and is [direct](Port::direct).
    pub(crate) fn accepts(self, clients: &'static [&'static str]) -> Self {
        Self { clients, ..self.direct() }
    }

    /// Lets the port's packets bypass the tunnels within a site. Only for a service that refuses
    /// clients without TLS, or that must see the bare network and sends no data. The number must
    /// not depend on applications, because a deploy does not change routes.
    pub(crate) fn direct(self) -> Self {
        Self { is_direct: true, ..self }
    }
}

/// A network interface that a component creates.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Interface {
    /// Its name, at most 15 bytes of letters, digits, `-`, `_` and `.`. A `*` at the end matches
    /// any suffix.
    pub name: String,
    /// Source addresses that may arrive only through this interface, or through others that carry
    /// the same ones. Those of the node's own site may also arrive through its private network.
    pub carries: Vec<Prefix>,
    /// Whether the node forwards packets from and to it.
    pub forwards: bool,
    /// Whether the interface leads to the node's containers. They reach only ports with
    /// [`Port::for_containers`].
    pub has_containers: bool,
    /// Whether people arrive through it. They reach the ports that are open to the node itself.
    pub has_people: bool,
}

/// What a certificate may be used for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Usage {
    /// TLS server.
    Server,
    /// TLS client.
    Client,
    /// Both: peers of a cluster.
    Both,
}

/// A certificate for this node. References to it are `@{cert:NAME/NODE}` and `@{key:NAME/NODE}`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Certificate {
    /// Its name, unique on the node, for example `etcd-peer`.
    pub name: String,
    /// Subject common name.
    pub common_name: String,
    /// Subject organization; empty for none. For Kubernetes, this is the group.
    pub organization: String,
    /// DNS names for which it is valid.
    pub dns_names: Vec<String>,
    /// IP addresses for which it is valid.
    pub addresses: Vec<Ipv4Addr>,
    /// What it may be used for.
    pub usage: Usage,
    /// Path of the certificate (mode 0644).
    pub cert_path: Utf8PathBuf,
    /// Path of the private key (mode 0600, or 0640 if root owns it and the group is another one).
    pub key_path: Utf8PathBuf,
    /// Owner of both files.
    pub owner: String,
    /// Group of both files.
    pub group: String,
}

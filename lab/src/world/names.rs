//! The names of everything that a lab creates on this machine, derived from the lab's name.
//!
//! Names are always derived, never looked up. So several labs can run side by side, and everything
//! that a killed daemon left behind can be found, without affecting other programs.

use ennead_model::sha256_hex;

/// Names of a lab's objects on this machine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LabNames {
    id: String,
}

impl LabNames {
    /// Derives them from the lab's name.
    pub fn new(lab: &str) -> Self {
        Self { id: sha256_hex(lab).chars().take(6).collect() }
    }

    /// The link between this machine and the lab's internet, in the root namespace. Its name does
    /// not look like that of a network card: many machines let systemd-networkd manage `en*`, and
    /// it would remove the link's address.
    pub fn host_link(&self) -> String {
        format!("lab-{}", self.id)
    }

    /// The common prefix of all its network namespaces.
    pub fn namespace_prefix(&self) -> String {
        format!("en{}-", self.id)
    }

    /// Namespace of the internet router.
    pub fn internet(&self) -> String {
        format!("en{}-internet", self.id)
    }

    /// Namespace of the S3 server.
    pub fn objects(&self) -> String {
        format!("en{}-objects", self.id)
    }

    /// Namespace of a server; also the name of its container.
    pub fn server(&self, server: u64) -> String {
        format!("en{}-s{server}", self.id)
    }

    /// Namespace of a private network's router.
    pub fn network(&self, network: u64) -> String {
        format!("en{}-n{network}", self.id)
    }

    /// The lab's control group in every hierarchy.
    pub fn cgroup(&self) -> String {
        format!("ennead-{}", self.id)
    }

    /// A server's control group, inside the lab's.
    pub fn server_cgroup(&self, server: u64) -> String {
        format!("ennead-{}/s{server}", self.id)
    }
}

/// A server's link in a router's namespace. Names of links have at most 15 bytes, so ids with more
/// than 14 digits do not work. The lab's ids start at 1.
pub(crate) fn router_link(server: u64) -> String {
    format!("s{server}")
}

/// Name of a server's interface in its nth private network, counted from 0, as on the cloud's newer
/// server types.
pub(crate) fn private_interface(slot: u8) -> String {
    format!("enp{}s0", u16::from(slot) + 7)
}

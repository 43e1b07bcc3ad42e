//! The platform's names, and the certificates for them.
//!
//! A certificate contains its node's names and private address, and the loopback address. So
//! clients can verify it whichever of them they use. A client's certificate also contains its
//! identity, by which servers tell clients apart.

use std::net::Ipv4Addr;

use camino::{Utf8Path, Utf8PathBuf};
use ennead_model::Node;

use crate::{Certificate, Context, Usage};

/// The domain of all identities that the database's etcd must refuse. With a list of accepted
/// names, etcd 3.5 could not serve Patroni (etcd issue 15755). So it trusts `@{ca:etcd}`, a variant
/// of the CA certificate that excludes this domain.
pub const NOT_OF_ETCD: &str = "client.invalid";

/// The names of the certificates that the database's etcd accepts. They get another domain.
pub(crate) const ETCD_CLIENTS: &[&str] = &["etcd", "patroni", "guard", "entry"];

/// Path of the platform's CA certificate on every node. The component `base` writes it.
pub const CA_PATH: &str = "/etc/ennead/ca.pem";

/// Returns a node's name inside the platform, for example `n1.crm.internal`.
pub fn internal_name(context: &Context<'_>, name: &str) -> String {
    format!("{name}.{}.internal", context.fleet.platform)
}

/// Returns the name under which clients reach the database through any load balancer.
pub fn database_name(context: &Context<'_>) -> String {
    internal_name(context, "db")
}

/// Returns the name under which pods reach PostgreSQL itself, through their own worker.
pub fn sessions_name(context: &Context<'_>) -> String {
    internal_name(context, "postgres")
}

/// Returns the DNS name that only certificates of this name have.
fn identity(name: &str) -> String {
    let is_etcd_client = ETCD_CLIENTS.contains(&name);
    format!("{name}.{}", if is_etcd_client { "etcd.invalid" } else { NOT_OF_ETCD })
}

/// Returns the DNS names that a server accepts if it cannot check common names.
pub(crate) fn identities(clients: &[&str]) -> String {
    clients.iter().map(|name| identity(name)).collect::<Vec<_>>().join(",")
}

/// The owner and purpose of a certificate.
#[derive(Debug, Clone, Copy)]
pub struct Purpose<'a> {
    /// Its name, unique on the node.
    pub name: &'a str,
    /// Subject common name; a server may accept only peers of one common name.
    pub common_name: &'a str,
    /// What it may be used for.
    pub usage: Usage,
    /// The directory of `NAME.pem` and `NAME.key`.
    pub directory: &'a str,
    /// Owner of both files.
    pub owner: &'a str,
    /// Group of both files.
    pub group: &'a str,
}

impl Purpose<'_> {
    pub fn cert_path(&self) -> Utf8PathBuf {
        Utf8Path::new(self.directory).join(format!("{}.pem", self.name))
    }

    /// Returns the path of the private key.
    pub fn key_path(&self) -> Utf8PathBuf {
        Utf8Path::new(self.directory).join(format!("{}.key", self.name))
    }
}

/// Returns a certificate with the node's names and addresses.
pub fn leaf(context: &Context<'_>, node: &Node, purpose: &Purpose<'_>) -> Certificate {
    let mut dns_names = vec![node.name.to_string(), internal_name(context, node.name.as_str())];
    dns_names.extend((purpose.usage != Usage::Server).then(|| identity(purpose.name)));

    Certificate {
        name: purpose.name.to_owned(),
        common_name: purpose.common_name.to_owned(),
        organization: String::new(),
        dns_names,
        addresses: vec![node.address, Ipv4Addr::LOCALHOST],
        usage: purpose.usage,
        cert_path: purpose.cert_path(),
        key_path: purpose.key_path(),
        owner: purpose.owner.to_owned(),
        group: purpose.group.to_owned(),
    }
}

/// Returns a certificate that is also valid for the database's own names.
pub fn database_leaf(context: &Context<'_>, node: &Node, purpose: &Purpose<'_>) -> Certificate {
    let mut certificate = leaf(context, node, purpose);
    certificate.dns_names.extend([database_name(context), sessions_name(context)]);
    certificate
}

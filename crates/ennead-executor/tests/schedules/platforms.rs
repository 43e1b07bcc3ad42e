//! The platforms to create, with their secrets.

use std::sync::{Arc, LazyLock};

use ennead_host::clock;
use ennead_model::{Catalogue, Ref};
use ennead_spec::{Spec, parse_spec, preset};
use ennead_vault::{Requirements, Vault};

/// A platform to create.
pub(crate) struct Wish {
    pub(crate) spec: Spec,
    pub(crate) vault: Arc<Vault>,
    /// Everything in the vault that orders can refer to.
    pub(crate) references: Vec<Ref>,
}

/// Two servers in two sites: two networks, two placement groups, and each server needs the other's
/// address.
const PAIR: &str = r#"
format_version = 1
[platform]
name = "two"
[cloud]
image = "debian-13"
[sites.hil]
location = "hil"
private_prefix = "10.1.0.0/24"
[sites.ash]
location = "ash"
private_prefix = "10.2.0.0/24"
[tiers.all]
server_type = "ccx23"
components = []
[nodes.two-hil-1]
site = "hil"
tier = "all"
address = "10.1.0.11"
[nodes.two-ash-1]
site = "ash"
tier = "all"
address = "10.2.0.11"
"#;

/// Two servers in one site, with all other kinds of objects: a floating IP, a DNS name, a volume,
/// backups.
const ENTRY: &str = r#"
format_version = 1
[platform]
name = "beside"
[cloud]
image = "debian-13"
[sites.main]
location = "fsn1"
private_prefix = "10.1.0.0/24"
[tiers.all]
server_type = "cx33"
components = []
[nodes.beside-1]
site = "main"
tier = "all"
address = "10.1.0.11"
backups = true
[nodes.beside-2]
site = "main"
tier = "all"
address = "10.1.0.12"
[entries.users]
component = "base"
dns = "app.example.com"
make_zone = "example.com"
[disks.data]
node = "beside-2"
size_gb = 10
"#;

pub(crate) static BESIDE: LazyLock<Wish> = LazyLock::new(|| Wish::read(ENTRY));
/// [`BESIDE`] with a larger volume.
pub(crate) static BESIDE_GROWN: LazyLock<Wish> =
    LazyLock::new(|| Wish::read(&ENTRY.replace("size_gb = 10", "size_gb = 12")));
pub(crate) static TWO: LazyLock<Wish> = LazyLock::new(|| Wish::read(PAIR));
/// [`TWO`] with other ports and another operator's address: both servers get another firewall.
pub(crate) static TWO_MOVED: LazyLock<Wish> = LazyLock::new(|| {
    let options = "[components.vpn]\ngateways = [\"two-hil-1\", \"two-ash-1\"]\n\
                   [components.firewall]\nssh_from = [\"203.0.113.0/24\"]\n";
    Wish::read(&format!("{PAIR}{options}"))
});
/// [`TWO`] for another operator's address: the servers' firewall gets other rules.
pub(crate) static TWO_NARROWED: LazyLock<Wish> = LazyLock::new(|| {
    let options = "[components.firewall]\nssh_from = [\"203.0.113.0/24\", \"198.51.100.7/32\"]\n";
    Wish::read(&format!("{PAIR}{options}"))
});
pub(crate) static SEED: LazyLock<Wish> = LazyLock::new(|| Wish::read(preset("seed").unwrap().text));
pub(crate) static CRM: LazyLock<Wish> =
    LazyLock::new(|| Wish::read(include_str!("../../../../examples/crm.toml")));

impl Wish {
    fn read(text: &str) -> Self {
        let parsed = parse_spec(text, Catalogue::embedded());
        let spec = parsed.spec.unwrap_or_else(|| panic!("{:?}", parsed.findings));
        let mut vault = Vault::new();
        vault.ensure(&Requirements::of(&spec.fleet, &spec.options), clock::now()).unwrap();
        let references = vault.fingerprints().into_keys().collect();
        Self { spec, vault: Arc::new(vault), references }
    }
}

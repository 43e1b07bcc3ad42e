//! The parsed spec, with all defaults filled in and all names resolved.

use camino::Utf8PathBuf;
use ennead_components::{Context, Options};
use ennead_model::Fleet;
use rust_decimal::Decimal;

use crate::promise::Promise;
use crate::risk::{Drills, Risk};

/// The endpoint that means the lab.
pub const LAB_ENDPOINT: &str = "lab";

/// What the operator wants.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Spec {
    /// The platform's name; part of names and labels in the cloud.
    pub platform: String,
    /// Where drills may break this platform.
    pub drills: Drills,
    /// What the operator has chosen to risk outside the lab.
    pub accepted_risks: Vec<Risk>,
    /// What the layout has to survive. `check` reports a broken promise as an error.
    pub promises: Vec<Promise>,
    /// Monthly budget without VAT, above 0, in the price list's currency with whole cents. `check`
    /// warns if the platform costs more.
    pub budget_per_month: Option<Decimal>,
    /// Where its servers come from.
    pub cloud: CloudSpec,
    /// Whose SSH keys may log in to its nodes.
    pub operator: OperatorSpec,
    /// Sites, tiers and nodes, each with the components that it runs.
    pub fleet: Fleet,
    /// The fleet as it is written, if [`Spec::leave_out_lost_sites`] has made `fleet` smaller.
    pub with_lost_sites: Option<Box<Fleet>>,
    /// The options of all components.
    pub options: Options,
    /// The dump that stands for a Supabase project's older migrations, relative to the spec.
    pub supabase_baseline: Option<String>,
    /// What a Supabase project lets its clients reach.
    pub supabase_access: crate::Access,
}

impl Spec {
    /// Returns what components need to know to declare their parts, without an inventory.
    pub fn context(&self) -> Context<'_> {
        Context::new(&self.fleet, &self.options)
    }

    /// Makes `fleet` what commands work with while sites are lost.
    pub fn leave_out_lost_sites(&mut self) {
        if !self.fleet.lost_sites.is_empty() {
            let left = self.fleet.without(&self.fleet.lost_sites);
            self.with_lost_sites = Some(Box::new(std::mem::replace(&mut self.fleet, left)));
        }
    }

    /// Returns the fleet as it is written.
    pub fn whole_fleet(&self) -> &Fleet {
        self.with_lost_sites.as_deref().unwrap_or(&self.fleet)
    }
}

/// Where servers come from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CloudSpec {
    /// The API's address, for example `https://api.hetzner.cloud/v1`; `None` is the lab.
    pub endpoint: Option<String>,
    /// Where the token is found. Never the token itself.
    pub token: TokenSource,
    /// Where to find the token for nodes that change the cloud. If absent, they get the same token.
    pub token_of_nodes: Option<TokenSource>,
    /// The image of every server, for example `debian-13`.
    pub image: String,
}

impl CloudSpec {
    /// Returns whether the servers come from the lab on the operator's own machine.
    pub fn is_lab(&self) -> bool {
        self.endpoint.is_none()
    }

    /// Returns whether it is a cloud on the internet. Such a cloud uses HTTPS, as plain HTTP is
    /// allowed only on this machine.
    pub fn is_real(&self) -> bool {
        self.endpoint.as_ref().is_some_and(|endpoint| endpoint.starts_with("https://"))
    }
}

/// Where the cloud's token is found.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TokenSource {
    /// In this environment variable.
    Env(String),
    /// In this file, relative to the spec's directory.
    File(Utf8PathBuf),
    /// In the lab's state directory.
    Lab,
}

/// Who may log in to the nodes, besides ennead itself, which has its own key in the vault.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct OperatorSpec {
    /// OpenSSH public keys, one line each.
    pub ssh_public_keys: Vec<String>,
}

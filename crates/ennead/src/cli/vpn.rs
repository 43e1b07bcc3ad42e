//! The command line of VPN access to the private networks.

use std::str::FromStr;

use camino::Utf8PathBuf;
use clap::{Args, Subcommand};
use ennead_model::{PersonName, SiteName};

/// Who may connect to the private networks.
#[derive(Debug, Subcommand)]
pub(crate) enum VpnCommand {
    /// Add a person and print their profile once
    Add(VpnAddArgs),
    /// List who has access, and until when
    List {
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Remove a person
    Remove {
        /// Name of the person
        #[arg(value_parser = PersonName::from_str)]
        name: PersonName,
    },
    /// Give the gateways new keys, which every profile then needs
    Rotate,
    /// Print a kubeconfig with which other tools reach Kubernetes through the VPN
    Kubeconfig,
}

/// Arguments of `vpn add`.
#[derive(Debug, Args)]
pub(crate) struct VpnAddArgs {
    /// Name of the person: a-z, 0-9 and '-'
    #[arg(value_parser = PersonName::from_str)]
    pub(crate) name: PersonName,
    /// Expiry: 90d, 8w, 12h, a date such as 2027-01-31 (0:00 UTC), or never
    #[arg(long, value_name = "WHEN", default_value = "90d", allow_hyphen_values = true)]
    pub(crate) expires: String,
    /// Connect to this site's gateway
    #[arg(long, value_parser = SiteName::from_str)]
    pub(crate) site: Option<SiteName>,
    /// Write the profile to a new file instead of printing it
    #[arg(long, value_name = "FILE")]
    pub(crate) out: Option<Utf8PathBuf>,
}

//! The command line of `drill new-project`.

use camino::Utf8PathBuf;
use clap::Args;

/// Arguments of `drill new-project`.
#[derive(Debug, Args)]
pub(crate) struct NewProjectArgs {
    /// Spare domain whose name servers are Hetzner's; the platform gets a random name in it
    #[arg(long, value_parser = plain)]
    pub(crate) domain: String,
    /// Location of the servers; default: that of the preset `starter`
    #[arg(long, value_parser = plain)]
    pub(crate) location: Option<String>,
    /// Type of the servers; default: that of the preset `starter`
    #[arg(long, value_name = "TYPE", value_parser = plain)]
    pub(crate) server_type: Option<String>,
    /// ACME directory of the CA; default: Let's Encrypt, or none in the lab
    #[arg(long, value_name = "URL")]
    pub(crate) acme_directory: Option<String>,
    /// Spec whose bucket for backups and receivers of alerts are tried too, with its secrets
    #[arg(long, value_name = "SPEC")]
    pub(crate) like: Option<Utf8PathBuf>,
}

fn plain(text: &str) -> Result<String, &'static str> {
    let is_allowed = |it: char| it.is_ascii_alphanumeric() || "-.".contains(it);
    if text.is_empty() || !text.chars().all(is_allowed) {
        return Err("use only letters, digits, - and .");
    }
    Ok(text.trim_end_matches('.').to_ascii_lowercase())
}

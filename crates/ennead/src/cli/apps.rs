//! The command line of applications.

use std::str::FromStr;

use clap::{Args, Subcommand};
use ennead_model::AppName;

/// Arguments of `deploy`.
#[derive(Debug, Args)]
pub(crate) struct DeployArgs {
    /// Applications to deploy; default: all in the spec
    #[arg(value_name = "APP", value_parser = AppName::from_str)]
    pub(crate) apps: Vec<AppName>,
    /// Remove applications that still run but are no longer in the spec
    #[arg(long)]
    pub(crate) prune: bool,
    /// Only build the images on this machine, for a later deploy. Needs no running platform
    #[arg(long, conflicts_with = "prune")]
    pub(crate) build_only: bool,
}

/// Arguments of `apps`.
#[derive(Debug, Args)]
pub(crate) struct AppsArgs {
    /// List the versions of this application instead
    #[arg(value_name = "APP", value_parser = AppName::from_str)]
    pub(crate) app: Option<AppName>,
    /// Print JSON
    #[arg(long)]
    pub(crate) json: bool,
}

/// Arguments of `rollback`.
#[derive(Debug, Args)]
pub(crate) struct RollbackArgs {
    /// Application
    #[arg(value_parser = AppName::from_str)]
    pub(crate) app: AppName,
    /// Version from `ennead apps APP`, or its beginning; default: the previous version that served requests
    pub(crate) version: Option<String>,
}

/// Arguments of `exec`.
#[derive(Debug, Args)]
pub(crate) struct ExecArgs {
    /// Application
    #[arg(value_parser = AppName::from_str)]
    pub(crate) app: AppName,
    /// Command to run instead of a shell
    #[arg(last = true)]
    pub(crate) command: Vec<String>,
}

/// What to do with Supabase.
#[derive(Debug, Subcommand)]
pub(crate) enum SupabaseCommand {
    /// Print the address and keys for clients, as lines of an .env file
    Keys,
    /// Test every service with Supabase's official client, in separate tables; needs Node.js
    Test,
}

/// Arguments of `scale`.
#[derive(Debug, Args)]
pub(crate) struct ScaleArgs {
    /// Application
    #[arg(value_parser = AppName::from_str)]
    pub(crate) app: AppName,
    /// Number of replicas; the next deploy returns to the spec's
    pub(crate) replicas: u32,
}

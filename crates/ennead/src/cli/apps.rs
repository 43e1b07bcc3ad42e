//! The command line of applications.

use std::str::FromStr;

use camino::Utf8PathBuf;
use clap::{Args, Subcommand};
use ennead_deploy::one_off::Run;
use ennead_deploy::plan::Options;
use ennead_deploy::release::Permits;
use ennead_model::{AppName, PersonName};

/// Arguments of `deploy`.
#[derive(Debug, Args)]
pub(crate) struct DeployArgs {
    /// Applications to deploy; default: all in the spec
    #[arg(value_name = "APP", value_parser = AppName::from_str)]
    pub(crate) apps: Vec<AppName>,
    /// Remove applications that still run but are no longer in the spec
    #[arg(long)]
    pub(crate) prune: bool,
    /// Run migrations even if they have already run
    #[arg(long)]
    pub(crate) migrate: bool,
    /// Run no migrations, as when the database is ahead of an older source
    #[arg(long, conflicts_with = "migrate")]
    pub(crate) no_migrate: bool,
    /// Let queries wait for a migration, instead of cancelling it
    #[arg(long)]
    pub(crate) allow_blocking: bool,
    /// Replace a version that was built from a newer commit
    #[arg(long)]
    pub(crate) allow_older: bool,
    /// Do not test whether the applications' keys can access the backup bucket
    #[arg(long)]
    pub(crate) allow_open_backups: bool,
    /// Show the plan without changing anything
    #[arg(long, conflicts_with = "build_only")]
    pub(crate) dry_run: bool,
    /// Print that plan as JSON
    #[arg(long, requires = "dry_run")]
    pub(crate) json: bool,
    /// Only build the images on this machine, for a later deploy. Needs no running platform
    #[arg(long, conflicts_with = "prune")]
    pub(crate) build_only: bool,
}

impl DeployArgs {
    pub(crate) fn options(&self) -> Options<'_> {
        let Self { prune, allow_open_backups, migrate, dry_run, .. } = *self;
        let permits = Permits {
            no_migration: self.no_migrate,
            blocking: self.allow_blocking,
            older: self.allow_older,
        };
        Options { apps: &self.apps, prune, allow_open_backups, migrate, permits, dry_run }
    }
}

/// What to do with applications.
#[derive(Debug, Subcommand)]
pub(crate) enum AppCommand {
    /// List applications with their versions and replicas, or the versions of one
    List(AppsArgs),
    /// Roll an application back to its previous version
    Rollback(RollbackArgs),
    /// Replace an application's replicas with new ones of the same version
    Restart {
        /// Application
        #[arg(value_parser = AppName::from_str)]
        app: AppName,
    },
    /// Change how many replicas of an application run
    Scale(ScaleArgs),
    /// Open a shell in an application's container, or run a command there
    Exec(ExecArgs),
    /// Run a command in a new container of an application, or a scheduled application now
    Run(RunArgs),
    /// Convert a Compose file or a Procfile, and print the tables for the spec
    Import(ImportArgs),
    /// Manage the keys that let CI deploy without access to the secrets
    #[command(subcommand)]
    DeployKey(DeployKeysCommand),
}

/// Arguments of `app list`.
#[derive(Debug, Args)]
pub(crate) struct AppsArgs {
    /// List the versions of this application instead
    #[arg(value_name = "APP", value_parser = AppName::from_str)]
    pub(crate) app: Option<AppName>,
    /// Print JSON
    #[arg(long)]
    pub(crate) json: bool,
}

/// Arguments of `app rollback`.
#[derive(Debug, Args)]
pub(crate) struct RollbackArgs {
    /// Application
    #[arg(value_parser = AppName::from_str)]
    pub(crate) app: AppName,
    /// Version or commit from `ennead app list APP`, or a prefix of it; default: the previous
    /// version that served requests
    pub(crate) version: Option<String>,
}

/// Arguments of `app exec`.
#[derive(Debug, Args)]
pub(crate) struct ExecArgs {
    /// Application
    #[arg(value_parser = AppName::from_str)]
    pub(crate) app: AppName,
    /// Command to run instead of a shell
    #[arg(last = true)]
    pub(crate) command: Vec<String>,
}

/// Arguments of `app run`.
#[derive(Debug, Args)]
pub(crate) struct RunArgs {
    /// Application
    #[arg(value_parser = AppName::from_str)]
    pub(crate) app: AppName,
    /// Return once it has started; its output goes to the logs
    #[arg(long, short)]
    pub(crate) detach: bool,
    /// Memory, instead of the application's
    #[arg(long, value_name = "MIB", value_parser = clap::value_parser!(u32).range(16..))]
    pub(crate) memory_mib: Option<u32>,
    /// Command to run; default: a shell, or the usual run of a scheduled application
    #[arg(last = true)]
    pub(crate) command: Vec<String>,
}

impl RunArgs {
    pub(crate) fn to_run(&self) -> Run {
        Run {
            app: self.app.clone(),
            detach: self.detach,
            memory_mib: self.memory_mib,
            command: self.command.clone(),
        }
    }
}

/// Arguments of `app import`.
#[derive(Debug, Args)]
pub(crate) struct ImportArgs {
    /// Compose files, of which later ones override earlier ones; a directory with one; or a
    /// Procfile
    #[arg(value_name = "FILE", required = true)]
    pub(crate) files: Vec<Utf8PathBuf>,
    /// Give a service a route, at a host name or a path (default: /); repeatable
    #[arg(long, value_name = "SERVICE[=HOST|PATH]")]
    pub(crate) public: Vec<String>,
    /// The prefix of its applications, databases and secrets (default: the directory's name)
    #[arg(long)]
    pub(crate) name: Option<AppName>,
    /// The project's directory, outside which nothing is read (default: that of the first file)
    #[arg(long = "directory")]
    pub(crate) dir: Option<Utf8PathBuf>,
    /// Do not add compose.override.yaml to a single compose.yaml
    #[arg(long)]
    pub(crate) no_override: bool,
}

/// Who may deploy without the vault.
#[derive(Debug, Subcommand)]
pub(crate) enum DeployKeysCommand {
    /// Add a key and print it once
    Add {
        /// Name of the key: a-z, 0-9 and '-'
        #[arg(value_parser = PersonName::from_str)]
        name: PersonName,
        /// An application that it may deploy; repeatable
        #[arg(long = "app", value_name = "APP", required = true, value_parser = AppName::from_str)]
        apps: Vec<AppName>,
        /// Expiry: 90d, 8w, 12h, a date such as 2027-01-31 (0:00 UTC), or never
        #[arg(long, value_name = "WHEN", default_value = "90d")]
        expires: String,
    },
    /// List the keys, and when they expire
    List {
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Remove a key, with immediate effect
    Remove {
        /// Name of the key
        #[arg(value_parser = PersonName::from_str)]
        name: PersonName,
    },
}

/// What to do with Supabase.
#[derive(Debug, Subcommand)]
pub(crate) enum SupabaseCommand {
    /// Print the address and keys for clients, as lines of an .env file
    Keys {
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Test every service with Supabase's official client, in separate tables; needs Node.js
    Test,
    /// Print the SQL that revokes from clients what no migration grants; changes nothing
    Grants,
    /// Copy the rows, users and files of a project on Supabase's cloud
    #[command(
        after_help = "The variables SOURCE_DATABASE_URL, SOURCE_URL and SOURCE_SECRET_KEY name the project."
    )]
    Import {
        /// Confirm with the database's name, supabase, that all its rows are replaced
        #[arg(long, value_name = "NAME")]
        confirm: Option<String>,
        /// Import even if privileges or policies let clients do more here than at the source
        #[arg(long)]
        allow_more_open: bool,
    },
}

/// Arguments of `app scale`.
#[derive(Debug, Args)]
pub(crate) struct ScaleArgs {
    /// Application
    #[arg(value_parser = AppName::from_str)]
    pub(crate) app: AppName,
    /// Number of replicas; the next deploy returns to the spec's
    pub(crate) replicas: u32,
}

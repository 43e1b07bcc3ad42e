//! What each command does on a platform that runs another version of ennead.
//!
//! The matches have no wildcards, so that a new command needs a decision.

use ennead_platform::VersionRule::{self, Any, Emergency, Same, Upgrade};

use super::Command;
use super::apps::{AppCommand, DeployKeysCommand, SupabaseCommand};
use super::backup::BackupCommand;
use super::database::DatabaseCommand;
use super::nodes::NodeCommand;
use super::people::PeopleCommand;
use super::secrets::{CertsCommand, SecretsCommand};
use super::volume::VolumeCommand;
use super::vpn::VpnCommand;

impl Command {
    #[expect(clippy::match_same_arms, reason = "commands are grouped by the reason")]
    pub(crate) fn version_rule(&self) -> VersionRule {
        match self {
            // It runs `up`, and replaces the replicas of applications.
            Self::Secret(SecretsCommand::Rotate { all: true, .. }) => Same,
            // These reach no platform. A new version may need a secret before its `up`.
            Self::Init(_)
            | Self::Check(_)
            | Self::Secret(_)
            | Self::Lab { .. }
            | Self::Completions(_)
            | Self::Manual { .. }
            | Self::Artifacts { .. } => Any,
            // These only look, or hand over to the operator.
            Self::Status(_)
            | Self::Diagnose
            | Self::Console(_)
            | Self::Logs(_)
            | Self::Events(_)
            | Self::Ssh(_)
            | Self::RedisCli(_)
            | Self::Kubectl(_)
            | Self::Psql(_)
            | Self::Audit(_) => Any,
            // A silence is no order, and may be needed during an upgrade.
            Self::Alerts(_) => Any,
            // The plan shows the refusal.
            Self::Plan(_) => Any,
            // It must always be possible to stop paying.
            Self::Down(_) => Any,
            Self::Up(_) | Self::Site(_) => Upgrade,
            Self::Restore(_) => Emergency,
            Self::Deploy(_) | Self::Drill(_) => Same,
            Self::App(command) => of_app(command),
            Self::Database(command) => of_database(command),
            Self::Backup(command) => of_backup(command),
            Self::Node(command) => of_node(command),
            Self::Supabase(
                SupabaseCommand::Import { .. } | SupabaseCommand::Test | SupabaseCommand::Grants,
            ) => Same,
            // It saves missing keys in the vault.
            Self::Supabase(SupabaseCommand::Keys { .. }) => Upgrade,
            Self::Cert(CertsCommand::List { .. }) => Any,
            Self::Cert(CertsCommand::Rotate(_)) => Same,
            Self::People(PeopleCommand::List { .. } | PeopleCommand::Key) => Any,
            Self::People(PeopleCommand::Remove { .. }) => Same,
            Self::Volume(VolumeCommand::List { .. }) => Any,
            Self::Volume(VolumeCommand::Move(_)) => Emergency,
            // These change only a file; `up` does the rest.
            Self::People(PeopleCommand::Add { .. }) => Any,
            Self::Vpn(VpnCommand::Add(_) | VpnCommand::Remove { .. } | VpnCommand::Rotate) => Any,
            Self::Vpn(VpnCommand::List { .. } | VpnCommand::Kubeconfig) => Any,
        }
    }
}

fn of_app(command: &AppCommand) -> VersionRule {
    match command {
        AppCommand::List(_)
        | AppCommand::Exec(_)
        | AppCommand::Import(_)
        | AppCommand::DeployKey(DeployKeysCommand::List { .. }) => Any,
        AppCommand::Rollback(_)
        | AppCommand::Restart { .. }
        | AppCommand::Scale(_)
        | AppCommand::DeployKey(DeployKeysCommand::Remove { .. }) => Emergency,
        AppCommand::Run(_) | AppCommand::DeployKey(DeployKeysCommand::Add { .. }) => Same,
    }
}

fn of_database(command: &DatabaseCommand) -> VersionRule {
    match command {
        DatabaseCommand::List { .. }
        | DatabaseCommand::Queries(_)
        | DatabaseCommand::Sessions(_)
        | DatabaseCommand::Export { .. }
        | DatabaseCommand::Tunnel { .. } => Any,
        DatabaseCommand::Switchover { .. }
        | DatabaseCommand::Promote(_)
        | DatabaseCommand::WriteAlone { .. } => Emergency,
        DatabaseCommand::Create { .. }
        | DatabaseCommand::Import(_)
        | DatabaseCommand::Login(_)
        | DatabaseCommand::Drop { .. } => Same,
    }
}

fn of_backup(command: &BackupCommand) -> VersionRule {
    match command {
        BackupCommand::List(_) | BackupCommand::Verify { .. } => Any,
        BackupCommand::Create(_) | BackupCommand::Repair { .. } | BackupCommand::RemoveCopy => {
            Emergency
        }
        BackupCommand::Test { .. } => Same,
    }
}

fn of_node(command: &NodeCommand) -> VersionRule {
    match command {
        NodeCommand::CheckNetwork { .. } => Any,
        // `up` may be waiting for one of these.
        NodeCommand::Maintenance(_) | NodeCommand::Replace(_) | NodeCommand::RecoverEtcd(_) => {
            Emergency
        }
        NodeCommand::Update(_) => Same,
    }
}

//! The commands that ennead's binary offers on nodes, for those who call them.
//!
//! The binary parses them in `ennead/src/cli/agent.rs`, where a test looks each of these up. Units
//! and orders on running platforms contain the words, so do not change them.

use std::fmt;

use crate::Command;

/// The path of the installed binary on a node.
pub const BINARY: &str = "/usr/local/bin/ennead";

macro_rules! agent {
    ($($name:ident => $words:literal,)+) => {
        /// A command of `ennead node`, without its arguments. `Display` gives its whole line, for
        /// units and scripts.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum Agent {
            $($name,)+
        }

        impl Agent {
            pub const ALL: &[Self] = &[$(Self::$name,)+];

            /// Returns the words after `ennead node`.
            pub fn words(self) -> &'static str {
                match self {
                    $(Self::$name => $words,)+
                }
            }
        }
    };
}

agent! {
    Act => "act",
    Apply => "apply",
    AuditAppend => "audit append",
    AuditRead => "audit read",
    AuthorizeKey => "authorize-key",
    Bypass => "bypass",
    Confirm => "confirm",
    Database => "database",
    DisksAreMoved => "disks are-moved",
    DisksCloseScratch => "disks close-scratch",
    DisksMove => "disks move",
    DisksObserve => "disks observe",
    DisksOpenScratch => "disks open-scratch",
    DisksPrepare => "disks prepare",
    EntryStatus => "entry --status",
    GuardStatus => "guard --status",
    HoldGuards => "guard --hold",
    Import => "import",
    MigrateProject => "migrate-project",
    Migration => "migration",
    Observe => "observe",
    Probe => "probe",
    Processes => "processes",
    Reach => "reach",
    Relay => "relay",
    ReplaceAcmeAccount => "entry --replace-account",
    ResetFenceCount => "guard --forget-acts",
    Restore => "restore",
    RestoreClient => "restore-client",
    RollOut => "roll-out",
    Scripts => "scripts",
    ServeKey => "serve-key",
    Survey => "survey",
    Test => "test",
    VolumesBackups => "volumes backups",
    VolumesCheck => "volumes check",
    VolumesMount => "volumes mount",
    VolumesPrepare => "volumes prepare",
    VolumesRelease => "volumes release",
    VolumesRestore => "volumes restore",
    VolumesStatus => "volumes status",
    WatchMigration => "watch-migration",
}

impl Agent {
    /// Returns the command that runs it with the installed binary.
    pub fn command(self) -> Command {
        self.command_of(BINARY)
    }

    /// Returns the command that runs it with the binary at this path.
    pub fn command_of(self, binary: &str) -> Command {
        Command::new(binary).arg("node").args(self.words().split(' '))
    }
}

impl fmt::Display for Agent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{BINARY} node {}", self.words())
    }
}

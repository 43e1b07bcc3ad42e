//! What every command is told, whatever it does.

use camino::Utf8PathBuf;

/// Says which platform is meant, and which binary asks.
#[derive(Debug, Clone)]
pub struct Global {
    /// The path of the spec.
    pub spec: Utf8PathBuf,
    /// The endpoint of the cloud's API, if it is not the spec's.
    pub endpoint: Option<String>,
    /// The lab to use if the spec asks for one.
    pub lab: String,
    /// The directory with the labs' state, if it is not the usual one.
    pub lab_state: Option<Utf8PathBuf>,
    /// How much more than usual to say on standard error.
    pub verbose: u8,
    /// The build of the running binary.
    pub build: Build,
    /// What the command does if the platform runs another version.
    pub version_rule: VersionRule,
    /// Whether an application's wrong alert rules stop the command. They must not stop a rescue.
    pub needs_alert_rules: bool,
}

/// The platforms on which a command works, by their version of ennead.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum VersionRule {
    /// All. The command must send no order, because that would replace the node's binary.
    Any,
    /// Those that this version can upgrade, or has.
    Upgrade,
    /// The same, with a warning. `up` may be unable to finish without the command.
    Emergency,
    /// Those on which the `up` of this version has finished.
    Same,
}

/// Identifies the code of a binary. The binary passes it in: if this crate knew the digest, every
/// change anywhere would compile it again.
#[derive(Debug, Clone, Copy)]
pub struct Build {
    /// The text of `--version`. Every binary of the same code contains it.
    pub version: &'static str,
    /// The digest of the code.
    pub source: &'static str,
}

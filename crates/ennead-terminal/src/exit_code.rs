//! Exit codes, on which scripts may rely. They are listed in `docs/reference/cli.md`.

use std::process::ExitCode;

/// How a command ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
#[repr(u8)]
pub enum Exit {
    /// The command succeeded.
    Done = 0,
    /// A bug in ennead, or a problem with the machine on which it runs.
    Internal = 1,
    /// The command line is invalid, or a file or token that it refers to cannot be used.
    Usage = 2,
    /// Something that was checked is wrong: for example the spec, the platform's health, or
    /// backups.
    Findings = 3,
    /// The plan is blocked. Nothing was changed.
    Blocked = 4,
    /// An operation in the cloud or on a node failed. The same command continues from there.
    ApplyFailed = 5,
    /// A drill failed, or could not be carried out.
    DrillFailed = 6,
}

impl Exit {
    /// All codes with their meaning, in order. The reference page is generated from this list.
    pub const ALL: [(Self, &'static str); 7] = [
        (Self::Done, "done"),
        (Self::Internal, "internal error: a bug, or this machine lacks something"),
        (Self::Usage, "the command line is invalid, or a file or token cannot be used"),
        (
            Self::Findings,
            "a check or test found something wrong, for example check, status or supabase test",
        ),
        (Self::Blocked, "the plan is blocked; nothing was changed"),
        (
            Self::ApplyFailed,
            "an operation in the cloud or on a node failed; run the same command to continue",
        ),
        (Self::DrillFailed, "a drill failed or could not be carried out"),
    ];

    /// Returns the text for `--help`.
    pub fn help() -> String {
        let lines = Self::ALL.iter().map(|(code, meaning)| format!("  {}  {meaning}", *code as u8));
        format!("Exit codes:\n{}", lines.collect::<Vec<_>>().join("\n"))
    }
}

impl From<Exit> for ExitCode {
    fn from(exit: Exit) -> Self {
        Self::from(exit as u8)
    }
}

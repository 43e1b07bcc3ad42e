//! Commands and options that people guess, and their real names.
//!
//! They are not aliases: each fails with the command line to use instead.

use clap::Parser as _;

use super::{Cli, split_at_command};
use crate::error::CommandError;

/// What people who know other tools try, and the command that they want.
const GUESSES: [(&str, &str); 11] = [
    ("app history", "app list"),
    ("app logs", "logs"),
    ("app status", "app list"),
    ("app versions", "app list"),
    ("apply", "up"),
    ("backup restore", "restore"),
    ("destroy", "down"),
    ("history", "events"),
    ("node drain", "node maintenance"),
    ("node ssh", "ssh"),
    ("rollback", "app rollback"),
];

/// No single command reboots a node safely.
const REBOOT: &str = "`ennead node update` reboots the nodes that need it; for any other reboot, run \
    `ennead node maintenance NODE`, then `ennead ssh NODE -- reboot`, then \
    `ennead node maintenance NODE --end`";

/// The commands that destroy data, and therefore have no `--yes`.
const NEED_A_NAME: [&str; 9] = [
    "down",
    "restore",
    "database drop",
    "database promote",
    "node recover-etcd",
    "secret remove",
    "site promote",
    "supabase import",
    "volume move",
];

/// Returns the error for arguments with a known guess; `None` if they have none.
pub(crate) fn explain(words: &[String]) -> Option<CommandError> {
    let (global, command) = split_at_command(words);
    if begins_with(command, "node reboot") {
        return Some(CommandError::usage("there is no command `node reboot`").hint(REBOOT));
    }
    if begins_with(command, "app env") {
        let hint = "`ennead app exec APP -- env` prints the variables; `environment` in the spec \
                    and `ennead secret set` change them";
        return Some(CommandError::usage("there is no command `app env`").hint(hint));
    }

    let mut command = command.to_vec();
    let mut changes = Vec::new();

    for (guess, right) in GUESSES {
        if begins_with(&command, guess) {
            command.splice(..guess.split(' ').count(), right.split(' ').map(str::to_owned));
            changes.push(format!("`{guess}` is called `{right}`"));
        }
    }

    if NEED_A_NAME.iter().any(|name| begins_with(&command, name))
        && let Some(at) = command.iter().position(|word| word == "--yes")
    {
        command.splice(at..=at, ["--confirm", "NAME"].map(str::to_owned));
        changes.push("this command takes `--confirm NAME`, not `--yes`".to_owned());
    }
    if changes.is_empty() {
        return None;
    }

    let error = CommandError::usage(changes.join(", and "));
    let line = [&["ennead".to_owned()][..], global, &command].concat();
    if Cli::try_parse_from(&line).is_err() {
        return Some(error.hint("see docs/reference/cli.md"));
    }
    Some(error.hint(format!("use: {}", shlex::try_join(line.iter().map(String::as_str)).ok()?)))
}

fn begins_with(command: &[String], start: &str) -> bool {
    start.split(' ').eq(command.iter().take(start.split(' ').count()))
}

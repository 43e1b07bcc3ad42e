//! Who can log in to a node over SSH, and who has.

use std::collections::BTreeMap;
use std::time::Duration;

use ennead_components::base::KEY_PATHS;
use ennead_host::Command;
use ennead_host::clock::wait_until;
use ennead_model::NodeName;
use ennead_terminal::error::CommandError;

use crate::session::Session;

/// The program of OpenSSH that serves one connection, since version 9.8.
const CONNECTION: &str = "sshd-session";
/// Prints its own ID, then each process with its parent and its program.
const PROCESSES: &str = "echo $$; exec ps -e -o pid= -o ppid= -o comm=";
const END_MAX: Duration = Duration::from_secs(20);
const PAUSE: Duration = Duration::from_millis(100);

/// Splits a line of `authorized_keys` into the key, in Base64, and its comment, which may be empty.
/// Returns `None` if the line has no key.
pub fn split_key(line: &str) -> Option<(&str, &str)> {
    // Every key begins with the length of its type's name, in four bytes.
    let key = line.split_whitespace().find(|word| word.starts_with("AAAA"))?;
    let comment = line.split_once(key)?.1.trim();
    (!line.trim_start().starts_with('#')).then_some((key, comment))
}

/// Returns the lines with which a node admits keys that are neither in the spec nor ennead's
/// current one.
pub async fn other_keys(session: &Session, node: &NodeName) -> Result<Vec<String>, CommandError> {
    let print = r#"for file; do [ ! -e "$file" ] || { cat "$file"; echo; }; done"#;
    let print = Command::new("sh").args(["-ec", print, "sh"]).args(KEY_PATHS);
    let text = session.run_on(node, print).await?;

    let of_spec = session.spec().operator.ssh_public_keys.iter().map(String::as_str);
    let wanted = of_spec.chain(session.vault().operator_public_key()).filter_map(split_key);
    let wanted: Vec<&str> = wanted.map(|(key, _)| key).collect();
    let is_other = |line: &&str| split_key(line).is_some_and(|(key, _)| !wanted.contains(&key));
    Ok(text.lines().filter(is_other).map(str::to_owned).collect())
}

/// Ends all SSH connections to a node except ennead's own: a connection outlives its key.
pub async fn end_other_connections(session: &Session, node: &NodeName) -> Result<(), CommandError> {
    let look = async || {
        let processes = session.run_on(node, Command::new("sh").args(["-c", PROCESSES])).await?;
        other_connections(&processes).ok_or_else(|| {
            CommandError::failed(format!("{node}: its SSH server has no process {CONNECTION}"))
                .hint("ennead needs OpenSSH 9.8 or later there")
        })
    };
    let others = look().await?;
    if others.is_empty() {
        return Ok(());
    }

    // It fails if one has ended by itself, so the next look decides.
    let kill = Command::new("sh").args(["-c", r#"kill -KILL "$@" || true"#, "sh"]);
    session.run_on(node, kill.args(others.iter().map(u32::to_string))).await?;

    let ended = wait_until(END_MAX, PAUSE, || async {
        let now = look().await.map_err(|error| error.message)?;
        match now.iter().find(|id| others.contains(id)) {
            Some(id) => Err(format!("the process {id} still runs")),
            None => Ok(()),
        }
    });
    ended.await.map_err(|late| {
        CommandError::failed(format!("{node}: an SSH connection does not end: {}", late.last_seen))
    })
}

/// Returns the processes of other connections, from the output of [`PROCESSES`]; `None` if that of
/// its own connection is not among them.
fn other_connections(processes: &str) -> Option<Vec<u32>> {
    let mut lines = processes.lines();
    let mut id: u32 = lines.next()?.trim().parse().ok()?;

    let mut all: BTreeMap<u32, (u32, bool)> = BTreeMap::new();
    for line in lines {
        if let [id, parent, program] = line.split_whitespace().take(3).collect::<Vec<_>>()[..] {
            all.insert(id.parse().ok()?, (parent.parse().ok()?, program == CONNECTION));
        }
    }

    let mut has_own = false;
    while let Some((parent, is_connection)) = all.remove(&id) {
        has_own |= is_connection;
        id = parent;
    }
    all.retain(|_, (_, is_connection)| *is_connection);
    has_own.then(|| all.into_keys().collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_connections_end_but_the_one_that_asks() {
        let processes = "1 0 systemd\n5 1 sshd\n10 5 sshd-session\n11 10 sshd-session\n12 11 ps\n\
                         20 5 sshd-session\n21 20 sshd-session\n22 21 tmux: client\n";

        assert_eq!(other_connections(&format!("12\n{processes}")), Some(vec![20, 21]));
        assert_eq!(other_connections(&format!("5\n{processes}")), None);
    }

    #[test]
    fn a_key_is_found_behind_options() {
        let line = "from=\"10.0.0.1\",no-pty ssh-ed25519 AAAAC3 Anna at home";
        assert_eq!(split_key(line), Some(("AAAAC3", "Anna at home")));
        assert_eq!(split_key("# ssh-ed25519 AAAAC3"), None);
    }
}

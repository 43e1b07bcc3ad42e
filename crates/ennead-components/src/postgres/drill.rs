//! Commands with which a drill disturbs the database. They run as root on its node.

use ennead_host::Command;
use ennead_model::NodeName;

use super::plan::data_directory;
use super::{Action, HandOver, Options};
use crate::ComponentAction as _;

/// Kills the process whose ID is in the first line of a file, if it is PostgreSQL: a stale file may
/// name another process.
const KILL_POSTMASTER: &str =
    r#"read -r pid < "$1" && grep -qx postgres "/proc/$pid/comm" && kill -KILL "$pid""#;

/// Returns the command that kills PostgreSQL's main process, the postmaster, with SIGKILL.
pub fn kill_postgres(options: &Options) -> Command {
    let pid_file = format!("{}/postmaster.pid", data_directory(options.version));
    Command::new("sh").args(["-c", KILL_POSTMASTER, "sh", pid_file.as_str()])
}

/// Returns the command that kills Patroni with SIGKILL; PostgreSQL keeps running.
pub fn kill_patroni() -> Command {
    Command::new("systemctl").args(["kill", "--kill-whom=main", "-s", "KILL", "patroni.service"])
}

/// Returns the command that moves the primary from one node to another.
pub fn switchover(from: &NodeName, to: Option<&NodeName>) -> Command {
    let wanted = HandOver { node: from.clone(), address: None, to: to.cloned() };
    Action::SwitchOver(wanted).command()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commands_name_the_process_and_need_no_input() {
        let kill = kill_postgres(&Options { version: 17, ..Options::default() }).to_string();
        assert!(kill.ends_with(" sh /var/lib/postgresql/17/ennead/postmaster.pid"), "{kill}");

        assert_eq!(
            kill_patroni().to_string(),
            "systemctl kill --kill-whom=main -s KILL patroni.service"
        );
    }
}

//! Limits for commands that handle an application's data outside a unit, for example over SSH.
//!
//! Units have the same settings in their templates. `xtask/tests/limits.rs` checks that.

use ennead_host::Command;

/// Returns a command for root that runs another with limits, also for the daemons that it starts.
/// At the limit, the kernel kills only the largest process, so the others can report it. If the
/// whole node runs out of memory, these processes are killed first.
pub fn limited(description: &str, memory_percent: u8, command: Command) -> Command {
    let scope = Command::new("systemd-run")
        .args(["--quiet", "--scope", "--collect", "--slice=system.slice"])
        .args(["--expand-environment=no", "--description", description])
        .args([&format!("--property=MemoryMax={memory_percent}%"), "--property=TasksMax=512"])
        .args(["--property=OOMPolicy=continue", "--", "choom", "--adjust=1000", "--"])
        .arg(&command.program)
        .args(command.args.clone());
    Command { program: scope.program, args: scope.args, ..command }
}

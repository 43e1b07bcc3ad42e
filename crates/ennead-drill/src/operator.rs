//! Runs the `ennead` binary as an operator would, for drills of its own commands.

use std::time::Duration;

use ennead_host::{Command, Host as _, LocalHost, Output, environment};
use ennead_platform::Global;
use ennead_platform::progress::tell_while;

/// Timeout for a command. The first `up` on a machine also compiles Kubernetes.
const COMMAND_MAX: Duration = Duration::from_hours(1);

/// Runs `ennead WORDS` for the same platform, whatever its exit code. Ctrl-C does not reach it; it
/// is killed if the returned future is dropped.
///
/// # Errors
/// A sentence that names the command, if it cannot be started or does not end.
pub async fn ennead(global: &Global, words: &[&str]) -> Result<Output, String> {
    let name = name(words);
    let binary = environment::executable().map_err(|error| format!("{name} failed: {error}"))?;
    let command = Command::new(binary)
        .args(["--spec", global.spec.as_str(), "--lab", &global.lab])
        .args(global.lab_state.iter().flat_map(|it| ["--lab-state", it.as_str()]))
        .args(global.endpoint.iter().flat_map(|it| ["--endpoint", it]))
        .args(words.iter().copied())
        .deadline(COMMAND_MAX);

    let host = LocalHost::new("this machine");
    let ran = tell_while(&format!("running {name}"), host.run(&command)).await;
    ran.map_err(|error| format!("{name} failed: {error}"))
}

/// Returns a command as messages show it, without the arguments after `--`.
pub fn name(words: &[&str]) -> String {
    let shown: Vec<&str> = words.iter().copied().take_while(|word| *word != "--").collect();
    format!("`ennead {}`", shown.join(" "))
}

//! Actions that may depend on other nodes: commands, waits, and a component's own actions.

use std::time::Duration;

use ennead_host::clock::{timeout, wait_sparingly};
use ennead_host::redaction::Redaction;
use ennead_host::{Command, Host, HostError, gist};
use ennead_model::Condition;

use super::{Done, Place};
use crate::condition::test;
use crate::problem::Problem;

/// First pause between two checks of a condition; grows to eight times that.
const PAUSE: Duration = Duration::from_millis(125);

/// A command of an order.
pub(super) struct Invocation<'a> {
    pub(super) argv: &'a [String],
    pub(super) stdin: Option<&'a str>,
    pub(super) user: &'a str,
    pub(super) deadline_s: u32,
}

pub(super) async fn run(
    host: &dyn Host,
    invocation: &Invocation<'_>,
    unless: Option<&Condition>,
) -> Result<Done, Problem> {
    let deadline = Duration::from_secs(invocation.deadline_s.into());
    if let Some(condition) = unless
        && is_needless(host, condition, deadline).await?
    {
        return Ok(Done::Unchanged);
    }

    let mut command = Command::from_argv(invocation.argv).user(invocation.user).deadline(deadline);
    if let Some(stdin) = invocation.stdin {
        command = command.stdin(stdin);
    }

    let output = host.run(&command).await?;
    if output.success() {
        return Ok(Done::Changed);
    }

    // A failed command may echo its input, which may be secret.
    let redaction = Redaction::of_words(invocation.stdin.unwrap_or_default());
    let stderr = gist(&redaction.apply(&output.stderr_tail()));
    let command = command.brief();
    let error =
        format!("`{command}` as {} ended with status {}: {stderr}", invocation.user, output.status);
    Err(Problem::new(error))
}

/// Tests the condition that makes a command unnecessary. A test that is only slow must not count as
/// a "no": the command may restart a service, or move the primary. So it gets as much time as the
/// command, and is an error if it takes longer.
async fn is_needless(
    host: &dyn Host,
    unless: &Condition,
    deadline: Duration,
) -> Result<bool, Problem> {
    let Condition::Command { argv, user, stdout_contains } = unless else {
        return Ok(test(host, unless).await.holds);
    };

    let command = Command::from_argv(argv).user(user.as_str()).deadline(deadline);
    match host.run(&command).await {
        Ok(output) => {
            let expected = stdout_contains.as_deref().unwrap_or_default();
            Ok(output.success() && output.stdout_text().contains(expected))
        }
        Err(error @ HostError::Deadline { .. }) => Err(error.into()),
        // The command may be what creates the test's program or account.
        Err(_) => Ok(false),
    }
}

pub(super) async fn wait(
    host: &dyn Host,
    condition: &Condition,
    deadline_s: u32,
) -> Result<Done, Problem> {
    let deadline = Duration::from_secs(deadline_s.into());
    let held = wait_sparingly(deadline, PAUSE, || async {
        let tested = test(host, condition).await;
        if tested.holds { Ok(()) } else { Err(tested.seen) }
    });
    match held.await {
        Ok(()) => Ok(Done::Unchanged),
        Err(late) => {
            Err(Problem::new(format!("gave up waiting until {}: {late}", condition.summary())))
        }
    }
}

pub(super) async fn component(
    place: Place<'_>,
    verb: &str,
    arguments: &serde_json::Value,
    deadline_s: u32,
) -> Result<Done, Problem> {
    let name = place.component.as_str();
    let Some(component) = ennead_components::find(name) else {
        return Err(Problem::new(format!("this version of ennead has no component {name:?}"))
            .hint("the order comes from another version of ennead: run `ennead up` again"));
    };

    let deadline = Duration::from_secs(deadline_s.into());
    match timeout(deadline, crate::components::apply(component, place.host, verb, arguments)).await
    {
        Some(changed) => Ok(Done::changed(changed?)),
        None => Err(Problem::new(format!("{name} did not {verb} within {deadline_s} s"))),
    }
}

#[cfg(test)]
mod tests {
    use ennead_host::FakeHost;
    use ennead_host::fake::output;

    use super::*;

    fn invocation<'a>(argv: &'a [String], stdin: Option<&'a str>) -> Invocation<'a> {
        Invocation { argv, stdin, user: "postgres", deadline_s: 5 }
    }

    #[tokio::test]
    async fn a_command_is_skipped_if_its_condition_holds() {
        let host = FakeHost::new("n1").file("/done", "");
        let exists = Condition::PathExists { path: "/done".into() };
        let argv = ["initdb".to_owned()];
        assert_eq!(run(&host, &invocation(&argv, None), Some(&exists)).await, Ok(Done::Unchanged));
        assert!(host.ran().is_empty());
    }

    #[tokio::test]
    async fn a_command_does_not_run_because_its_condition_is_slow() {
        let host = ennead_host::LocalHost::new("n1");
        let user = host.run_ok(&Command::new("id").arg("-un")).await.unwrap().stdout_text();
        let user = user.trim();
        let hangs = Condition::Command {
            argv: ["sleep", "600"].map(str::to_owned).to_vec(),
            user: user.to_owned(),
            stdout_contains: None,
        };
        let hand_over = Invocation { argv: &["true".to_owned()], stdin: None, user, deadline_s: 1 };

        let problem = run(&host, &hand_over, Some(&hangs)).await.unwrap_err();

        assert!(problem.error.contains("`sleep 600` did not end"), "{}", problem.error);
    }

    #[tokio::test]
    async fn a_failed_command_does_not_reveal_its_input() {
        let host = FakeHost::new("n1");
        host.set_answer("psql", output(3, "", "ERROR: syntax\nLINE 1: 'c2VjcmV0c2VjcmV0c2Vj'"));
        let argv = ["psql".to_owned()];
        let input = "alter role app password 'c2VjcmV0c2VjcmV0c2Vj'";

        let problem = run(&host, &invocation(&argv, Some(input)), None).await.unwrap_err();
        assert_eq!(
            problem.error,
            "`psql` as postgres ended with status 3: ERROR: syntax | LINE 1: '[redacted]'"
        );
        assert_eq!(host.ran()[0].stdin.as_deref(), Some(input));
    }

    #[tokio::test]
    async fn a_wait_that_times_out_reports_the_last_state() {
        let host = FakeHost::new("n1").answer("systemctl is-active", 3, "activating\n");
        let condition = Condition::UnitActive { unit: "etcd.service".to_owned() };
        let problem = wait(&host, &condition, 0).await.unwrap_err();
        assert!(
            problem.error.starts_with("gave up waiting until etcd.service is active: timed out")
        );
    }
}

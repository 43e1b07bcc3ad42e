//! Runs a builder, and says which step of the Dockerfile it has reached.

use std::ops::ControlFlow;
use std::pin::pin;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use ennead_host::clock::{self, Stopwatch};
use ennead_host::local::read_lines;
use ennead_host::{Command, Output};
use ennead_platform::progress::{TELL_EVERY, say_with_time};
use ennead_terminal::error::{CommandError, OrExit as _};
use ennead_terminal::exit_code::Exit;

use super::build_secrets::BuildSecrets;
use super::builder::BuildJob;

const BUILD_MAX: Duration = Duration::from_hours(1);
/// How many characters of a step are shown.
const STEP_CHARS: usize = 120;

impl BuildJob<'_> {
    /// Runs a builder that writes its log to standard output, for an hour at most.
    pub(super) async fn run(&self, builder: &Command) -> Result<Output, CommandError> {
        let log = Mutex::new(Vec::<u8>::new());
        let lock = || log.lock().unwrap_or_else(PoisonError::into_inner);
        let mut build = pin!(read_lines(builder, |line| {
            lock().extend_from_slice(line);
            ControlFlow::Continue(())
        }));

        let (app, watch) = (&self.app.name, Stopwatch::start());
        while watch.elapsed() < BUILD_MAX {
            if let Some(ended) = clock::timeout(TELL_EVERY, build.as_mut()).await {
                let output = ended.or_exit(Exit::ApplyFailed)?;
                let stdout = std::mem::take(&mut *lock());
                return Ok(Output { stdout, ..output });
            }

            let step = current_step(&String::from_utf8_lossy(&lock()), &self.secrets);
            let seconds = watch.elapsed().as_secs();
            say_with_time(&format!("{app}: still building ({seconds} s): {step}"));
        }

        let log = String::from_utf8_lossy(&lock()).into_owned();
        Err(self.failure(&format!("{log}\nERROR: it took more than an hour")))
    }
}

/// Returns the step that a log has announced last. The Dockerfile decides what the log says, so the
/// result is short, and has neither secrets nor control characters.
fn current_step(log: &str, secrets: &BuildSecrets) -> String {
    let step = log.lines().rev().find_map(announced).unwrap_or("preparing the first step");
    let step = secrets.hide(step).replace(char::is_control, " ");
    step.chars().take(STEP_CHARS).collect()
}

/// Returns the step that a line of a builder announces, if any.
fn announced(line: &str) -> Option<&str> {
    const STORING: &str = "storing the image";

    // BuildKit: `#7 [builder 3/5] RUN make`. Lines of a step's output have a time instead.
    if let Some((number, rest)) = line.strip_prefix('#').and_then(|it| it.split_once(' ')) {
        number.parse::<u32>().ok()?;
        return if rest.starts_with("exporting to ") {
            Some(STORING)
        } else {
            rest.starts_with('[').then_some(rest)
        };
    }

    // buildah: `STEP 3/5: RUN make`, after `[1/2] ` if there are several stages.
    let after_stage = line.strip_prefix('[').and_then(|it| it.split_once("] "));
    let rest = after_stage.map_or(line, |(_, rest)| rest);
    if rest.starts_with("COMMIT localhost/") {
        return Some(STORING);
    }
    rest.starts_with("STEP ").then_some(line)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_step_of_either_builder_is_found() {
        for (log, step) in [
            ("Copying blob sha256:1\n", "preparing the first step"),
            ("STEP 1/3: FROM a\nSTEP 2/3: RUN make\ncc -c a.c\n", "STEP 2/3: RUN make"),
            ("[1/2] STEP 2/2: COPY f /f\n--> 97fc48f128c\n", "[1/2] STEP 2/2: COPY f /f"),
            ("[2/2] STEP 3/3: ENV A=1\n[2/2] COMMIT localhost/built\n", "storing the image"),
            ("#6 DONE 0.1s\n\n#7 [a 3/5] RUN make\n#7 0.5 [1/9] cc\n", "[a 3/5] RUN make"),
            ("#7 [3/3] RUN make\n#8 exporting to image\n", "storing the image"),
        ] {
            assert_eq!(current_step(log, &BuildSecrets(Vec::new())), step);
        }
    }

    #[test]
    fn a_forged_step_shows_no_secret_and_does_not_control_the_terminal() {
        let secrets = BuildSecrets(vec![("token".to_owned(), "hunter2-hunter2".to_owned())]);
        // The secret lies across the end of what is shown.
        let log = format!("STEP \x1b[8m\r\u{9b}{}hunter2-hunter2\n", "x".repeat(100));

        let step = current_step(&log, &secrets);
        assert!(!step.contains("hunter") && !step.contains(char::is_control), "{step:?}");
    }
}

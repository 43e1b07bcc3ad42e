//! A program to run, and its result.

use std::fmt;
use std::time::Duration;

use secrecy::{ExposeSecret, SecretString};

/// Default timeout of commands.
pub const COMMAND_DEADLINE: Duration = Duration::from_mins(1);

/// A program to run. Arguments are visible to all processes and in errors, so pass secrets through
/// standard input, which is never shown.
#[derive(Clone)]
pub struct Command {
    /// The program, found in PATH or an absolute path.
    pub program: String,
    /// Its arguments.
    pub args: Vec<String>,
    /// Additional environment variables. Over SSH they are arguments, and must not contain secrets.
    pub env: Vec<(String, String)>,
    /// Standard input; empty if `None`.
    pub stdin: Option<SecretString>,
    /// User to run as; the host's current user if `None`.
    pub user: Option<String>,
    /// Time after which the program is killed.
    pub deadline: Duration,
    /// Whether the deadline restarts while the program advances: see
    /// [`Command::while_it_advances`].
    pub follows_progress: bool,
}

impl Command {
    /// Creates a command without arguments.
    pub fn new(program: impl Into<String>) -> Self {
        Self {
            program: program.into(),
            args: Vec::new(),
            env: Vec::new(),
            stdin: None,
            user: None,
            deadline: COMMAND_DEADLINE,
            follows_progress: false,
        }
    }

    /// Creates a command from a program and its arguments. For an empty list, the program's name is
    /// empty.
    pub fn from_argv(argv: &[String]) -> Self {
        let mut argv = argv.iter().cloned();
        let program = argv.next().unwrap_or_default();
        Self { args: argv.collect(), ..Self::new(program) }
    }

    /// Returns the program and its arguments.
    pub fn into_argv(self) -> Vec<String> {
        [vec![self.program], self.args].concat()
    }

    /// Returns its line for a message, without scripts and long lists of options.
    pub fn brief(&self) -> String {
        ennead_model::order::brief(&self.clone().into_argv())
    }

    /// Adds an argument.
    #[must_use]
    pub fn arg(mut self, arg: impl Into<String>) -> Self {
        self.args.push(arg.into());
        self
    }

    /// Adds arguments.
    #[must_use]
    pub fn args(mut self, args: impl IntoIterator<Item = impl Into<String>>) -> Self {
        self.args.extend(args.into_iter().map(Into::into));
        self
    }

    /// Sets an environment variable.
    #[must_use]
    pub fn env(mut self, key: impl Into<String>, value: impl Into<String>) -> Self {
        self.env.push((key.into(), value.into()));
        self
    }

    /// Sets standard input.
    #[must_use]
    pub fn stdin(mut self, text: impl Into<String>) -> Self {
        self.stdin = Some(SecretString::from(text.into()));
        self
    }

    /// Sets the user to run as.
    #[must_use]
    pub fn user(mut self, user: impl Into<String>) -> Self {
        self.user = Some(user.into());
        self
    }

    /// Sets the time after which the program is killed.
    #[must_use]
    pub fn deadline(mut self, deadline: Duration) -> Self {
        self.deadline = deadline;
        self
    }

    /// Replaces the deadline with an idle timeout: the program is killed if it reads no input and
    /// writes no output for this long.
    #[must_use]
    pub fn while_it_advances(self, silence: Duration) -> Self {
        Self { follows_progress: true, ..self.deadline(silence) }
    }

    /// Returns standard input. Only for the code that runs the command.
    pub fn stdin_text(&self) -> Option<&str> {
        self.stdin.as_ref().map(ExposeSecret::expose_secret)
    }
}

impl fmt::Display for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.program)?;
        self.args.iter().try_for_each(|arg| write!(f, " {arg}"))
    }
}

impl fmt::Debug for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Command({self})")
    }
}

/// A program's result.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Output {
    /// Exit status; 128 + n if killed by signal n.
    pub status: i32,
    /// Standard output.
    pub stdout: Vec<u8>,
    /// Standard error.
    pub stderr: Vec<u8>,
}

impl Output {
    /// Returns whether the status is 0.
    pub fn success(&self) -> bool {
        self.status == 0
    }

    /// Returns standard output as text. Invalid UTF-8 is replaced.
    pub fn stdout_text(&self) -> String {
        String::from_utf8_lossy(&self.stdout).into_owned()
    }

    /// Returns the last 4 KiB of standard error as text, trimmed.
    pub fn stderr_tail(&self) -> String {
        let start = self.stderr.len().saturating_sub(4096);
        let tail = self.stderr.get(start..).unwrap_or_default();
        String::from_utf8_lossy(tail).trim().to_owned()
    }

    /// Returns the error with which an `ennead node` command has ended, without the log before it.
    /// If it has printed none, as when it was killed, returns the gist of what it has printed.
    pub fn ennead_error(&self) -> String {
        let printed = format!("\n{}", self.stderr_tail());
        match printed.split_once("\nerror: ") {
            Some((_log, error)) => error.to_owned(),
            None => crate::causes::gist(&printed),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Output;

    #[test]
    fn the_error_of_a_node_comes_without_its_log() {
        let error = |stderr: &str| {
            Output { status: 1, stdout: Vec::new(), stderr: stderr.into() }.ennead_error()
        };
        assert_eq!(error("INFO no error: yet\nerror: the disk is full\n"), "the disk is full");
        assert_eq!(error("error: one\nhint: two"), "one\nhint: two");
        assert_eq!(error("1\n2\n3\n4\n5\nKilled"), "2 | 3 | 4 | 5 | Killed");
    }
}

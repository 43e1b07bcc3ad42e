//! Reads secrets from the operator: through a pipe, as a hidden line in the terminal, or with an
//! editor.

use std::io::{self, IsTerminal as _};

use camino::Utf8Path;
use nix::sys::termios::{LocalFlags, SetArg, Termios, tcgetattr, tcsetattr};
use secrecy::SecretString;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::oneshot;

use crate::host::HostError;
use crate::input::{self, InputError};
use crate::local;

/// Maximum number of bytes read from standard input: far more than any password needs.
const INPUT_BYTES_MAX: u64 = 64 << 10;

/// Returns whether standard input is a terminal.
pub fn is_typed() -> bool {
    io::stdin().is_terminal()
}

/// Returns whether standard output is a terminal.
pub fn is_shown() -> bool {
    io::stdout().is_terminal()
}

/// Reads a secret from standard input. A single line loses the line breaks after it, which `echo`
/// and editors add. Several lines stay as they are: OpenSSH refuses a key without the last one.
pub fn read_piped() -> Result<SecretString, InputError> {
    Ok(without_line_break(&input::piped(INPUT_BYTES_MAX)?).to_owned().into())
}

/// Reads a line from the terminal without showing it; `None` if Ctrl-C was pressed. Ctrl-D on an
/// empty line counts as an empty line.
///
/// # Errors
/// If standard input is not a terminal, or cannot be read.
pub async fn read_hidden() -> io::Result<Option<SecretString>> {
    let mut interrupt = signal(SignalKind::interrupt())?;
    let _no_echo = NoEcho::begin()?;

    let (answer, line) = oneshot::channel();
    // Use a separate thread, because the program must be able to exit without waiting for a line.
    std::thread::spawn(move || {
        let mut text = String::new();
        let read = io::stdin().read_line(&mut text).map(|_| text);
        // After Ctrl-C, the receiver no longer exists.
        let _ = answer.send(read);
    });

    tokio::select! {
        line = line => {
            let text = line.map_err(|_| io::Error::from(io::ErrorKind::UnexpectedEof))??;
            Ok(Some(without_line_break(&text).to_owned().into()))
        }
        _ = interrupt.recv() => Ok(None),
    }
}

fn without_line_break(text: &str) -> &str {
    let line = text.trim_end_matches(['\r', '\n']);
    if line.contains('\n') { text } else { line }
}

/// Disables the terminal's echo until it is dropped.
struct NoEcho(Termios);

impl NoEcho {
    fn begin() -> io::Result<Self> {
        let before = tcgetattr(io::stdin())?;
        let mut quiet = before.clone();
        quiet.local_flags.remove(LocalFlags::ECHO);
        quiet.local_flags.insert(LocalFlags::ECHONL);
        tcsetattr(io::stdin(), SetArg::TCSAFLUSH, &quiet)?;
        Ok(Self(before))
    }
}

impl Drop for NoEcho {
    fn drop(&mut self) {
        // If the terminal no longer exists, there is nothing to restore.
        let _ = tcsetattr(io::stdin(), SetArg::TCSAFLUSH, &self.0);
    }
}

/// Runs a program with this process's input and output, and returns its exit status. The program is
/// killed if the future is dropped.
pub async fn hand_over(argv: &[String]) -> io::Result<u8> {
    let (program, args) = argv.split_first().ok_or(io::ErrorKind::InvalidInput)?;
    let status = local::process(program, args).kill_on_drop(true).status().await?;
    Ok(u8::try_from(local::exit_status(status)).unwrap_or(u8::MAX))
}

/// Opens a file in an editor and waits until the editor exits. Returns whether its exit status
/// was 0. The editor may have arguments, as in `code --wait`. If this program is terminated, so is
/// the editor. Ctrl-C affects only the editor.
///
/// # Errors
/// [`HostError::Start`]; [`HostError::Status`] if this program was terminated.
pub async fn edit(editor: &str, path: &Utf8Path) -> Result<bool, HostError> {
    let start = |source| HostError::Start {
        host: "this machine".to_owned(),
        command: editor.to_owned(),
        source,
    };

    // Register these before the editor starts, so that no signal kills this program before the
    // caller has deleted the file.
    let mut interrupt = signal(SignalKind::interrupt()).map_err(start)?;
    let mut terminate = signal(SignalKind::terminate()).map_err(start)?;
    let mut hangup = signal(SignalKind::hangup()).map_err(start)?;

    let script = format!("{editor} \"$1\"");
    let args = ["-c", &script, "sh", path.as_str()].map(str::to_owned);
    let mut child = local::process("sh", &args).kill_on_drop(true).spawn().map_err(start)?;

    loop {
        tokio::select! {
            ended = child.wait() => return Ok(ended.map_err(start)?.success()),
            _ = interrupt.recv() => {}
            _ = terminate.recv() => return Err(terminated(editor)),
            _ = hangup.recv() => return Err(terminated(editor)),
        }
    }
}

fn terminated(editor: &str) -> HostError {
    HostError::Status {
        host: "this machine".to_owned(),
        command: editor.to_owned(),
        status: 1,
        stderr: "this program was terminated".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_single_line_loses_its_line_break() {
        for (text, expected) in [
            ("a\n", "a"),
            ("a\r\n", "a"),
            ("a", "a"),
            ("a\nb\n", "a\nb\n"),
            ("", ""),
            (" a ", " a "),
        ] {
            assert_eq!(without_line_break(text), expected, "{text:?}");
        }
    }

    #[tokio::test]
    async fn an_editor_with_arguments_changes_the_file_and_its_result_is_returned() {
        let dir = tempfile::tempdir().unwrap();
        let path = Utf8Path::from_path(dir.path()).unwrap().join("with space");
        crate::files::write_private(&path, "one\n").unwrap();

        assert!(edit("sed -i s/one/two/", &path).await.unwrap());
        assert_eq!(crate::files::read_text(&path).unwrap().unwrap(), "two\n");

        assert!(!edit("false", &path).await.unwrap());
        assert!(!edit("/nowhere/editor", &path).await.unwrap());
    }
}

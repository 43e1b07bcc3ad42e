//! What Ctrl-C does during a change.

use std::sync::OnceLock;

use ennead_terminal::error::{CommandError, OrExit as _};
use ennead_terminal::exit_code::Exit;
use ennead_terminal::ui;
use tokio::signal::unix::{SignalKind, signal};
use tokio_util::sync::CancellationToken;

/// One for the whole process, because a command may consist of several changes.
static PRESSED: OnceLock<CancellationToken> = OnceLock::new();

/// Returns a token that is cancelled by Ctrl-C. A second Ctrl-C ends the process immediately.
///
/// Call this before the first message about changes. After that, a single Ctrl-C no longer
/// interrupts a change halfway.
///
/// # Errors
/// The signal handler cannot be installed.
pub fn cancelled_by_ctrl_c() -> Result<CancellationToken, CommandError> {
    let mut ctrl_c = signal(SignalKind::interrupt()).or_exit(Exit::Internal)?;
    let pressed = PRESSED.get_or_init(|| {
        let token = CancellationToken::new();
        let cancel = token.clone();

        tokio::spawn(async move {
            ctrl_c.recv().await;
            ui::say("Stopping after the current steps; press Ctrl-C again to stop at once.");
            cancel.cancel();
            ctrl_c.recv().await;
            #[expect(clippy::exit, reason = "the operator asked twice")]
            std::process::exit(130);
        });
        token
    });
    Ok(pressed.child_token())
}

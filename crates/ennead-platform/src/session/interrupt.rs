//! Lets a change end its steps after Ctrl-C.

use ennead_terminal::error::{CommandError, OrExit};
use ennead_terminal::exit_code::Exit;
use tokio::signal::unix::{SignalKind, signal};
use tokio_util::sync::CancellationToken;

/// Returns a token that is cancelled by Ctrl-C. A second Ctrl-C ends the process immediately.
///
/// Call this before the first message about changes. After that, a single Ctrl-C no longer
/// interrupts a change halfway.
///
/// # Errors
/// The signal handler cannot be installed.
pub fn cancelled_by_ctrl_c() -> Result<CancellationToken, CommandError> {
    let mut ctrl_c = signal(SignalKind::interrupt()).or_exit(Exit::Internal)?;
    let token = CancellationToken::new();
    let cancel = token.clone();

    tokio::spawn(async move {
        ctrl_c.recv().await;
        ennead_terminal::ui::say(
            "Stopping after the current steps; press Ctrl-C again to stop at once.",
        );
        cancel.cancel();
        ctrl_c.recv().await;
        #[expect(clippy::exit, reason = "the operator asked twice")]
        std::process::exit(130);
    });
    Ok(token)
}

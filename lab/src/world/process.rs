//! Processes on this machine: containers and the daemon. A later process with the same id is not
//! mistaken for an earlier one.

use std::os::fd::OwnedFd;

use ennead_host::{Run, procfs};
use rustix::process::{Pid, PidfdFlags, Signal, pidfd_open, pidfd_send_signal};
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;

use super::cause::Cause;

/// A handle to a running process, which stays valid if its id is reused.
#[derive(Debug)]
pub(crate) struct Process {
    id: i32,
    handle: OwnedFd,
}

impl Process {
    /// Opens a process; `None` if it does not exist.
    pub(crate) fn hold(id: i32) -> Option<Self> {
        let handle = pidfd_open(Pid::from_raw(id)?, PidfdFlags::empty()).ok()?;
        Some(Self { id, handle })
    }

    /// Opens the process of a run; `None` if it has ended or belongs to an earlier boot.
    pub(crate) fn of(run: &Run) -> Result<Option<Self>, Cause> {
        let Some(process) = Self::hold(run.process) else { return Ok(None) };
        // Checked after the process was opened, to detect a reused id.
        Ok(run.is_running()?.then_some(process))
    }

    pub(crate) fn id(&self) -> i32 {
        self.id
    }

    /// Sends SIGTERM; no-op if the process has ended.
    pub(crate) fn terminate(&self) {
        let _ = pidfd_send_signal(&self.handle, Signal::TERM);
    }

    /// Kills the process; no-op if it has ended.
    pub(crate) fn kill(&self) {
        let _ = pidfd_send_signal(&self.handle, Signal::KILL);
    }

    /// Waits until it has ended.
    #[expect(
        deprecated,
        reason = "the successor is unsafe; an owned descriptor keeps the promise that it asks for"
    )]
    pub(crate) async fn ended(self) -> Result<(), Cause> {
        let handle = AsyncFd::with_interest(self.handle, Interest::READABLE)
            .map_err(|error| Cause::of(&error))?;
        // Readable means that the process has ended. The guard is dropped without being cleared.
        let guard = handle.readable().await.map_err(|error| Cause::of(&error))?;
        drop(guard);
        Ok(())
    }
}

/// Returns the init of a container: the child of process `container` that has process id 1 in its
/// own namespace. `None` if it is not running.
pub(crate) fn container_init(container: i32) -> Option<Process> {
    let mut children = procfs::children(container).into_iter().map(u32::cast_signed);
    children.find(|child| is_init(*child)).and_then(Process::hold)
}

fn is_init(process: i32) -> bool {
    let ids = procfs::status(process).and_then(|status| status.nspid).unwrap_or_default();
    // The first id is the one in this machine's namespace, and the last is in the innermost one.
    matches!(ids[..], [_, .., 1])
}

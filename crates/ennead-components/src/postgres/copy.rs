//! The progress of a replica that copies its data from the primary.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use ennead_host::clock::{pause_for, while_it_advances};
use ennead_host::{Command, FileWrite, Host};

use super::NAME;
use crate::PROGRESS_DIR;

/// Pause between two checks of a copy's progress.
const PAUSE: Duration = Duration::from_secs(5);

/// A copy in progress.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Copy {
    is_rewind: bool,
    seconds: u64,
    /// Bytes written so far.
    done: u64,
    /// Total bytes; 0 if unknown.
    total: u64,
}

impl Copy {
    pub(super) async fn find(host: &dyn Host) -> Option<Self> {
        let script = Command::new("sh").args(["-c", include_str!("copy.sh")]);
        let text = host.run_ok(&script).await.ok()?.stdout_text();

        let mut words = text.split_whitespace();
        let is_rewind = words.next()? == "pg_rewind";
        let mut number = || words.next().and_then(|word| word.parse::<u64>().ok());
        let (seconds, done, total) = (number()?, number()?, number().unwrap_or(0) << 10);
        Some(Self { is_rewind, seconds, done, total })
    }

    pub(super) fn describe(&self) -> String {
        let Self { seconds, done, total, .. } = *self;
        let mib = done >> 20;
        if self.is_rewind {
            return format!(
                "pg_rewind makes it a replica again: {mib} MiB copied after {seconds} s"
            );
        }

        let remaining = u128::from(total.saturating_sub(done));
        match (remaining * u128::from(seconds)).checked_div(done.into()) {
            Some(eta_s) if total > 0 => {
                let (total_mib, minutes) = (total >> 20, eta_s.div_ceil(60));
                format!("{mib} of {total_mib} MiB copied, about {minutes} min left")
            }
            _ => format!("{mib} MiB copied"),
        }
    }
}

/// Runs work for as long as a copy advances, and for `limit` after that. Reports the copy's
/// progress to `up`.
pub(super) async fn while_copying<T>(
    host: &dyn Host,
    limit: Duration,
    work: impl Future<Output = T>,
) -> Option<T> {
    let advances = AtomicUsize::new(0);
    let watch = async {
        let mut done = 0;
        loop {
            pause_for(PAUSE).await;
            let Some(copy) = Copy::find(host).await.filter(|copy| copy.done != done) else {
                continue;
            };
            done = copy.done;
            advances.fetch_add(1, Ordering::Relaxed);

            let (path, root) = (format!("{PROGRESS_DIR}/{NAME}").into(), || "root".to_owned());
            let content = copy.describe().into();
            let file = FileWrite { path, content, owner: root(), group: root(), mode: 0o644 };
            // The copy continues even if its progress cannot be reported.
            let _ = host.make_directory(PROGRESS_DIR.into(), "root", "root", 0o755).await;
            let _ = host.write(&file).await;
        }
    };

    tokio::select! {
        output = while_it_advances(limit, &advances, work) => output,
        never = watch => never,
    }
}

#[cfg(test)]
mod tests {
    use ennead_host::FakeHost;

    use super::*;

    #[tokio::test]
    async fn a_copy_says_how_long_it_still_takes() {
        let host = FakeHost::new("n1").answer("sh", 0, "pg_basebackup 600\n1073741824\n3145728\n");
        let copy = Copy::find(&host).await.unwrap();
        assert_eq!(copy.describe(), "1024 of 3072 MiB copied, about 20 min left");
    }
}

//! The progress of a replica that copies its data from the primary.

use ennead_host::{Command, Host};

/// A copy in progress.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Copy {
    is_rewind: bool,
    seconds: u64,
    /// Bytes written so far.
    pub(super) done: u64,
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

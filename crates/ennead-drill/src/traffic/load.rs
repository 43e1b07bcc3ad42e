//! Sends requests at a fixed rate with `h2load`, and reads its log.

use std::net::Ipv4Addr;
use std::time::Duration;

use ennead_host::{Command, Host as _, LocalHost};
use ennead_terminal::error::{CommandError, OrExit as _};
use ennead_terminal::exit_code::Exit;
use futures::future::try_join_all;
use serde::Serialize;

/// New connections a second, at most. Each costs a TLS handshake, and real users do not arrive at
/// once.
const ARRIVALS_MAX: f64 = 250.0;
/// How long the last answers may take, in seconds.
const GRACE_S: f64 = 30.0;

/// What to send.
pub(crate) struct Load<'a> {
    pub(crate) addresses: &'a [Ipv4Addr],
    pub(crate) urls: Vec<String>,
    /// Requests a minute.
    pub(crate) rate: u32,
    pub(crate) connections: u32,
    pub(crate) seconds: u32,
}

/// What came back.
#[derive(Debug, Default, Serialize)]
pub struct Answers {
    pub sent: u32,
    /// Requests without an answer, or with a status of 400 or more.
    pub failed: u32,
    /// The status of the first of them that had one.
    pub status: Option<u32>,
    /// Requests a minute, while all connections were open.
    pub rate: f64,
    pub p50_ms: f64,
    pub p99_ms: f64,
    pub longest_ms: f64,
}

impl Answers {
    /// Returns a line about the rate and the times, and one about failures.
    pub fn describe(&self, wanted: u32) -> [String; 2] {
        let Self { sent, failed, status, rate, p50_ms, p99_ms, longest_ms } = self;
        let status = status.map(|it| format!(", the first with status {it}")).unwrap_or_default();
        let times = format!("p50 {p50_ms:.1} ms, p99 {p99_ms:.1} ms, longest {longest_ms:.1} ms");
        [
            format!("{rate:.0} of {wanted} requests a minute; {times}"),
            format!("{failed} of {sent} requests failed{status}"),
        ]
    }
}

impl Load<'_> {
    /// Sends the requests. Each connection keeps its own steady pace, and they start one after
    /// another, so that their requests do not arrive in bursts.
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "small counts")]
    pub(crate) async fn send(&self) -> Result<Answers, CommandError> {
        let sites = self.addresses.len().min(self.connections as usize) as u32;
        let each = self.connections.div_ceil(sites);
        let all = f64::from(each * sites);
        let interval_s = all * 60.0 / f64::from(self.rate);
        let ramp_s = (all / ARRIVALS_MAX / interval_s).ceil() * interval_s;
        let period_ms = (ramp_s * 1000.0 / f64::from(each)).floor().max(1.0);
        let requests = ((ramp_s + f64::from(self.seconds)) / interval_s).ceil() as u32 + 1;
        let life_s = f64::from(requests) * interval_s + GRACE_S;

        let run = async |address: &Ipv4Addr| {
            // The requests must end with ennead, even if it is killed.
            let script = r#"ulimit -n "$(ulimit -Hn)"
                [ "$(uname)" != Linux ] || tied="setpriv --pdeathsig KILL"
                exec $tied h2load --log-file /dev/fd/3 "$@" 3>&1 >&2"#;
            let options = format!(
                "--h1 --connect-to {address}:443 --clients {each} --requests {} --rps {} --rate 1 \
                 --rate-period {period_ms}ms --connection-active-timeout {life_s:.0}s",
                each.saturating_mul(requests),
                1.0 / interval_s
            );
            let command = Command::new("sh").args(["-c", script, "sh"]).args(options.split(' '));
            let deadline = Duration::from_secs_f64(ramp_s + life_s + GRACE_S);
            let command = command.args(&self.urls).deadline(deadline);

            let output = LocalHost::new("this machine").run(&command).await;
            let output = output.or_exit(Exit::DrillFailed)?;
            if output.success() {
                return Ok(output.stdout_text());
            }
            let message = format!("h2load did not run: {}", output.stderr_tail());
            Err(CommandError::usage(message).hint("Debian has it in `nghttp2-client`"))
        };

        let logs = try_join_all(self.addresses.iter().take(sites as usize).map(run)).await?;
        let sent = (each * sites).saturating_mul(requests);
        Ok(read(&logs.concat(), sent, ramp_s, f64::from(self.seconds)))
    }
}

/// Reads lines with a request's start in microseconds, its status and its duration in microseconds.
fn read(log: &str, sent: u32, ramp_s: f64, seconds: f64) -> Answers {
    let row = |line: &str| {
        let mut fields = line.split('\t');
        let start_s = fields.next()?.parse::<f64>().ok()? / 1e6;
        Some((start_s, fields.next()?.parse::<u32>().ok()?, fields.next()?.parse::<f64>().ok()?))
    };
    let rows: Vec<_> = log.lines().filter_map(row).collect();
    let count = |count: usize| u32::try_from(count).unwrap_or(u32::MAX);

    let full_s = rows.iter().map(|(start_s, ..)| *start_s).fold(f64::MAX, f64::min) + ramp_s;
    let steady = rows.iter().filter(|(start_s, ..)| (full_s..full_s + seconds).contains(start_s));
    let mut times: Vec<f64> = steady.map(|(.., took_us)| took_us / 1000.0).collect();
    times.sort_by(f64::total_cmp);
    let percentile = |percent| times.get(times.len() * percent / 100).copied().unwrap_or_default();

    let is_good = |status: &u32| (200..400).contains(status);
    let statuses = || rows.iter().map(|(_, status, _)| *status);
    Answers {
        sent,
        failed: sent.saturating_sub(count(statuses().filter(is_good).count())),
        status: statuses().find(|it| !is_good(it)),
        rate: f64::from(count(times.len())) * 60.0 / seconds,
        p50_ms: percentile(50),
        p99_ms: percentile(99),
        longest_ms: rows.iter().map(|(.., took_us)| took_us / 1000.0).fold(0.0, f64::max),
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn requests_that_the_log_lacks_have_failed() {
        let log = "1000000\t200\t9000\n2000000\t200\t2000\n2500000\t503\t4000\n2600000\t-1\t1\n";
        let answers = super::read(log, 6, 1.0, 1.0);
        assert_eq!((answers.failed, answers.status), (4, Some(503)));
        assert_eq!(format!("{} {}", answers.rate, answers.p99_ms), "120 4");
    }
}

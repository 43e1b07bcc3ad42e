//! `ennead node liveness`: kills a service that neither answers its
//! [probe](ennead_components::liveness) nor works. systemd then starts it again.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::time::Duration;

use camino::Utf8Path;
use ennead_components::liveness::{DIRECTORY, RESTARTS_PATH, Restarts};
use ennead_components::processes::Activity;
use ennead_host::clock::{self, pause_for};
use ennead_host::{Command, Host, HostError, LocalHost, dns, files, procfs, with_causes};
use ennead_model::{Condition, Question};
use futures::future::join_all;
use hickory_proto::rr::RecordType;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::net::{TcpStream, UnixStream};

use crate::disks::read_json;

const ROUND: Duration = Duration::from_secs(7);
pub(crate) const ANSWER_MAX: Duration = Duration::from_secs(4);
/// Probes in a row without an answer.
const MISSES: u32 = 3;
/// A process that has used less CPU time than this between two misses is not just overloaded, in
/// hundredths of a second. The runtime of a program that hangs may still use a little.
const WORKING_TICKS: u64 = 10;
/// If a restart does not help, more of them only cut connections.
const RESTART_EVERY_S: i64 = 300;

/// PostgreSQL's request for GSS encryption, which PgBouncer declines without logging anything.
const GSS_REQUEST: [u8; 8] = [0, 0, 0, 8, 4, 210, 22, 48];

/// Asks a question, and waits for the beginning of any answer.
pub(crate) async fn ask(question: Question, address: &str) -> io::Result<()> {
    match question {
        Question::Dns => {
            // `/etc/hosts` has this name.
            let query = dns::query("localhost", RecordType::A).and_then(|query| query.to_vec());
            let query = query.map_err(io::Error::other)?;
            dns::exchange(address.parse().map_err(io::Error::other)?, &query).await.map(drop)
        }
        Question::Pgbouncer => exchange(TcpStream::connect(address).await?, &GSS_REQUEST).await,
        Question::Haproxy => exchange(UnixStream::connect(address).await?, b"show version\n").await,
        Question::Tang => {
            exchange(TcpStream::connect(address).await?, b"GET /adv HTTP/1.0\r\n\r\n").await
        }
    }
}

async fn exchange(
    mut stream: impl AsyncRead + AsyncWrite + Unpin,
    request: &[u8],
) -> io::Result<()> {
    stream.write_all(request).await?;
    // Closing with unread bytes would reset the connection, which services log.
    match stream.read(&mut [0; 4096]).await? {
        0 => Err(ErrorKind::UnexpectedEof.into()),
        _ => Ok(()),
    }
}

/// A unit that has missed its last probes.
#[derive(Default)]
struct Suspect {
    misses: u32,
    /// Its process at the last miss.
    last: Option<(u32, Activity)>,
}

impl Suspect {
    /// Counts a miss, and returns whether the unit is frozen. For one that works, counting starts
    /// again.
    fn miss(&mut self, process: Option<(u32, Activity)>) -> bool {
        let is_idle = self.last.zip(process).is_some_and(|((last_id, last), (id, now))| {
            id == last_id && !now.wants_cpu() && now.ticks < last.ticks + WORKING_TICKS
        });
        self.misses = if is_idle { self.misses + 1 } else { 1 };
        self.last = process;
        self.misses >= MISSES
    }
}

/// Runs until the process is stopped.
pub async fn run() {
    let (host, mut suspects) = (LocalHost::new("this node"), BTreeMap::<String, Suspect>::new());
    loop {
        pause_for(ROUND).await;
        let silent = silent_units().await;
        suspects.retain(|unit, _| silent.contains(unit));

        for unit in silent {
            let process = process(&host, &unit).await;
            if suspects.entry(unit.clone()).or_default().miss(process)
                && let Err(error) = restart(&host, &unit).await
            {
                tracing::warn!("{unit} is frozen, but not restarted: {}", with_causes(&error));
            }
        }
    }
}

/// Returns the units that leave their probe unanswered. One that refuses it is not running, which
/// is for systemd to handle.
async fn silent_units() -> Vec<String> {
    let probe = async |name: &String| {
        let read = read_json(&format!("{DIRECTORY}/{name}"));
        let Ok(Some(Condition::Answers { unit, question, address })) = read else { return None };
        match tokio::time::timeout(ANSWER_MAX, ask(question, &address)).await {
            Err(_) => Some(unit),
            // The queue of a Unix socket is full.
            Ok(Err(error)) if error.kind() == ErrorKind::WouldBlock => Some(unit),
            Ok(_) => None,
        }
    };
    let names = files::list(DIRECTORY.into()).unwrap_or_default();
    let names = names.iter().filter(|name| name.ends_with(".service.json"));
    join_all(names.map(probe)).await.into_iter().flatten().collect()
}

/// Returns the process that should have answered: HAProxy's newest worker, or else the main one.
async fn process(host: &dyn Host, unit: &str) -> Option<(u32, Activity)> {
    let show = Command::new("systemctl").args(["show", "--value", "--property=MainPID", unit]);
    let main: u32 = host.run_ok(&show).await.ok()?.stdout_text().trim().parse().ok()?;
    let id = procfs::children(main).pop().unwrap_or(main);
    Some((id, Activity::of(id)?))
}

async fn restart(host: &dyn Host, unit: &str) -> Result<(), HostError> {
    let mut restarts: Restarts = read_json(RESTARTS_PATH).ok().flatten().unwrap_or_default();
    let now = clock::now().as_second();
    if restarts.get(unit).is_some_and(|last| (now - last).abs() < RESTART_EVERY_S) {
        return Ok(());
    }

    tracing::warn!("{unit} neither answers nor works, so it is restarted");
    restarts.insert(unit.to_owned(), now);
    files::write(Utf8Path::new(RESTARTS_PATH), serde_json::json!(restarts).to_string())?;
    host.run_ok(&Command::new("systemctl").args(["kill", "--signal=KILL", unit])).await?;

    // Otherwise, the alert would wait for the timer. A platform without monitoring lacks the unit.
    let collect = Command::new("systemctl").args(["start", "--no-block", "ennead-metrics.service"]);
    host.run(&collect).await.map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_process_that_does_nothing_for_three_probes_is_frozen() {
        let is_frozen = |looks: [(u32, char, u64); 3]| {
            let mut suspect = Suspect::default();
            let look = |(id, state, ticks)| {
                suspect.miss(Some((id, Activity { state, ticks, switches: 0 })))
            };
            looks.map(look)
        };

        assert_eq!(is_frozen([(7, 'T', 50), (7, 'T', 50), (7, 'S', 51)]), [false, false, true]);
        assert_eq!(
            is_frozen([(7, 'S', 50), (7, 'S', 90), (7, 'S', 130)]),
            [false; 3],
            "overloaded"
        );
        assert_eq!(is_frozen([(7, 'R', 50), (7, 'R', 50), (7, 'R', 50)]), [false; 3], "starved");
        assert_eq!(is_frozen([(7, 'T', 50), (7, 'T', 50), (8, 'S', 0)]), [false; 3], "restarted");
    }
}

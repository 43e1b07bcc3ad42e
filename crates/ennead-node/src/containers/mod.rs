//! Writes the output of containers to the journal, with a level for each entry, and with an error
//! and its traceback as one entry. rsyslog follows the files, and passes their lines on.

mod entries;
mod kind;
mod limits;

use std::collections::BTreeMap;
use std::io::{self, BufRead as _};
use std::os::unix::net::UnixDatagram;
use std::sync::mpsc::{RecvTimeoutError, sync_channel};
use std::time::Duration;

use ennead_components::kubelet::DROPPED_LINES_PATH;
use ennead_host::clock::Stopwatch;
use ennead_host::files;
use jiff::Timestamp;

use self::entries::{Entries, Entry, Line};
use self::limits::Limits;

const JOURNAL: &str = "/run/systemd/journal/socket";
/// An entry waits at least this long for its next line.
const TICK: Duration = Duration::from_millis(200);
/// How many lines are read ahead. rsyslog limits their length.
const QUEUED_MAX: usize = 64;

/// Passes on the lines of standard input until it closes.
pub fn run() -> io::Result<()> {
    let socket = UnixDatagram::unbound()?;
    let mut entries = Entries::new(|entry: Entry| {
        if let Err(error) = socket.send_to(&datagram(&entry), JOURNAL) {
            tracing::warn!(%error, "the journal did not take a line of {}", entry.file);
        }
    });

    let (sender, lines) = sync_channel(QUEUED_MAX);
    std::thread::spawn(move || {
        io::stdin().lock().split(b'\n').try_for_each(|line| sender.send(line))
    });

    let (mut limits, mut reported) = (Limits::default(), BTreeMap::new());
    let mut ticked = Stopwatch::start();
    loop {
        match lines.recv_timeout(TICK) {
            Ok(line) => {
                let line = line?;
                let text = String::from_utf8_lossy(&line);
                let line = parse(&text);
                if limits.admit(app_of(line.file), line.at_ms) {
                    entries.add(&line);
                }
            }
            Err(RecvTimeoutError::Timeout) => {}
            Err(RecvTimeoutError::Disconnected) => break,
        }
        if ticked.elapsed() >= TICK {
            entries.tick();
            report(limits.dropped(), &mut reported);
            ticked = Stopwatch::start();
        }
    }

    entries.finish();
    Ok(())
}

/// Leaves the numbers of dropped lines for the node's metrics, if they have changed.
fn report(dropped: BTreeMap<String, u64>, reported: &mut BTreeMap<String, u64>) {
    if dropped == *reported {
        return;
    }
    if let Err(error) =
        files::write(DROPPED_LINES_PATH.into(), serde_json::json!(dropped).to_string())
    {
        tracing::warn!(%error, "dropped lines are not counted");
    }
    *reported = dropped;
}

/// Returns the container's name in `/var/log/pods/NAMESPACE_POD_UID/CONTAINER/0.log`.
fn app_of(file: &str) -> &str {
    file.rsplit('/').nth(1).unwrap_or("container")
}

/// Parses `FILE TIME STREAM TAG TEXT`. After a power cut, a line may lack some of these.
fn parse(line: &str) -> Line<'_> {
    let (file, rest) = line.split_once(' ').unwrap_or(("", line));
    let mut parts = rest.splitn(4, ' ');
    let time = parts.next().and_then(|time| time.parse::<Timestamp>().ok());
    let is_stderr = parts.next() == Some("stderr");
    let text = time.map_or(rest, |_| parts.nth(1).unwrap_or_default());
    Line { file, is_stderr, at_ms: time.map_or(0, Timestamp::as_millisecond), text }
}

/// Returns an entry in the journal's native protocol. The text follows its length, so it cannot
/// add fields.
fn datagram(entry: &Entry) -> Vec<u8> {
    let name = app_of(&entry.file);
    let pod = entry.file.rsplit('/').nth(2).and_then(|it| it.split('_').nth(1)).unwrap_or_default();

    let priority = entry.level as u8;
    let fields = format!("POD={pod}\nSYSLOG_IDENTIFIER={name}\nPRIORITY={priority}\nMESSAGE\n");
    let length = (entry.text.len() as u64).to_le_bytes();
    [fields.as_bytes(), &length, entry.text.as_bytes(), b"\n"].concat()
}

//! Writes the output of containers to the journal, with a level for each entry, and with an error
//! and its traceback as one entry. rsyslog follows the files, and passes their lines on.

mod entries;
mod kind;

use std::io::{self, BufRead as _};
use std::os::unix::net::UnixDatagram;
use std::sync::mpsc::{RecvTimeoutError, sync_channel};
use std::time::Duration;

use ennead_host::clock::Stopwatch;
use jiff::Timestamp;

use self::entries::{Entries, Entry, Line};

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

    let mut ticked = Stopwatch::start();
    loop {
        match lines.recv_timeout(TICK) {
            Ok(line) => entries.add(&parse(&String::from_utf8_lossy(&line?))),
            Err(RecvTimeoutError::Timeout) => {}
            Err(RecvTimeoutError::Disconnected) => break,
        }
        if ticked.elapsed() >= TICK {
            entries.tick();
            ticked = Stopwatch::start();
        }
    }

    entries.finish();
    Ok(())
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
    // /var/log/pods/NAMESPACE_POD_UID/CONTAINER/0.log
    let mut directories = entry.file.rsplit('/').skip(1);
    let name = directories.next().unwrap_or("container");
    let pod = directories.next().and_then(|it| it.split('_').nth(1)).unwrap_or_default();

    let priority = entry.level as u8;
    let fields = format!("POD={pod}\nSYSLOG_IDENTIFIER={name}\nPRIORITY={priority}\nMESSAGE\n");
    let length = (entry.text.len() as u64).to_le_bytes();
    [fields.as_bytes(), &length, entry.text.as_bytes(), b"\n"].concat()
}

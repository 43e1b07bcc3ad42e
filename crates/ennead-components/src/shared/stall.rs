//! Reports and ends long jobs on a node that have stopped advancing, however long they may take
//! otherwise.
//!
//! Programs that copy data print nothing for hours, so this reads the kernel's counters of their
//! processes instead. A single byte counts as progress, and so does any doubt. A job that stands
//! still is reported after five minutes, but ended only after 30: it may wait for a checkpoint, and
//! hours of work would be lost.

use std::time::Duration;

use ennead_database::Text;
use ennead_host::clock::{now, pause_for};
use ennead_host::{Agent, Command, FileWrite, Host, HostError, Output, files};
use jiff::{SignedDuration, Timestamp};
use serde::{Deserialize, Serialize};

use crate::processes::{Process, Processes};

/// Pause between two looks at a job.
const PAUSE: Duration = Duration::from_mins(1);
/// After this many looks without progress, a job has stalled. pgBackRest gives a query or an answer
/// as long.
const LOOKS: u32 = 30;
/// From this many looks without progress, each look writes a [`Note`].
const LOOKS_TO_REPORT: u32 = 5;
/// The file with the newest [`Note`]. Nothing removes it: only a recent one counts.
const NOTE_PATH: &str = "/run/ennead-stalled.json";
/// The same for jobs without root. Their unit needs `RuntimeDirectory=ennead-stalled`.
const SANDBOX_NOTE_PATH: &str = "/run/ennead-stalled/note.json";
pub(crate) const NOTE_PATHS: [&str; 2] = [NOTE_PATH, SANDBOX_NOTE_PATH];
const NOTE_LASTS: SignedDuration = SignedDuration::from_mins(3);
/// What restic's counters may gain without progress: its timers and its lock write a little.
const RESTIC_NOISE: u64 = 1 << 19;
/// Says what has happened to a job that stalled, after its name.
pub const STALLED: &str = "has read and written nothing for 30 minutes, and was stopped; check the \
    disks and the network of the nodes involved, then try again";
/// The exit status of a command that stalled, as that of `timeout`.
pub const STATUS: i32 = 124;

const VARIABLE: &str = "ENNEAD_JOB";

/// Says that a job stands still.
#[derive(Serialize, Deserialize)]
struct Note {
    at: Timestamp,
    /// A phrase with the program, its process and the time.
    what: String,
}

/// Processes on a node that do one piece of work.
#[derive(Debug)]
pub struct Job {
    processes: Processes,
    pause: Duration,
}

impl Job {
    /// Describes a program that will get [`Job::mark`] in its environment, with its children.
    pub fn marked() -> Self {
        let mark = format!("{VARIABLE}={}", now().as_nanosecond());
        Self { processes: Processes::Marked(mark), pause: PAUSE }
    }

    /// Describes PostgreSQL while it replays WAL in a data directory.
    pub fn replay(directory: &str) -> Self {
        Self { processes: Processes::Replaying(directory.to_owned()), pause: PAUSE }
    }

    /// Describes the local sessions of the PostgreSQL in a data directory.
    pub fn sessions(directory: &str) -> Self {
        Self { processes: Processes::Sessions(directory.to_owned()), pause: PAUSE }
    }

    /// Returns the variable of a marked job, as `NAME=VALUE`.
    pub fn mark(&self) -> &str {
        if let Processes::Marked(mark) = &self.processes { mark } else { "" }
    }

    /// Returns a command with the variable of a marked job.
    pub fn marking(&self, command: &Command) -> Command {
        let (name, value) = self.mark().split_once('=').unwrap_or_default();
        command.clone().env(name, value)
    }

    /// Waits for work that depends on the job. If the job stalls, kills it and returns `None`.
    pub async fn watch<T>(&self, host: &dyn Host, work: impl Future<Output = T>) -> Option<T> {
        let processes = tokio::select! {
            biased;
            output = Box::pin(work) => return Some(output),
            processes = Box::pin(self.until_stalled(host, LOOKS)) => processes,
        };

        let ids = processes.iter().map(|process| process.id.to_string());
        let kill = Command::new("kill").arg("-KILL").args(ids);
        // Fails for processes that have ended with the work. The caller reports the stall anyway.
        let _ = host.run(&kill).await;
        None
    }

    /// Like [`Job::watch`], but only reports a stall, and goes on waiting.
    pub async fn report<T>(&self, host: &dyn Host, work: impl Future<Output = T>) -> T {
        let mut work = Box::pin(work);
        loop {
            tokio::select! {
                biased;
                output = &mut work => return output,
                _ = Box::pin(self.until_stalled(host, u32::MAX)) => {}
            }
        }
    }

    /// Returns the job's processes once they have done nothing in this many looks.
    async fn until_stalled(&self, host: &dyn Host, looks: u32) -> Vec<Process> {
        // A program of its own, because the host may be another machine, and `/proc` may hang.
        let look = Agent::Processes.command();
        let look = look.stdin(serde_json::json!(self.processes).to_string());

        let (mut before, mut unchanged) = (Reading::default(), 0);
        loop {
            pause_for(self.pause).await;
            let answer = host.run_ok(&look).await.map_or_default(|it| it.stdout);
            let seen: Vec<Process> = serde_json::from_slice(&answer).unwrap_or_default();

            let reading = Reading::of(&seen);
            if !reading.is_as(&before) {
                (before, unchanged) = (reading, 0);
                continue;
            }

            unchanged += 1;
            if unchanged >= LOOKS_TO_REPORT {
                self.note(host, &reading, unchanged).await;
            }
            if unchanged == looks {
                return seen;
            }
        }
    }

    async fn note(&self, host: &dyn Host, reading: &Reading, looks: u32) {
        let Some((id, program)) = reading.processes.last() else { return };
        let minutes = (self.pause * looks).as_secs() / 60;
        let what = format!("{program} (process {id}) has made no progress for {minutes} minutes");
        tracing::warn!("{}: {what}", host.name());

        let content = serde_json::json!(Note { at: now(), what }).to_string().into_bytes();
        let (owner, group) = ("root".to_owned(), "root".to_owned());
        let file = FileWrite { path: NOTE_PATH.into(), content, owner, group, mode: 0o644 };
        if host.write(&file).await.is_err()
            && let Err(error) = files::write(SANDBOX_NOTE_PATH.into(), &file.content)
        {
            tracing::warn!("cannot report that a job stands still: {error}");
        }
    }

    async fn run(&self, host: &dyn Host, command: &Command) -> Result<Output, HostError> {
        let command = self.marking(command);
        self.watch(host, host.run(&command)).await.unwrap_or_else(|| {
            let stderr = format!("it {STALLED}").into();
            Ok(Output { status: STATUS, stdout: Vec::new(), stderr })
        })
    }
}

/// What one look has found.
#[derive(Default)]
struct Reading {
    /// The ID and the name of each process.
    processes: Vec<(u32, String)>,
    /// The sum of their work.
    work: u64,
}

impl Reading {
    fn of(all: &[Process]) -> Self {
        let mut reading = Self::default();
        for process in all {
            // While pgBackRest has workers, its main process keeps its connections alive, even if
            // they all hang.
            if process.name != "pgbackrest" || all.iter().all(|it| it.parent != process.id) {
                reading.processes.push((process.id, process.name.clone()));
                reading.work = reading.work.wrapping_add(process.work);
            }
        }
        reading
    }

    /// Returns whether the same processes are seen to have done nothing since an earlier look.
    fn is_as(&self, before: &Self) -> bool {
        // Not for all programs: pgBackRest's workers exchange only a few bytes for each GB that is
        // unchanged.
        let has_restic = self.processes.iter().any(|(_, name)| name == "restic");
        let noise = if has_restic { RESTIC_NOISE } else { 0 };

        !self.processes.is_empty()
            && self.processes == before.processes
            && self.work.abs_diff(before.work) <= noise
    }
}

/// Describes a job on the node that stands still, if there is one.
pub(crate) async fn standing_still(host: &dyn Host) -> Option<String> {
    for path in NOTE_PATHS {
        // A sandbox can put anything there, which must not hide the state of the node.
        let Ok(Some(content)) = host.read(path.into()).await else { continue };
        if let Ok(Note { at, what }) = serde_json::from_slice(&content)
            && now().duration_since(at) < NOTE_LASTS
        {
            return Some(Text::lossy(format!("{what:.200}")).to_string());
        }
    }
    None
}

/// Like [`Host::run`]. A command that stalls is killed, and fails with a message that says so.
pub async fn run(host: &dyn Host, command: &Command) -> Result<Output, HostError> {
    Job::marked().run(host, command).await
}

/// Like [`run`]. Any status other than 0 is an error.
pub async fn run_ok(host: &dyn Host, command: &Command) -> Result<Output, HostError> {
    let output = run(host, command).await?;
    if output.success() {
        return Ok(output);
    }
    Err(HostError::Status {
        host: host.name().to_owned(),
        command: command.brief(),
        status: output.status,
        stderr: output.stderr_tail(),
    })
}

#[cfg(test)]
mod tests {
    use ennead_host::clock::wait_until;
    use ennead_host::fake::output;
    use ennead_host::{FakeHost, LocalHost};

    use super::*;

    fn hasty() -> Job {
        Job { pause: Duration::from_millis(1), ..Job::marked() }
    }

    const LOOK: &str = "/usr/local/bin/ennead node processes";

    /// Returns the answer for processes that have done this much. Each is a child of the last.
    fn seen(name: &str, works: &[u32]) -> String {
        let mut all = Vec::new();
        for (id, work) in (7_u32..).zip(works) {
            all.push(Process { id, parent: id - 1, name: name.into(), work: u64::from(*work) });
        }
        serde_json::json!(all).to_string()
    }

    /// Returns whether a job is killed within 200 looks, whose answers depend on their number.
    async fn is_killed(answer: fn(u32) -> String) -> bool {
        let host = FakeHost::new("n1");
        for json in (0..10_000).map(answer) {
            host.set_answer(LOOK, output(0, &json, ""));
        }

        let work = wait_until(Duration::from_mins(5), Duration::ZERO, || async {
            if host.ran().len() < 200 { Err(String::new()) } else { Ok(()) }
        });
        hasty().watch(&host, work).await.is_none()
    }

    #[tokio::test]
    async fn only_a_job_that_is_seen_to_stand_still_is_killed() {
        assert!(!is_killed(|look| seen("rsync", &[look / LOOKS])).await, "slow");
        assert!(!is_killed(|_| "null".to_owned()).await, "unreadable");
        assert!(!is_killed(|_| seen("rsync", &[])).await, "not found");
        assert!(!is_killed(|look| seen("pgbackrest", &[look])).await, "a byte, without workers");
        assert!(is_killed(|look| seen("pgbackrest", &[look, 0])).await);
        assert!(is_killed(|look| seen("restic", &[500 * look])).await);
        assert!(!is_killed(|look| seen("restic", &[50_000 * look])).await);
    }

    #[tokio::test]
    async fn a_job_that_stands_still_is_reported_and_may_go_on() {
        let host = FakeHost::new("n1").answer(LOOK, 0, &seen("postgres", &[5]));
        assert_eq!(standing_still(&host).await, None);

        let work = wait_until(Duration::from_mins(5), Duration::ZERO, || async {
            if host.ran().len() < 50 { Err(String::new()) } else { Ok(()) }
        });
        hasty().report(&host, work).await.unwrap();

        assert!(standing_still(&host).await.unwrap().starts_with("postgres (process 7)"));
    }

    #[tokio::test]
    async fn a_sandbox_reports_beside_an_old_note_of_root() {
        let note = |at, what: &str| serde_json::json!(Note { at, what: what.into() }).to_string();
        let host = FakeHost::new("n1")
            .file(NOTE_PATH, note(Timestamp::UNIX_EPOCH, "rsync"))
            .file(SANDBOX_NOTE_PATH, note(now(), "restic\x1b"));

        let what = standing_still(&host).await.unwrap();
        assert!(what.starts_with("restic") && !what.contains('\x1b'), "{what:?}");
    }

    #[cfg(target_os = "linux")]
    #[tokio::test]
    async fn a_real_program_that_hangs_is_stopped() {
        let hang = Command::new("sh").args(["-c", "sleep 600 | cat"]);
        let job = hasty();
        let hang = job.marking(&hang.deadline(Duration::from_mins(5)));
        let agent = FakeHost::new("here").respond(|ran| {
            let asked: Processes = serde_json::from_str(ran.stdin.as_ref()?).unwrap();
            Some(output(0, &serde_json::json!(asked.read()).to_string(), ""))
        });

        assert!(job.watch(&agent, LocalHost::new("here").run(&hang)).await.is_none());

        assert!(agent.lines().last().unwrap().starts_with("kill -KILL "));
    }
}

//! The WAL in a repository: missing segments, and the timelines that they belong to.

use std::collections::BTreeMap;
use std::time::Duration;

use ennead_components::backup::arguments::Target;
use ennead_components::backup::disk_or_bucket::Store;
use ennead_components::component::ComponentError;
use ennead_host::Host;
use ennead_host::clock::now;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::failure;
use crate::pgbackrest::short;
use crate::repository::generations::Generations;
use crate::repository::info::{Entry, Stanza};

/// Number of WAL segments in a block of 4 GiB. A segment's name contains the number of its block,
/// then its number within the block.
pub(super) const SEGMENTS: u64 = 256;
/// How many seconds after its successor a missing segment may still arrive: PostgreSQL retries
/// within two minutes.
const LATE_S: i64 = 120;
/// Timeout for listing WAL. A bucket names a thousand files in each answer.
const LISTED: Duration = Duration::from_mins(10);
/// Text in the last entry of a timeline's history file if a failover began the timeline, which then
/// continues from the end of the previous one. After a restore to an earlier time, the entry says
/// where that restore stopped instead.
const NO_TARGET: &str = "no recovery target specified";

/// A period to which a repository cannot restore, because WAL is missing.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Gap {
    /// When the last WAL segment before the gap arrived.
    pub from: Timestamp,
    /// When the backup that closed the gap ended; `None` while the gap is open.
    pub until: Option<Timestamp>,
}

/// A file or directory in a repository.
#[derive(Debug, Deserialize)]
struct Listed {
    /// When it arrived, in seconds since 1970; directories have none.
    time: Option<i64>,
}

/// All WAL files in a repository: when each path arrived, in seconds since 1970.
#[derive(Debug, Default)]
pub(crate) struct WalFiles {
    arrived: BTreeMap<String, i64>,
    /// pgBackRest's arguments that print each history of a timeline, by its path.
    histories: BTreeMap<String, Vec<String>>,
}

/// A WAL segment.
#[derive(Debug)]
struct Segment<'a> {
    /// Its database in pgBackRest's notation: `17-1`.
    database: &'a str,
    name: &'a str,
    timeline: u32,
    number: u64,
    /// When it arrived in the repository, in seconds since 1970.
    arrived: i64,
}

/// The database's timelines, as far as the repositories have them. PostgreSQL starts a new one when
/// a replica takes over, and when the database is restored to an earlier time. The undone writes
/// then stay on the previous timeline.
#[derive(Debug, Default)]
pub struct Timelines(BTreeMap<u32, Timeline>);

#[derive(Debug, Clone, Copy)]
struct Timeline {
    /// When the first file of the timeline arrived in any repository, in seconds since 1970.
    began: i64,
    /// The previous timeline, if this one continues from its end.
    continues: Option<u32>,
    /// The number of its last segment.
    end: u64,
}

/// Returns a segment's number, independent of its timeline.
pub(crate) fn segment_number(name: &str) -> Option<u64> {
    let part = |from, to| u64::from_str_radix(name.get(from..to)?, 16).ok();
    Some(part(8, 16)? * SEGMENTS + part(16, 24)?)
}

/// Lists a directory of a repository.
async fn list(
    host: &dyn Host,
    options: &[String],
    stanza: &str,
    arguments: &[&str],
) -> Result<BTreeMap<String, Listed>, ComponentError> {
    let list = short(host, stanza, options).await?.args(["--output=json", "repo-ls"]);
    let list = list.args(arguments.iter().copied()).deadline(LISTED);
    let output = host.run_ok(&list).await?;
    serde_json::from_slice(&output.stdout)
        .map_err(|error| failure(format!("`{}` answered {error}", list.brief())))
}

/// Removes the spare copy of each segment that a former and a new primary have both sent.
pub(crate) async fn remove_spares(
    host: &dyn Host,
    stanza: &str,
    options: &[String],
) -> Result<(), ComponentError> {
    for path in WalFiles::of_one(host, stanza, options).await?.spares() {
        let remove = short(host, stanza, options).await?.arg("repo-rm");
        host.run_ok(&remove.arg(format!("archive/{stanza}/{path}"))).await?;
    }
    Ok(())
}

impl WalFiles {
    /// Reads the list from a repository. If that has several generations, their WAL continues each
    /// other's, and a path begins with its database's system identifier.
    pub(crate) async fn of(
        host: &dyn Host,
        stanza: &str,
        all: &Generations,
    ) -> Result<Self, ComponentError> {
        if !all.are_several() {
            return Self::of_one(host, stanza, std::slice::from_ref(&all.option)).await;
        }

        let (root, mut files) = (format!("archive/{stanza}"), Self::default());
        let stanzas = all.info(host, stanza).await?;
        let databases: Vec<_> = stanzas.iter().flat_map(Stanza::databases).collect();
        for (key, id, system) in databases {
            let (options, filter) = (all.select(key), format!("--filter=^[0-9]+-{id}$"));
            let directories = list(host, &options, stanza, &[&filter, &root]).await?;
            for directory in directories.keys() {
                let directory = format!("{root}/{directory}");
                for (path, file) in list(host, &options, stanza, &["--recurse", &directory]).await?
                {
                    let real = format!("{directory}/{path}");
                    files.add(format!("{system}/{path}"), &file, &options, real);
                }
            }
        }
        Ok(files)
    }

    /// Reads the list of the one generation that `options` select.
    async fn of_one(
        host: &dyn Host,
        stanza: &str,
        options: &[String],
    ) -> Result<Self, ComponentError> {
        let (root, mut files) = (format!("archive/{stanza}"), Self::default());
        for (path, file) in list(host, options, stanza, &["--recurse", &root]).await? {
            let real = format!("{root}/{path}");
            files.add(path, &file, options, real);
        }
        Ok(files)
    }

    /// Adds a file that pgBackRest finds with `options` at the path `real`.
    fn add(&mut self, path: String, file: &Listed, options: &[String], real: String) {
        let Some(time) = file.time else { return };
        if path.strip_suffix(".history").is_some() {
            self.histories.insert(path.clone(), [options, &["repo-get".to_owned(), real]].concat());
        }
        // Each generation gets a copy of the current timeline's history.
        let first = self.arrived.entry(path).or_insert(time);
        *first = time.min(*first);
    }

    /// Reads only the end of the list for one database, such as `17-1`: from just before a segment.
    pub(crate) async fn since(
        host: &dyn Host,
        stanza: &str,
        store: Store,
        database: &str,
        segment: &str,
    ) -> Result<Self, ComponentError> {
        let root = format!("archive/{stanza}/{database}");
        let options = [store.option()];
        let blocks = list(host, &options, stanza, &["--filter=^[0-9A-F]{16}$", &root]).await?;
        let blocks: Vec<&String> = blocks.keys().filter(|name| name.len() == 16).collect();
        // The segment before it may be in an earlier block.
        let first = segment.get(..16).unwrap_or_default();
        let skipped = blocks.partition_point(|block| block.as_str() < first).saturating_sub(1);

        let mut files = BTreeMap::new();
        for block in blocks.into_iter().skip(skipped) {
            for (name, file) in list(host, &options, stanza, &[&format!("{root}/{block}")]).await? {
                files.extend(file.time.map(|time| (format!("{database}/{block}/{name}"), time)));
            }
        }
        Ok(Self { arrived: files, ..Self::default() })
    }

    fn segments(&self) -> impl Iterator<Item = Segment<'_>> {
        self.arrived.iter().filter_map(|(path, arrived)| {
            let (dir, file) = path.rsplit_once('/')?;
            // Skips `.partial` files: a replica that takes over archives the incomplete last
            // segment under such a name.
            let (name, _) = file.split_once('-').filter(|(name, _)| name.len() == 24)?;
            let timeline = u32::from_str_radix(name.get(..8)?, 16).ok()?;
            let (database, _) = dir.split_once('/')?;

            Some(Segment {
                database,
                name,
                timeline,
                number: segment_number(name)?,
                arrived: *arrived,
            })
        })
    }

    /// Returns the paths of a new primary's copies, where the former one has sent the same. A name
    /// ends with the checksum of the content, and the compression, which tells the sender.
    fn spares(&self) -> Vec<&str> {
        let has_twin = |path: &&str| {
            path.strip_suffix(".lz4")
                .is_some_and(|it| self.arrived.contains_key(&format!("{it}.zst")))
        };
        self.arrived.keys().map(String::as_str).filter(has_twin).collect()
    }

    /// Returns when the newest segment arrived.
    pub(crate) fn until(&self) -> Option<Timestamp> {
        let last = self.segments().map(|segment| segment.arrived).max()?;
        Timestamp::from_second(last).ok()
    }

    /// Returns the gaps since the first backup, the oldest first.
    pub(crate) fn gaps<'b>(&self, backups: impl Iterator<Item = &'b Entry>) -> Vec<Gap> {
        let backups: Vec<&Entry> = backups.collect();
        let time = |seconds| Timestamp::from_second(seconds).unwrap_or_default();
        let now = now().as_second();
        let segments: Vec<_> = self.segments().collect();

        let pairs = segments.iter().zip(segments.iter().skip(1));
        let missing = pairs.filter(|(last, next)| {
            last.database == next.database
                && next.number > last.number + 1
                && next.arrived + LATE_S < now
        });

        let gap = |(last, next): (&Segment<'_>, &Segment<'_>)| {
            let of_database = || backups.iter().filter(|backup| backup.is_of(last.database));
            of_database().find(|backup| backup.first_segment() <= last.name)?;
            let after = of_database().filter(|backup| backup.first_segment() >= next.name);
            let until = after.map(|backup| backup.finished()).min().map(time);
            Some(Gap { from: time(last.arrived), until })
        };
        missing.filter_map(gap).collect()
    }
}

impl Timelines {
    /// Reads the timelines from a node's own repository. If it has WAL of several databases, reads
    /// those of the database that was in use at `time`.
    ///
    /// # Errors
    /// The node does not answer.
    pub async fn of(
        host: &dyn Host,
        stanza: &str,
        time: Timestamp,
    ) -> Result<Self, ComponentError> {
        let all = Generations::of(host, Store::Disk.config(), None).await?;
        let files = WalFiles::of(host, stanza, &all).await?;
        let mut timelines = Self::default();

        let databases = || files.segments().map(|segment| (segment.arrived, segment.database));
        let by_then = databases().filter(|(arrived, _)| *arrived <= time.as_second()).max();
        let Some((_, database)) = by_then.or_else(|| databases().min()) else {
            return Ok(timelines);
        };

        for segment in files.segments().filter(|segment| segment.database == database) {
            let new = Timeline { began: segment.arrived, continues: None, end: 0 };
            let timeline = timelines.0.entry(segment.timeline).or_insert(new);
            timeline.end = timeline.end.max(segment.number);
        }

        for (path, get) in &files.histories {
            let Some(name) = path.strip_prefix(database).and_then(|it| it.strip_suffix(".history"))
            else {
                continue;
            };
            let Ok(number) = u32::from_str_radix(name.trim_start_matches('/'), 16) else {
                continue;
            };

            let get = short(host, stanza, get).await?;
            let continues = parent_timeline(&host.run_ok(&get).await?.stdout_text());

            let arrived = files.arrived[path];
            let new = Timeline { began: arrived, continues, end: 0 };
            let timeline = timelines.0.entry(number).or_insert(new);
            *timeline = Timeline { began: timeline.began.min(arrived), continues, ..*timeline };
        }
        Ok(timelines)
    }

    /// Merges the timelines of another repository. A repository that was unavailable has times that
    /// are too late, and may lack WAL.
    pub fn add(&mut self, other: Self) {
        for (number, new) in other.0 {
            let merged = self.0.entry(number).or_insert(new);
            merged.began = merged.began.min(new.began);
            merged.continues = merged.continues.or(new.continues);
            merged.end = merged.end.max(new.end);
        }
    }

    /// Returns the target for a time, with the timeline of that time. If a replica later took over
    /// at that timeline's end, returns the replica's timeline: it also contains that time, and the
    /// first commit after it, at which recovery stops.
    pub fn target(&self, time: Timestamp) -> Target {
        let begun = self.0.iter().filter(|(_, timeline)| timeline.began <= time.as_second());
        let mut timeline = begun.map(|(number, _)| *number).max().unwrap_or(1);
        for (number, next) in &self.0 {
            if next.continues == Some(timeline) {
                timeline = *number;
            }
        }
        Target { time, timeline, end: self.0.get(&timeline).map_or(0, |timeline| timeline.end) }
    }
}

/// Reads a timeline's history. Returns the previous timeline if this one continues from its end.
fn parent_timeline(history: &str) -> Option<u32> {
    let last = history.lines().rfind(|line| !line.trim().is_empty())?;
    if !last.contains(NO_TARGET) {
        return None;
    }
    let (before, _) = last.trim().split_once('\t')?;
    before.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(second: i64) -> Timestamp {
        Timestamp::from_second(second).unwrap()
    }

    /// Returns the timelines of a database in which a replica took over, and which was then
    /// restored to an earlier time. `began` is when the first files of these two timelines arrived.
    fn repository(began: [i64; 2], end: u64) -> Timelines {
        let timeline = |began, continues| Timeline { began, continues, end };
        let [second, third] = began;
        Timelines(BTreeMap::from([
            (1, timeline(0, None)),
            (2, timeline(second, parent_timeline("1\t0/3000148\tno recovery target specified\n"))),
            (
                3,
                timeline(
                    third,
                    parent_timeline("1\t0/1\tx\n2\t0/5000000\tbefore 2026-12-20 10:00:00+00\n"),
                ),
            ),
        ]))
    }

    #[test]
    fn a_time_leads_to_the_timeline_that_has_the_next_commit() {
        // The first repository was unavailable and received everything late.
        let mut all = repository([300, 300], 4);
        all.add(repository([100, 200], 7));
        for (time, timeline) in [(99, 2), (150, 2), (199, 2), (200, 3), (400, 3)] {
            let target = all.target(at(time));
            assert_eq!((target.timeline, target.end), (timeline, 7), "{time}");
        }
    }

    #[test]
    fn only_a_copy_with_the_same_checksum_is_spare() {
        let paths = ["1-aa.lz4", "2-bb.lz4", "2-bb.zst", "3-cc.lz4", "3-dd.zst", "4-ee.zst"];
        let arrived = paths.map(|path| (path.to_owned(), 0)).into();
        let files = WalFiles { arrived, ..WalFiles::default() };
        assert_eq!(files.spares(), ["2-bb.lz4"]);
    }

    #[test]
    fn a_gap_lasts_until_a_backup_that_needs_nothing_before_it() {
        let segment = |number: u32, arrived| {
            (format!("17-1/0000000100000000/00000001000000000000000{number}-ab.zst"), arrived)
        };
        let arrived = BTreeMap::from([segment(1, 10), segment(2, 20), segment(5, 50)]);
        let files = WalFiles { arrived, ..WalFiles::default() };
        let backup = |segment: u32, stop: i64| -> Entry {
            serde_json::from_value(serde_json::json!({
                "label": "x", "type": "full", "timestamp": { "stop": stop },
                "info": { "size": 1, "repository": { "delta": 1 } },
                "database": { "id": 1, "repo-key": 1 },
                "archive": { "start": format!("00000001000000000000000{segment}") }
            }))
            .unwrap()
        };
        let first = backup(1, 12);
        let open = Gap { from: at(20), until: None };
        assert_eq!(files.gaps([&first].into_iter()), [open]);

        let closed = Gap { from: at(20), until: Some(at(55)) };
        assert_eq!(files.gaps([&first, &backup(5, 55)].into_iter()), [closed]);
        assert_eq!(files.gaps([&backup(5, 55)].into_iter()), [], "before the first backup");
    }
}

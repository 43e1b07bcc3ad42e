//! What follows from `expected_gb` for backups: the room that they need, and how long copies take.
//!
//! `docs/guide/database.md` explains the arithmetic. Sizes are in GB, and rates in MB of the
//! database a second.

use ennead_model::entry::VOLUME_GB;
use ennead_model::{Finding, Node};

use super::NAME;
use super::storage::{EXPECTED_PLACE, disk_for, own_disk_gb};
use crate::Context;
use crate::wal_archive::{READ_BYTES_PER_S, repository_nodes};

// What `cargo xtask bench size` has measured on 2 CPUs, without a limit on disk or network.
const FULL_BACKUP_MB_S: u64 = 113;
const DAILY_BACKUP_MB_S: u64 = 421;
const RESTORE_MB_S: u64 = 206;
const NEW_REPLICA_MB_S: u64 = 119;

/// Hetzner's limit for a volume, as third parties quote it.
const VOLUME_MB_S: u64 = 200;
/// Hetzner names 300 to 500 Mbit/s for a server's network, and promises nothing.
const NETWORK_MB_S: u64 = 50;

/// Assumed: data and WAL shrink by this factor, in repositories and on the network.
const COMPRESSION: u64 = 2;
/// Assumed: this share of the pages changes each day, and each day other ones.
const CHANGE_PERCENT: u64 = 1;
/// Assumed: a day's WAL has each changed page once in full, and as much again in changes.
const WAL_PERCENT: u64 = 2 * CHANGE_PERCENT;

const GUIDE: &str = "docs/guide/database.md#disk-sizes";

/// What a repository on a node holds when it is fullest.
struct Held {
    fulls: u64,
    days: u64,
    gb: u64,
}

impl Held {
    fn of(expected_gb: u64, retention_days: u32) -> Self {
        // A full backup expires on the day after the next one, a week later, has reached the
        // retention. The kept states then hold on to it for the retention again.
        let days = 8 + 2 * u64::from(retention_days);
        // It goes only after that day's backup, so on a Sunday, the new one needs room too.
        let fulls = days / 7 + 1;

        // A daily backup has all changes since Sunday: those of 1 + 2 + ... + 6 days in a week.
        let changed_days = days / 7 * 21 + (1..=days % 7).sum::<u64>();
        let percent = 100 * fulls + CHANGE_PERCENT * changed_days + WAL_PERCENT * days;
        Self { fulls, days, gb: expected_gb.saturating_mul(percent).div_ceil(100 * COMPRESSION) }
    }
}

/// Something that limits the speed of a copy.
#[derive(Debug, Clone, Copy)]
enum Limit {
    Measured(u64),
    Volume,
    Network,
    Reading,
}

impl Limit {
    fn mb_s(self) -> u64 {
        match self {
            Self::Measured(rate) => rate,
            Self::Volume => VOLUME_MB_S,
            Self::Network => NETWORK_MB_S * COMPRESSION,
            Self::Reading => READ_BYTES_PER_S / 1_000_000,
        }
    }

    fn minutes(self, gb: u64) -> u64 {
        (gb * 1000).div_ceil(60 * self.mb_s())
    }

    fn source(self) -> String {
        match self {
            Self::Measured(_) => "measured on 2 CPUs".to_owned(),
            Self::Volume => "assumed: Hetzner's limit for a volume".to_owned(),
            Self::Network => {
                format!("assumed: {NETWORK_MB_S} MB/s on Hetzner's network, compressed by half")
            }
            Self::Reading => "the limit at which backups read".to_owned(),
        }
    }
}

pub(super) fn check(context: &Context<'_>) -> Vec<Finding> {
    let expected = u64::from(context.options.postgres.expected_gb);
    if expected == 0 || context.fleet.running(NAME).next().is_none() {
        return Vec::new();
    }

    let mut findings = room(context, expected);
    findings.extend(times(context, expected));
    findings
}

fn room(context: &Context<'_>, expected: u64) -> Vec<Finding> {
    let (nodes, retention) =
        (repository_nodes(context.fleet), context.options.backup.retention_days);
    if nodes.is_empty() && context.options.backup.bucket.is_none() {
        return Vec::new();
    }

    let Held { fulls, days, gb } = Held::of(expected, retention);
    let message = format!(
        "each repository holds up to {gb} GB: {fulls} full backups, and {days} days of daily backups and WAL"
    );
    let hint = format!(
        "this assumes that data compresses by half, and that {CHANGE_PERCENT} % of it changes a day; see {GUIDE}"
    );
    let note = Finding::note("backup-room", EXPECTED_PLACE, message).hint(hint);

    let too_small = nodes.into_iter().filter_map(|node| too_small(context, node, expected));
    [note].into_iter().chain(too_small).collect()
}

fn too_small(context: &Context<'_>, node: &Node, expected: u64) -> Option<Finding> {
    let retention = context.options.backup.retention_days;
    let needs = |days| disk_for(Held::of(expected, days).gb);
    let volume = context.fleet.volumes.values().find(|it| it.node == node.name);
    let has = volume.map_or_else(|| own_disk_gb(node), |it| it.size_gb.into());
    if has >= needs(retention) {
        return None;
    }

    let resize = |size: u64| match volume {
        Some(volume) => format!("set size_gb = {size} in [disks.{}]", volume.name),
        None => {
            format!("add [disks.{0}-backups] with node = \"{0}\" and size_gb = {size}", node.name)
        }
    };
    let largest = u64::from(*VOLUME_GB.end());
    let longest = (1..=retention).take_while(|days| needs(*days) <= largest).last();
    let to_bucket = "keep backups only in a bucket";
    let hint = match longest {
        Some(days) if days == retention => resize(needs(days)),
        Some(days) => format!(
            "no volume has more than {largest} GB: set retention_days = {days} in [components.backup] and {}, or {to_bucket}",
            resize(needs(days).max(has))
        ),
        None => format!("no volume has more than {largest} GB: {to_bucket}; see {GUIDE}"),
    };

    let message =
        format!("{} has {has} GB for backups, but needs {} GB", node.name, needs(retention));
    Some(Finding::warning("backup-too-large", EXPECTED_PLACE, message).hint(hint))
}

fn times(context: &Context<'_>, expected: u64) -> Vec<Finding> {
    let volume = (context.options.postgres.disk_gb > 0).then_some(Limit::Volume);
    let slowest = |measured: u64, others: &[Limit]| {
        let all = others.iter().copied().chain(volume);
        let slower = |a: Limit, b: Limit| if b.mb_s() <= a.mb_s() { b } else { a };
        all.fold(Limit::Measured(measured), slower)
    };
    let note = |what: &str, limit: Limit| {
        let (time, rate) = (duration(limit.minutes(expected)), limit.mb_s());
        let message = format!("{what} takes {time} at {rate} MB/s ({})", limit.source());
        Finding::note("postgres-time", EXPECTED_PLACE, message)
    };

    let mut findings = Vec::new();
    let repositories = repository_nodes(context.fleet).len() as u64
        + u64::from(context.options.backup.bucket.is_some());
    if repositories > 0 {
        let full = slowest(FULL_BACKUP_MB_S, &[Limit::Network, Limit::Reading]);
        // It reads everything too, but sends only the changes.
        let daily = slowest(DAILY_BACKUP_MB_S, &[Limit::Reading]);
        let restore = slowest(RESTORE_MB_S, &[Limit::Network]);
        findings.extend([
            note("a full backup", full),
            note("a daily backup", daily),
            note("a restore, before it replays WAL,", restore),
        ]);
        findings.extend(too_slow(repositories, full.minutes(expected)));
    }

    if context.fleet.running(NAME).count() > 1 {
        findings.push(note("a new replica", slowest(NEW_REPLICA_MB_S, &[Limit::Network])));
    }
    findings
}

/// Repositories take turns, so all their backups together have to fit into a day.
fn too_slow(repositories: u64, minutes_each: u64) -> Option<Finding> {
    let minutes = repositories * minutes_each;
    (minutes > 24 * 60).then(|| {
        let message = format!(
            "one full backup for each repository takes {} in all, so some days get no backup",
            duration(minutes)
        );
        let hint = match 24 * 60 / minutes_each {
            0 => "split the data between several platforms".to_owned(),
            most => format!("keep fewer repositories: at most {most}, counting the bucket"),
        };
        Finding::warning("backup-too-slow", EXPECTED_PLACE, message).hint(hint)
    })
}

fn duration(minutes: u64) -> String {
    if minutes < 120 {
        return format!("{minutes} min");
    }
    let tenths = minutes.div_ceil(6);
    format!("{}.{} h", tenths / 10, tenths % 10)
}

//! The `pgbackrest` command, with the paths and timeouts that its callers share.

use std::collections::BTreeMap;
use std::time::Duration;

use ennead_components::postgres::USER;
use ennead_host::{Command, Host, HostError};

/// The settings that pgBackRest reads by default.
const CONFIG_PATH: &str = "/etc/pgbackrest/pgbackrest.conf";

/// How long pgBackRest waits for nodes, in seconds. A lost one must not hold up the others.
const NODE_TIMEOUT_S: u32 = 5;
/// How long it waits for a bucket, and repeats requests after a status of 5xx. Hetzner's buckets
/// have had months of slow answers.
const BUCKET_TIMEOUT_S: u32 = 60;
/// Timeout for a command that reads or writes a few small files. For a repository that never
/// answers, pgBackRest itself would take up to nine times its own timeout.
const SHORT: Duration = Duration::from_mins(5);
/// Timeout for copying a backup, and for replaying the WAL after it.
pub(super) const LONG: Duration = Duration::from_secs(ennead_components::COPY_DEADLINE_S as u64);

/// Returns `pgbackrest` for a platform's database, as the user that owns repositories and data. It
/// reports errors on standard error.
pub(super) fn pgbackrest(stanza: &str) -> Command {
    let logging = ["--log-level-console=off", "--log-level-stderr=error", "--no-log-timestamp"];
    Command::new("pgbackrest").arg(format!("--stanza={stanza}")).args(logging).user(USER)
}

/// Returns [`pgbackrest`] with `options`, for a few small files in the repositories that those
/// select.
pub(super) async fn short(
    host: &dyn Host,
    stanza: &str,
    options: &[String],
) -> Result<Command, HostError> {
    let timeout = format!("--io-timeout={}", timeout_s(host, options).await?);
    Ok(pgbackrest(stanza).args(options).arg(timeout).deadline(SHORT))
}

/// Returns the option with the timeout for reading a backup, from the repository that `options`
/// select.
pub(super) async fn restore_timeout(
    host: &dyn Host,
    options: &[String],
) -> Result<String, HostError> {
    Ok(format!("--io-timeout={}", timeout_s(host, options).await?.max(2 * NODE_TIMEOUT_S)))
}

/// Returns how long pgBackRest should wait for the repositories that its `options` select.
pub(super) async fn timeout_s(host: &dyn Host, options: &[String]) -> Result<u32, HostError> {
    let has_bucket = selected(host, options).await?.into_values().any(|is_bucket| is_bucket);
    Ok(if has_bucket { BUCKET_TIMEOUT_S } else { NODE_TIMEOUT_S })
}

/// Returns `options` once for each repository that they select, if one of those is a bucket: one
/// command would ask them in turn, and wait for a lost node as long as for the bucket.
pub(super) async fn one_by_one(
    host: &dyn Host,
    options: &[String],
) -> Result<Vec<Vec<String>>, HostError> {
    let selected = selected(host, options).await?;
    if selected.len() < 2 || !selected.values().any(|is_bucket| *is_bucket) {
        return Ok(vec![options.to_vec()]);
    }
    Ok(selected.keys().map(|number| [options, &[format!("--repo={number}")]].concat()).collect())
}

/// Returns the numbers of the repositories that `options` select, and whether each is a bucket.
async fn selected(host: &dyn Host, options: &[String]) -> Result<BTreeMap<usize, bool>, HostError> {
    let value = |name: &str| options.iter().find_map(|it| it.strip_prefix(name));
    let settings = host.read(value("--config=").unwrap_or(CONFIG_PATH).into()).await?;
    let settings = String::from_utf8_lossy(&settings.unwrap_or_default()).into_owned();

    let only = value("--repo=").and_then(|number| number.parse::<usize>().ok());
    let mut selected = BTreeMap::new();
    for (number, name, value) in settings.lines().filter_map(repository_setting) {
        if only.is_none_or(|only| only == number) {
            *selected.entry(number).or_default() |= (name, value) == ("type", "s3");
        }
    }
    Ok(selected)
}

/// Splits a line such as `repo2-path=/shop` into the number, the name and the value.
pub(super) fn repository_setting(line: &str) -> Option<(usize, &str, &str)> {
    let (number, setting) = line.strip_prefix("repo")?.split_once('-')?;
    let (name, value) = setting.split_once('=')?;
    Some((number.parse().ok()?, name, value))
}

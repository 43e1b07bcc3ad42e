//! Reads and removes the backups that earlier passphrases encrypt.
//!
//! The settings that `up` writes name only the current generation, so nothing else gets new data.
//! For reading, this module derives settings in which each generation is one more repository.
//! pgBackRest then lists the backups of all, and fetches each WAL segment from the one that has it.
//! So a restore can begin in one generation and end in a later one.

use camino::Utf8Path;
use ennead_components::backup::disk_or_bucket::Store;
use ennead_components::backup::names::PASSPHRASES_PATH;
use ennead_components::backup::passphrases::{DIRECTORY_PREFIX, Passphrase};
use ennead_components::backup::placement::REPOSITORY_DIRECTORY;
use ennead_components::component::ComponentError;
use ennead_components::postgres::USER;
use ennead_components::stall;
use ennead_host::{FileWrite, Host, HostError, clock};
use jiff::SignedDuration;

use super::info::{Stanza, info};
use crate::failure;
use crate::pgbackrest::{LONG, pgbackrest, repository_setting, short};

/// Earlier generations get numbers above this. The newest keeps its repository's number, because
/// the other end of a connection refuses its own path under another one.
const EARLIER_KEYS: usize = 100;

/// One generation of one repository.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Part {
    /// Its number in the derived settings.
    pub(crate) key: usize,
    /// The repository's number.
    pub(crate) repository: usize,
    pub(crate) generation: u32,
}

impl Part {
    fn is_earlier(self) -> bool {
        self.key != self.repository
    }
}

/// Settings with which pgBackRest reads all generations.
#[derive(Debug)]
pub(crate) struct Generations {
    /// The option that selects them.
    pub(crate) option: String,
    /// The newest first. Empty if there is only one, which the node's own settings describe.
    parts: Vec<Part>,
    /// The one repository to read, if the settings have others too.
    only: Option<usize>,
}

/// Returns a node's passphrases, the current one first.
pub(crate) async fn passphrases(host: &dyn Host) -> Result<Vec<Passphrase>, ComponentError> {
    Ok(Passphrase::list(&read(host, PASSPHRASES_PATH).await?))
}

async fn read(host: &dyn Host, path: &str) -> Result<String, HostError> {
    Ok(String::from_utf8_lossy(&host.read(path.into()).await?.unwrap_or_default()).into_owned())
}

/// Returns the number and the path of the first repository in the settings at `config`.
pub(crate) async fn first_path(
    host: &dyn Host,
    config: &str,
) -> Result<Option<(usize, String)>, HostError> {
    let config = read(host, config).await?;
    let path = config.lines().filter_map(repository_setting).find(|it| it.1 == "path");
    Ok(path.map(|(number, _, path)| (number, path.to_owned())))
}

/// Returns a repository's path without the directory of a generation.
fn root(path: &str) -> &str {
    let parent = if path.starts_with(REPOSITORY_DIRECTORY) { REPOSITORY_DIRECTORY } else { "" };
    let end = path.match_indices('/').map(|(at, _)| at).find(|at| *at > parent.len());
    &path[..end.unwrap_or(path.len())]
}

/// Returns settings that have each repository, or only one, once for each passphrase.
fn derive(config: &str, only: Option<usize>, passphrases: &[Passphrase]) -> (String, Vec<Part>) {
    let settings = || config.lines().filter_map(repository_setting);
    let numbers = settings().filter(|(_, name, _)| *name == "path").map(|(number, ..)| number);
    let (mut added, mut parts) = (Vec::new(), Vec::new());

    for repository in numbers.filter(|number| only.is_none_or(|only| only == *number)) {
        for (index, passphrase) in passphrases.iter().enumerate() {
            let key = if index == 0 { repository } else { EARLIER_KEYS + parts.len() };
            parts.push(Part { key, repository, generation: passphrase.generation });
            for (_, name, value) in settings().filter(|(number, ..)| *number == repository) {
                added.push(match name {
                    "path" => format!("repo{key}-path={}{}", root(value), passphrase.directory()),
                    "cipher-pass" => format!("repo{key}-{name}={}", passphrase.value),
                    _ => format!("repo{key}-{name}={value}"),
                });
            }
        }
    }

    let others: Vec<&str> = config.lines().filter(|it| repository_setting(it).is_none()).collect();
    let global = format!("[global]\n{}", added.join("\n"));
    (others.join("\n").replacen("[global]", &global, 1) + "\n", parts)
}

impl Generations {
    /// Prepares to read the repositories of the settings at `config`, or `only` one of them.
    pub(crate) async fn of(
        host: &dyn Host,
        config: &str,
        only: Option<usize>,
    ) -> Result<Self, ComponentError> {
        let passphrases = passphrases(host).await?;
        if passphrases.len() < 2 {
            return Ok(Self { option: format!("--config={config}"), parts: Vec::new(), only });
        }
        Self::with(host, config, only, &passphrases).await
    }

    /// Like [`Generations::of`], for some generations.
    pub(crate) async fn with(
        host: &dyn Host,
        config: &str,
        only: Option<usize>,
        passphrases: &[Passphrase],
    ) -> Result<Self, ComponentError> {
        let (text, parts) = derive(&read(host, config).await?, only, passphrases);
        let (Some(first), Some(last)) = (parts.first(), parts.last()) else {
            return Err(failure(format!("{config} lacks the repository: run `ennead up`")));
        };

        // A running restore keeps reading its file, so other contents get another name.
        let path = format!(
            "/run/ennead-{}-{}.{}-{}.{}.conf",
            Utf8Path::new(config).file_stem().unwrap_or_default(),
            first.repository,
            first.generation,
            last.repository,
            last.generation
        );
        let option = format!("--config={path}");
        let (owner, group) = ("root".to_owned(), USER.to_owned());
        let file = FileWrite { path: path.into(), content: text.into(), owner, group, mode: 0o640 };
        host.write(&file).await?;
        Ok(Self { option, parts, only: None })
    }

    pub(crate) fn are_several(&self) -> bool {
        self.parts.len() > 1
    }

    /// Returns what a repository's number in pgBackRest's answers stands for.
    pub(crate) fn part(&self, key: usize) -> Part {
        let found = self.parts.iter().find(|part| part.key == key);
        found.copied().unwrap_or(Part { key, repository: key, generation: 0 })
    }

    /// Returns the options that select one generation of one repository.
    pub(crate) fn select(&self, key: usize) -> Vec<String> {
        vec![self.option.clone(), format!("--repo={key}")]
    }

    pub(crate) async fn info(
        &self,
        host: &dyn Host,
        stanza: &str,
    ) -> Result<Vec<Stanza>, ComponentError> {
        let mut options = vec![format!("--stanza={stanza}"), self.option.clone()];
        options.extend(self.only.map(|number| format!("--repo={number}")));
        info(host, options).await
    }

    /// Returns the options for the current generation of a repository, and for each earlier one
    /// that it has.
    pub(crate) async fn each(
        &self,
        host: &dyn Host,
        stanza: &str,
    ) -> Result<Vec<Vec<String>>, ComponentError> {
        let Some(current) = self.parts.first() else { return Ok(vec![vec![self.option.clone()]]) };
        let stanzas = self.info(host, stanza).await?;
        let earlier = self.present(&stanzas).into_iter().filter(|part| part.is_earlier());
        Ok([*current].into_iter().chain(earlier).map(|part| self.select(part.key)).collect())
    }

    /// Returns the generations that have any files, readable or not.
    fn present(&self, stanzas: &[Stanza]) -> Vec<Part> {
        let is_present = |part: &Part| stanzas.iter().any(|it| it.is_present_in(part.key));
        self.parts.iter().copied().filter(is_present).collect()
    }

    /// Returns the oldest generation that a restore within the retention may need: the newest one
    /// with a backup from before that period.
    fn oldest_needed(&self, stanzas: &[Stanza], days: u32) -> u32 {
        let begin = clock::now() - SignedDuration::from_hours(24 * i64::from(days));
        let backups = stanzas.iter().flat_map(|stanza| &stanza.backup);
        let old = backups.filter(|backup| backup.finished() < begin.as_second());
        old.map(|backup| self.part(backup.key()).generation).max().unwrap_or(0)
    }
}

/// Returns the oldest generation whose passphrase a repository of the node still needs, to restore
/// within `days`, or to remove backups. 0 if it cannot tell.
///
/// # Errors
/// The node does not answer.
pub async fn oldest_in_use(
    host: &dyn Host,
    stanza: &str,
    store: Store,
    days: u32,
) -> Result<u32, ComponentError> {
    let all = Generations::of(host, store.config(), None).await?;
    let stanzas = all.info(host, stanza).await?;
    let present = all.present(&stanzas).into_iter().map(|part| part.generation);
    Ok(present.fold(all.oldest_needed(&stanzas, days), u32::min))
}

/// Removes the backups of earlier generations that the retention no longer requires. pgBackRest
/// does that only where it has just made a backup.
pub(crate) async fn expire(
    host: &dyn Host,
    stanza: &str,
    store: Store,
) -> Result<(), ComponentError> {
    let all = Generations::of(host, store.config(), None).await?;
    if !all.are_several() {
        return Ok(());
    }
    let config = read(host, store.config()).await?;
    let days = config.lines().filter_map(repository_setting).find(|it| it.1 == "retention-full");
    let Some(days) = days.and_then(|(.., days)| days.parse().ok()) else { return Ok(()) };

    let stanzas = all.info(host, stanza).await?;
    let needed = all.oldest_needed(&stanzas, days);
    let mut earlier = all.present(&stanzas);
    earlier.retain(|part| part.is_earlier());
    for part in earlier {
        let command = || pgbackrest(stanza).args(all.select(part.key)).deadline(LONG);
        if part.generation >= needed {
            stall::run_ok(host, &command().arg("expire")).await?;
            continue;
        }
        // Not the whole directory: that of the first generation contains the others. It counts as
        // present until the last of these is gone.
        for directory in ["archive", "backup"] {
            stall::run_ok(host, &command().args(["repo-rm", "--recurse", directory])).await?;
        }
    }
    Ok(())
}

/// Fails if a repository has a generation that the node's passphrases do not know. A restore would
/// miss everything since that change.
pub(crate) async fn refuse_later(
    host: &dyn Host,
    stanza: &str,
    store: Store,
) -> Result<(), ComponentError> {
    let (path, known) = (first_path(host, store.config()).await?, passphrases(host).await?);
    let (Some((number, path)), Some(current)) = (path, known.first()) else { return Ok(()) };

    let root = root(&path);
    let options = [store.option(), format!("--repo{number}-path={root}")];
    let list = short(host, stanza, &options).await?.arg("repo-ls");
    let names = host.run_ok(&list).await?.stdout_text();
    let generation = |name: &str| name.strip_prefix(DIRECTORY_PREFIX)?.parse::<u32>().ok();
    match names.lines().filter_map(generation).max() {
        Some(newest) if newest > current.generation => Err(failure(format!(
            "{root}/{DIRECTORY_PREFIX}{newest} has backups with a later `backup-passphrase` than \
             these secrets: use the newest secrets file. If that is lost, move the directory away, \
             and only earlier backups remain"
        ))),
        _ => Ok(()),
    }
}

#[cfg(test)]
#[path = "generations_tests.rs"]
mod tests;

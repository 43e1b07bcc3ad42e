//! The backup repositories, and what they hold.

use std::time::Duration;

use ennead_backup::repository::contents::{self, Backup, Contents};
use ennead_backup::repository::protected_snapshots::kept_states;
use ennead_backup::repository::{on_demand, run_backup};
use ennead_backup::restore::restore_test::{Proof, last_proof};
use ennead_backup::wal::archive::Gap;
use ennead_components::ComponentError;
use ennead_components::backup::{self, Repository, Store};
use ennead_executor::nodes::NodePool;
use ennead_host::HostError;
use ennead_host::ssh::SshHost;
use ennead_model::NodeName;
use ennead_spec::Spec;
use ennead_terminal::error::{CommandError, chain};
use ennead_terminal::exit_code::Exit;
use futures::future::join_all;
use jiff::Timestamp;
use serde::Serialize;

use crate::progress::{say_with_time, tell_while};
use crate::session::Session;

/// Timeout for a node to answer.
const ANSWER_MAX: Duration = Duration::from_secs(30);

/// Returns the nodes that run restore tests and copies. Fails if there is none.
pub fn copy_nodes(spec: &Spec) -> Result<Vec<NodeName>, CommandError> {
    repositories(spec)?;
    let nodes = backup::copy_nodes(&spec.fleet, &spec.options.backup);
    if nodes.is_empty() {
        let message = "backups are only in a bucket, and every database node runs pods";
        return Err(CommandError::usage(message).hint(
            "add backup to a node without postgres; `ennead backup verify` and a restore of all \
             databases work without one",
        ));
    }
    Ok(nodes.into_iter().map(|node| node.name.clone()).collect())
}

/// Returns all repositories: on nodes, and in the bucket.
pub fn repositories(spec: &Spec) -> Result<Vec<Repository<'_>>, CommandError> {
    let all = backup::repositories(&spec.fleet, &spec.options.backup);
    if all.is_empty() {
        return Err(CommandError::usage("the platform has no backups")
            .hint("set `add = [\"backup\"]` for a node without postgres, or `bucket` in [components.backup]; then `ennead up`"));
    }
    Ok(all)
}

/// Connects to a node. The error is the text of the whole chain of causes.
pub async fn host(pool: &NodePool, node: &NodeName) -> Result<SshHost, String> {
    pool.host(node).await.map_err(|error| chain(&error))
}

/// Connects to the first node that answers of those that make a repository's backups.
pub async fn maker<'a>(
    pool: &NodePool,
    repository: &Repository<'a>,
) -> Result<(&'a NodeName, SshHost), String> {
    let mut silent = Vec::new();
    for node in &repository.makers {
        match host(pool, &node.name).await {
            Ok(host) => return Ok((&node.name, host)),
            Err(why) => silent.push(why),
        }
    }
    Err(silent.join("; "))
}

/// Backs up to one repository after another, because only one backup can run at a time.
pub async fn back_up(
    session: &Session,
    repositories: &[Repository<'_>],
    full: bool,
) -> Result<Exit, CommandError> {
    let mut failed = Vec::new();
    for repository in repositories {
        say_with_time(&format!("backing up to {}", repository.name));
        failed.extend(back_up_to(session, repository, full).await.err());
    }

    if failed.is_empty() {
        say_with_time("done; `ennead backup list` shows it");
        return Ok(Exit::Done);
    }
    Err(CommandError::failed(failed.join("; ")).hint(format!(
        "{} of {} repositories have a new backup",
        repositories.len() - failed.len(),
        repositories.len()
    )))
}

async fn back_up_to(session: &Session, to: &Repository<'_>, full: bool) -> Result<(), String> {
    if to.store == Store::S3 {
        return back_up_to_bucket(session, to.clone(), full).await;
    }

    let (_, host) = maker(session.pool(), to).await?;
    let silent = run_backup::leave_out_silent(&host, to.store).await;
    let silent = silent.map_err(|error| chain(&error))?;
    if !silent.is_empty() {
        say_with_time(&format!("continuing without {}: no answer", silent.join(", ")));
    }
    let made = on_demand::back_up(&host, &session.spec().platform, full, say_with_time);
    tell_while("making the backup", made).await.map_err(|error| chain(&error))
}

/// Goes on with the next node if the one that makes the backup is lost.
async fn back_up_to_bucket(
    session: &Session,
    mut bucket: Repository<'_>,
    full: bool,
) -> Result<(), String> {
    loop {
        let (node, host) = maker(session.pool(), &bucket).await?;
        bucket.makers.retain(|it| it.name != *node);
        // The node's own ennead binary makes this backup, so update that first if it is older.
        session.pool().reach(node, ANSWER_MAX).await.map_err(|error| chain(&error))?;

        let made = on_demand::back_up_to_bucket(&host, &session.spec().platform, full);
        let made = tell_while("making the backup", made).await;
        let is_lost = matches!(made, Err(ComponentError::Host(HostError::Unreachable { .. })));
        if !is_lost || bucket.makers.is_empty() {
            return made.map_err(|error| chain(&error));
        }
        say_with_time(&format!("{node} no longer answers; another node takes over the backup"));
    }
}

/// A repository in the output of `--json`.
#[derive(Debug, Serialize)]
pub struct Listed<'a> {
    pub repository: &'a str,
    /// Whether a node tests it each week.
    #[serde(skip)]
    pub is_tested: bool,
    /// Why it could not be read.
    pub error: Option<String>,
    /// The database can be restored to any time from this one until `restorable_until`, except for
    /// the gaps.
    pub restorable_from: Option<Timestamp>,
    pub restorable_until: Option<Timestamp>,
    /// Periods to which the database cannot be restored, because WAL is missing.
    pub gaps: Vec<Gap>,
    pub backups: Vec<Backup>,
    /// The time of the oldest protected state, which no other node can change.
    pub kept_since: Option<Timestamp>,
    /// The report of the last `prove`.
    pub last_proof: Option<Proof>,
}

/// Reads the state of every repository.
pub async fn look<'a>(session: &Session, repositories: &[Repository<'a>]) -> Vec<Listed<'a>> {
    let stanza = &session.spec().platform;
    let all = join_all(repositories.iter().map(|it @ Repository { store, .. }| async move {
        let (_, host) = maker(session.pool(), it).await?;
        let contents = contents::contents(&host, stanza, *store).await;
        let contents = contents.map_err(|error| chain(&error))?;
        if *store == Store::S3 {
            return Ok((contents, None, None));
        }

        let proof = last_proof(&host).await.map_err(|error| chain(&error))?;
        let kept = kept_states(&host).await.map_err(|error| chain(&error))?;
        Ok((contents, kept.first().copied(), proof))
    }));

    let all = repositories.iter().zip(all.await).map(|(it, contents)| listed(it, contents));
    let mut all: Vec<Listed<'a>> = all.collect();
    if let [only] = all.as_mut_slice()
        && !only.is_tested
        && let Some(node) = copy_nodes(session.spec()).unwrap_or_default().first()
    {
        add_bucket_proof(session, node, only).await;
    }
    all
}

/// Adds the report of the database node that tests the bucket, if that node answers.
async fn add_bucket_proof(session: &Session, node: &NodeName, bucket: &mut Listed<'_>) {
    let Ok(host) = host(session.pool(), node).await else { return };
    if let Ok(proof) = last_proof(&host).await {
        (bucket.is_tested, bucket.last_proof) = (true, proof);
    }
}

fn listed<'a>(
    &Repository { name: repository, store, .. }: &Repository<'a>,
    answer: Result<(Contents, Option<Timestamp>, Option<Proof>), String>,
) -> Listed<'a> {
    let error = answer.as_ref().err().cloned();
    let (Contents { backups, changes_until, gaps }, kept_since, last_proof) =
        answer.unwrap_or_default();
    Listed {
        repository,
        is_tested: store == Store::Disk,
        error,
        restorable_from: backups.first().map(|backup| backup.finished),
        restorable_until: changes_until.filter(|_| !backups.is_empty()),
        gaps,
        backups,
        kept_since,
        last_proof,
    }
}

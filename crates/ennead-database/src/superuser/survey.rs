//! Checks every database for things that will lose data or stop writes.
//!
//! A database's owner chooses its names, its locks and the number of its objects. So each database
//! has its own time limit, its own error and a short answer.

use std::time::Duration;

use ennead_host::clock::timeout;
use futures::{StreamExt as _, stream};
use serde::{Deserialize, Serialize};

use super::Instance;
use crate::{Connection, Error, Text, sql};

const DATABASES: &str = "SELECT datname FROM pg_database
    WHERE datallowconn AND datconnlimit <> -2 AND datname NOT IN ('template1', 'ennead-platform') ORDER BY 1";
/// How many databases are open at the same time.
const AT_ONCE: usize = 4;
/// How many objects of one kind an answer names for each database.
const NAMED_MAX: usize = 5;
/// Time limits for each database, in seconds. The first is short, because a person is waiting.
const UNLOGGED_LIMIT_S: u32 = 3;
const RISKS_LIMIT_S: u32 = 60;

/// What was found in one database, or why it could not be read.
#[derive(Debug, Serialize, Deserialize)]
pub struct Surveyed<T> {
    pub database: Text,
    pub found: Result<T, Text>,
}

/// The unlogged tables of a database.
#[derive(Debug, Serialize, Deserialize)]
pub struct Unlogged {
    pub count: usize,
    /// The first few.
    pub names: Vec<Text>,
}

/// The problems that build up slowly in a database.
#[derive(Debug, Serialize, Deserialize)]
pub struct Risks {
    /// Some collations in use whose library has changed. The database's own is `default`.
    pub changed_collations: Vec<Text>,
    /// The sequences that are closest to running out, each with the fraction that is used.
    pub sequences: Vec<(Text, f64)>,
}

pub(super) async fn unlogged(instance: &Instance<'_>) -> Result<Vec<Surveyed<Unlogged>>, Error> {
    in_each_database(instance, UNLOGGED_LIMIT_S, |session| async move {
        let (count, names): (usize, Vec<String>) =
            session.value(include_str!("unlogged.sql"), &[&NAMED_MAX.to_string()]).await?;
        Ok(Unlogged { count, names: names.iter().map(Text::lossy).collect() })
    })
    .await
}

pub(super) async fn risks(instance: &Instance<'_>) -> Result<Vec<Surveyed<Risks>>, Error> {
    in_each_database(instance, RISKS_LIMIT_S, |session| async move {
        let changed: Vec<String> =
            session.column(include_str!("collations.sql"), &[&NAMED_MAX.to_string()]).await?;
        let changed_collations = changed.iter().map(Text::lossy).collect();
        Ok(Risks { changed_collations, sequences: fullest_sequences(&session).await? })
    })
    .await
}

/// Reads in batches: each sequence takes a place in the lock table, which all databases share.
async fn fullest_sequences(session: &Connection) -> Result<Vec<(Text, f64)>, Error> {
    #[derive(Deserialize)]
    struct Sequence {
        id: u32,
        name: String,
        used: Option<f64>,
    }

    let (mut fullest, mut after) = (Vec::<(Text, f64)>::new(), 0);
    loop {
        let batch: Vec<Sequence> =
            session.rows(include_str!("sequences.sql"), &[&after.to_string()]).await?;
        let Some(last) = batch.iter().map(|it| it.id).max() else { return Ok(fullest) };
        after = last;

        fullest.extend(batch.iter().filter_map(|it| Some((Text::lossy(&it.name), it.used?))));
        fullest.sort_by(|a, b| b.1.total_cmp(&a.1));
        fullest.truncate(NAMED_MAX);
    }
}

async fn in_each_database<T, F: Future<Output = Result<T, Error>>>(
    instance: &Instance<'_>,
    limit_s: u32,
    read: impl Fn(Connection) -> F,
) -> Result<Vec<Surveyed<T>>, Error> {
    let read = &read;
    let survey = |database: String| async move {
        let work = async {
            let session = instance.connect(&database).await?;
            // Otherwise, PostgreSQL would keep working after the timeout below.
            session.run(sql!("SET statement_timeout = {}", limit_s * 1000)).await?;
            read(session).await
        };

        let found = timeout(Duration::from_secs(limit_s.into()), work).await;
        let found = found.unwrap_or_else(|| Err(Error::new(format!("no answer in {limit_s} s"))));
        Surveyed { database: Text::lossy(&database), found: found.map_err(|error| error.message) }
    };

    let databases: Vec<String> = instance.postgres.column(DATABASES, &[]).await?;
    Ok(stream::iter(databases).map(survey).buffered(AT_ONCE).collect().await)
}

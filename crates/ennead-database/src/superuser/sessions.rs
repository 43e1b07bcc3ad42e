//! Ends sessions, and makes sure that they are gone.

use serde_json::json;

use crate::{Connection, Error};

/// Whose sessions end.
#[derive(Clone, Copy)]
pub(super) enum Sessions<'a> {
    OfRole(&'a str),
    /// All but the superuser's and PostgreSQL's own.
    OfOthersIn(&'a str),
}

impl Sessions<'_> {
    /// Fails if one is still there after 5 s. Some of PostgreSQL's functions cannot be interrupted,
    /// and a session that is in one can still commit.
    pub(super) async fn end(self, session: &Connection) -> Result<(), Error> {
        let (find, name) = match self {
            Self::OfRole(role) => ("SELECT pid FROM pg_stat_activity WHERE usename = $1", role),
            Self::OfOthersIn(database) => (
                "SELECT pid FROM pg_stat_activity WHERE datname = $1 AND usename <> 'postgres'",
                database,
            ),
        };
        let pids = json!(session.column::<u32>(find, &[name]).await?).to_string();

        let end = "SELECT pg_terminate_backend(pid::int, 5000) FROM json_array_elements_text($1::json) pid";
        session.execute(end, &[&pids]).await?;

        let left = "SELECT pid FROM pg_stat_activity WHERE $1::jsonb @> to_jsonb(pid)";
        match session.optional::<u32>(left, &[&pids]).await? {
            None => Ok(()),
            Some(pid) => Err(Error::new(format!(
                "a session of {name} could not be ended: find the process {pid} in \
                 pg_stat_activity, and try again when it is gone"
            ))),
        }
    }
}

//! Finds unlogged tables, whose rows are in neither replicas nor backups.

use std::time::Duration;

use ennead_database::Text;
use ennead_database::superuser::{Request, Surveyed, Unlogged};
use ennead_host::clock::timeout;
use ennead_model::NodeName;

use super::database::ask;
use crate::session::Session;

const ANSWER_MAX: Duration = Duration::from_secs(15);

/// Returns a sentence for each database that has such tables, or could not be asked.
pub async fn warnings(session: &Session, primary: &NodeName) -> Vec<String> {
    let request = Request::unlogged_tables();
    let survey = ask(session, primary, &request);
    let why = match timeout(ANSWER_MAX, survey).await {
        Some(Ok(databases)) => return databases.iter().filter_map(warning).collect(),
        Some(Err(error)) => error.message,
        None => format!("{primary} did not answer in time"),
    };
    vec![format!("it is not known which tables are unlogged: {why}")]
}

fn warning(Surveyed { database, found }: &Surveyed<Unlogged>) -> Option<String> {
    match found {
        Ok(Unlogged { count: 0, .. }) => None,
        Ok(Unlogged { count, names }) => {
            let more = count.saturating_sub(names.len());
            let more = if more > 0 { format!(" and {more} more") } else { String::new() };
            let names = names.iter().map(Text::as_str).collect::<Vec<_>>().join(", ");
            Some(format!(
                "{database} has unlogged tables, which every switchover empties and no backup \
                 has: {names}{more}; `ALTER TABLE ... SET LOGGED` keeps their rows"
            ))
        }
        Err(why) => Some(format!("could not check whether {database} has unlogged tables: {why}")),
    }
}

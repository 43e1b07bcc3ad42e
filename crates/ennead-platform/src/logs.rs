//! Searches the log stores.

use std::collections::BTreeSet;
use std::time::Duration;

use ennead_components::logs::{Line, Search};
use ennead_model::NodeName;
use ennead_terminal::error::{CommandError, chain};
use ennead_terminal::ui::{self, Tone};
use futures::StreamExt as _;
use futures::stream::FuturesUnordered;

use crate::session::Session;

/// Timeout for the other stores once one has answered. It is short, because each store has all
/// lines.
const PATIENCE: Duration = Duration::from_secs(5);

/// Timeout for a store. It is longer than the store's own timeout, so that the store can report an
/// error.
const ANSWER_MAX: Duration = Duration::from_secs(28);

/// The start of a store's error for an invalid query.
const WRONG_QUERY: &str = "cannot parse";

/// Part of a store's error if the requested lines do not fit into its memory.
const TOO_MANY: &str = "requires more than";

/// Returns the newest lines of all stores, and warns about those that did not answer.
pub async fn newest(
    session: &Session,
    stores: &[&NodeName],
    search: &Search,
    count: u32,
) -> Result<BTreeSet<Line>, CommandError> {
    let ask = |store| async move { (store, query(session, store, search, count).await) };
    let mut answers: FuturesUnordered<_> = stores.iter().copied().map(ask).collect();

    let mut silent: BTreeSet<&NodeName> = stores.iter().copied().collect();
    let (mut newest, mut failed) = (BTreeSet::new(), Vec::new());
    loop {
        let limit = if silent.len() + failed.len() < stores.len() { PATIENCE } else { ANSWER_MAX };
        let Ok(Some((store, answer))) = tokio::time::timeout(limit, answers.next()).await else {
            break;
        };
        silent.remove(store);
        match answer {
            Ok(lines) => newest.extend(lines),
            Err(why) => failed.push((store, why)),
        }
    }

    failed.extend(silent.into_iter().map(|store| (store, "no answer in time".to_owned())));
    if failed.len() == stores.len() {
        return Err(none_answered(&failed));
    }
    for (store, why) in failed {
        warn(&format!("the logs on {store} are left out: {why}"));
    }

    while newest.len() > count as usize {
        newest.pop_first();
    }
    Ok(newest)
}

fn none_answered(failed: &[(&NodeName, String)]) -> CommandError {
    let whys: Vec<String> = failed.iter().map(|(store, why)| format!("{store}: {why}")).collect();
    if let Some((_, why)) = failed.iter().find(|(_, why)| why.starts_with(WRONG_QUERY)) {
        return CommandError::usage(why.as_str())
            .hint("FIELD:VALUE is a LogsQL filter; put a space in front to search for it as text");
    }
    if failed.iter().any(|(_, why)| why.contains(TOO_MANY)) {
        return CommandError::usage("the log stores do not have enough memory for that many lines")
            .hint("print fewer with `-n`, or those of one node with `--node`");
    }

    let message = format!("no log store answered: {}", whys.join("; "));
    CommandError::failed(message)
        .hint("see `ennead status`")
        .hint("`ennead kubectl logs -l app=NAME` prints an application's newest lines without them")
}

/// Requests the newest lines from one store.
pub async fn query(
    session: &Session,
    store: &NodeName,
    search: &Search,
    count: u32,
) -> Result<Vec<Line>, String> {
    let command = search.newest(count).deadline(ANSWER_MAX);
    let output = session.pool().run(store, &command).await.map_err(|error| {
        let why = chain(&error);
        why.strip_prefix(&format!("{store}: ")).unwrap_or(&why).to_owned()
    })?;

    let text = output.stdout_text();
    if !output.success() {
        // The store's own error message, if there is one.
        let message = if text.trim().is_empty() { output.stderr_tail() } else { text };
        return Err(message.trim().replace('\n', "; "));
    }

    let line = |line: &str| serde_json::from_str(line).map_err(|error| chain(&error));
    text.lines().map(line).collect()
}

/// Prints a warning to standard error.
pub fn warn(text: &str) {
    ui::say(format!("{}: {text}", ui::paint("warning", Tone::Warn)));
}

//! Restores the rows of one table in one transaction, and leaves everything else as it is.

use ennead_database::superuser::Request;
use ennead_database::{Identifier, Text};

use super::client::{Client, Ended};
use super::{acting, ask};
use crate::partial::sandbox::load::{Loaded, Problem, Step, Task};
use crate::partial::{ALL_OR_NOTHING, Cause, Done, End, Failure};
use crate::restore::copy::Table;

const PRIVILEGE: &str =
    "if the owner lacks a privilege, and you trust the table's functions, add --superuser";

/// `owner` is the table's owner in the copy.
pub(super) async fn restore(
    client: &Client<'_>,
    database: &Identifier,
    table: &Table,
    owner: Identifier,
    may_replace: bool,
) -> End {
    // This fails if the database cannot be opened.
    ask(&table.owner_in(database)).await.map_err(|failure| {
        failure.hint(format!(
            "if the whole database is gone: ennead restore --database {database} --to TIME"
        ))
    })?;
    let stand_in = ask(&Request::stand_in(database.clone(), Some(owner))).await?;
    let role = acting(stand_in, client.order.wanted.is_superuser)?;
    // The table may be the one in which a migration tool keeps its version.
    ask(&Request::forget_migrations(Some(database.clone()))).await?;

    client.log.begin(format!("copying {table} into {database} on {}", client.node()));
    let (room, Table { schema, name }) = (client.room().await, table.clone());
    let task = Task::Table { schema, name, may_replace, bytes_max: room.bytes() };
    let Ended { result, step } = client.run(database, role.as_ref(), task).await?;

    let failure = match result {
        Ok(Ok(loaded)) => return Ok(done(database, table, loaded)),
        Ok(Err(Problem::NoRoom(bytes))) => return Err(room.refuse(table, bytes)),
        Ok(Err(Problem::Unconfirmed)) => {
            let message = format!("not confirmed; nothing was changed: {table} exists by now");
            return Err(Failure::new(Cause::Usage, message).hint("run the command again"));
        }
        Ok(Err(Problem::Forbidden(why))) => Failure::new(Cause::Other, why).hint(PRIVILEGE),
        Ok(Err(Problem::Failed(why))) => Failure::new(Cause::Other, why),
        Ok(Err(Problem::Differs(_))) => Failure::new(Cause::Other, "it differs from the copy"),
        Err(failure) => failure,
    };

    let why = &failure.message;
    Err(if step == Some(Step::Commit) {
        let message = Text::lossy(format!("the commit of {table} was not confirmed: {why}"));
        Failure { cause: Cause::Other, message, ..failure }.hint(ALL_OR_NOTHING)
    } else {
        let message = format!("{table} is not restored, and nothing was changed: {why}");
        Failure { message: Text::lossy(message), ..failure }
    })
}

fn done(database: &Identifier, table: &Table, Loaded { count, kept, gaps }: Loaded) -> Done {
    let mut notes =
        vec![format!("{table} is back in {database}: {count} rows, the same as in the copy")];
    notes.extend(kept.map(|kept| {
        format!("Its previous rows are in {kept}. Drop that table when you no longer need them.")
    }));
    if !gaps.is_empty() {
        notes.push(format!("`ennead psql --copy --database {database}` shows how everything was."));
    }
    Done { notes: notes.iter().map(Text::lossy).collect(), gaps, ..Done::default() }
}

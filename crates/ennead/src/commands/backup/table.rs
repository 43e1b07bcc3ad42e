//! `ennead restore --table`: restores the rows of one table, and leaves everything else as it is.

use ennead_components::backup::copy::Table;
use ennead_components::postgres;
use ennead_database::Identifier;
use ennead_database::superuser::Request;
use ennead_host::clock;
use ennead_model::{DatabaseName, NodeName};
use ennead_platform::copy::copy_of;
use ennead_platform::database::{ask, ask_copy, identifier, primary};
use ennead_platform::progress::{say_with_time, tell_while};
use ennead_platform::relay;
use ennead_platform::session::Session;
use ennead_platform::space::Disks;
use ennead_terminal::confirm::require_name;
use ennead_transfer::restore::table::{self, Restored};

use super::confirm::{loader, report_gaps};
use crate::cli::backup::RestoreArgs;
use crate::error::CommandError;
use crate::exit_code::Exit;
use crate::ui;

const PRIVILEGE: &str =
    "if the owner lacks a privilege, and you trust the table's functions, add --superuser";

/// The argument of `--table`: `SCHEMA.TABLE`, or `DATABASE.SCHEMA.TABLE`.
pub(super) struct TableArgument {
    pub(super) database: Option<Identifier>,
    table: Table,
}

impl TableArgument {
    pub(super) fn parse(text: &str) -> Result<Self, CommandError> {
        let parts: Result<Vec<Identifier>, _> = text.split('.').map(Identifier::new).collect();
        let (database, schema, name) = match parts.as_deref() {
            _ if text.contains(['"', '\'']) => return Err(invalid_table(text)),
            Ok([schema, name]) => (None, schema, name),
            Ok([database, schema, name]) => (Some(database.clone()), schema, name),
            _ => return Err(invalid_table(text)),
        };
        Ok(Self { database, table: Table { schema: schema.clone(), name: name.clone() } })
    }

    /// Returns the database of the copy that has the table, and the table's owner.
    async fn find(
        &self,
        session: &Session,
        node: &NodeName,
    ) -> Result<(Identifier, Identifier), CommandError> {
        let (copy, table) = (copy_of(session), &self.table);
        let mut candidates = Vec::new();
        for database in session.run_on(node, copy.databases()).await?.lines() {
            let database = identifier(database)?;
            if self.database.as_ref().is_none_or(|wanted| *wanted == database) {
                let owner = ask_copy(session, node, &copy, &table.owner_in(&database)).await?;
                candidates.extend(owner.map(|owner| (database, owner)));
            }
        }

        match candidates.as_slice() {
            [only] => Ok(only.clone()),
            [] => Err(CommandError::usage(format!("the copy has no table {table}"))
                .hint("choose a time when the table existed, with --to")),
            [(first, _), ..] => {
                let all: Vec<&str> =
                    candidates.iter().map(|(database, _)| database.as_str()).collect();
                let message = format!("several databases have a table {table}: {}", all.join(", "));
                Err(CommandError::usage(message)
                    .hint(format!("choose one, for example --table {first}.{table}")))
            }
        }
    }
}

fn invalid_table(text: &str) -> CommandError {
    CommandError::usage(format!("{text:?} is not a SCHEMA.TABLE"))
        .hint("write it as public.orders, or with its database: shop.public.orders")
}

/// Restores a table from the copy on a node.
pub(super) async fn restore(
    session: &Session,
    node: &NodeName,
    wanted: &TableArgument,
    args: &RestoreArgs,
) -> Result<Exit, CommandError> {
    let (copy, name) = (copy_of(session), &wanted.table);
    let (database, _) = wanted.find(session, node).await?;
    if let Ok(database) = DatabaseName::new(database.as_str()) {
        ask_copy(session, node, &copy, &Request::close_tunnel(database, None)).await?;
    }
    // Only now, because the table may have belonged to the role of a tunnel.
    let (database, owner) = wanted.find(session, node).await?;

    let primary = primary(session).await?;
    let stand_in = Request::stand_in(database.clone(), Some(owner));
    let role = loader(ask(session, &primary, &stand_in).await?, args.superuser)?;
    let reader = loader(ask_copy(session, node, &copy, &stand_in).await?, args.superuser)?;
    let source = relay::open_copy(session, node, reader.as_ref(), &database).await?;
    let target = relay::open(session, &primary, postgres::relay(role.as_ref()), &database)
        .await
        .map_err(|error| {
            error.hint(format!(
                "if the whole database is gone: ennead restore --database {database} --to TIME"
            ))
        })?;

    let unchanged = |error| {
        CommandError::failed(format!("{name} is not restored, and nothing was changed: {error}"))
    };
    let sides = (&source.connection, &target.connection);
    let table = table::Table::find(sides, &name.schema, &name.name).await.map_err(unchanged)?;
    let disks = Disks::of_database(session);
    disks.require_room(&name.to_string(), table.bytes().await.map_err(unchanged)?).await?;

    let mut definition = String::new();
    if table.exists() {
        ui::say(format!(
            "This replaces all rows of {name} in {database}, and saves the current rows in \
             another table."
        ));
        require_name(&name.to_string(), args.confirm.as_deref())?;
    } else {
        let dumped = session.run_on(node, copy.definition(&database, name, reader.as_ref())).await;
        definition = dumped.map_err(|error| error.hint(PRIVILEGE))?;
    }

    let copying = format!("copying {name} into {database} on {primary}");
    say_with_time(&copying);
    let keep_as =
        identifier(&format!("{:.12}_{}", name.name, clock::now().strftime("%Y%m%d_%H%M%S")))?;
    let restore = Box::pin(table.restore(&definition, &keep_as));
    let restored = disks.watch(tell_while(&copying, restore)).await?;
    let Restored { rows, kept, gaps } = restored.map_err(|error| {
        let lacks_privilege = error.lacks_privilege();
        lacks_privilege.then_some(PRIVILEGE).into_iter().fold(unchanged(error), CommandError::hint)
    })?;

    say_with_time(&format!("{name} is back in {database}: {rows} rows, the same as in the copy"));
    if let Some(kept) = kept {
        ui::say(format!(
            "Its previous rows are in {kept}. Drop that table when you no longer need them."
        ));
    }
    if !gaps.is_empty() {
        ui::say(format!("`ennead psql --copy --database {database}` shows how everything was."));
    }
    Ok(report_gaps(&gaps))
}

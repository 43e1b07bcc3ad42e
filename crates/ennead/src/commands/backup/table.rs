//! `ennead restore --table`: reads the table's name, and asks before its rows are replaced.

use ennead_backup::partial::order::Object;
use ennead_backup::restore::copy::Table;
use ennead_backup::restore::restore_test::DATABASES;
use ennead_database::Identifier;
use ennead_model::NodeName;
use ennead_platform::database::{ask, identifier, query};
use ennead_platform::session::Session;
use ennead_terminal::confirm::require_name;

use crate::error::CommandError;
use crate::ui;

/// The argument of `--table`: `SCHEMA.TABLE`, or `DATABASE.SCHEMA.TABLE`.
pub(super) struct TableArgument {
    database: Option<Identifier>,
    table: Table,
}

impl TableArgument {
    pub(super) fn database(&self) -> Option<&str> {
        self.database.as_ref().map(Identifier::as_str)
    }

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

    /// Returns what the operator has agreed to. This asks before the copy is made, because nobody
    /// may be there to answer afterwards.
    pub(super) async fn confirmed(
        &self,
        session: &Session,
        primary: &NodeName,
        confirm: Option<&str>,
    ) -> Result<Object, CommandError> {
        let Self { database: named, table } = self;
        let databases = query(session, primary, DATABASES).await?;
        let is_candidate = |name: &&str| named.as_ref().is_none_or(|it| it.as_str() == *name);
        let candidates: Vec<&str> = databases.lines().filter(is_candidate).collect();
        if let (Some(database), []) = (named, candidates.as_slice()) {
            return Err(CommandError::usage(format!("there is no database {database}"))
                .hint(format!("if it is gone: ennead restore --database {database} --to TIME")));
        }

        let mut replaces_in = Vec::new();
        for database in candidates {
            let database = identifier(database)?;
            if ask(session, primary, &table.owner_in(&database)).await?.is_some() {
                replaces_in.push(database);
            }
        }

        // The copy must not decide: it may hold only the database that was restored last.
        if let [first, _, ..] = replaces_in.as_slice() {
            let names: Vec<&str> = replaces_in.iter().map(Identifier::as_str).collect();
            let message = format!("several databases have a table {table}: {}", names.join(", "));
            return Err(CommandError::usage(message)
                .hint(format!("choose one, for example --table {first}.{table}")));
        }
        if let [database] = replaces_in.as_slice() {
            ui::say(format!(
                "This replaces all rows of {table} in {database}, and saves the current rows in \
                 another table."
            ));
            require_name(&table.to_string(), confirm)?;
        }
        Ok(Object::Table { database: named.clone(), table: table.clone(), replaces_in })
    }
}

fn invalid_table(text: &str) -> CommandError {
    CommandError::usage(format!("{text:?} is not a SCHEMA.TABLE"))
        .hint("write it as public.orders, or with its database: shop.public.orders")
}

//! The statements of a migration about extensions, and what the superuser does for them.
//!
//! A migration cannot call the superuser. So the deploy creates and moves extensions before the
//! migration runs, and its statements then find their work done. `DROP` can lose data, so it stays
//! in the migration's transaction: the owner only gets the extension beforehand.

use std::collections::BTreeSet;

use ennead_components::postgres::extensions;
use ennead_database::lexer::Token;
use ennead_database::superuser::{Extension, Request, TypedRequest};
use ennead_database::{Identifier, Invalid};
use ennead_model::DatabaseName;

use super::adapt::for_each_statement;
use super::extension_statement::{Action, ExtensionStatement, is_preinstalled};

/// What the superuser does before a migration runs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ExtensionStep {
    /// Without a schema, it goes to the owner's default one.
    Create {
        name: String,
        schema: Option<String>,
    },
    Move {
        name: String,
        schema: String,
    },
    /// Lets the owner drop it.
    Release {
        name: String,
    },
}

impl ExtensionStep {
    /// Returns the extension's name.
    pub fn name(&self) -> &str {
        let (Self::Create { name, .. } | Self::Move { name, .. } | Self::Release { name }) = self;
        name
    }

    /// Returns the request for this step. `default` is the first schema in the owner's search path.
    ///
    /// # Errors
    /// A name is too long, or has control characters.
    pub fn request(
        &self,
        database: DatabaseName,
        default: &str,
    ) -> Result<TypedRequest<()>, Invalid> {
        let name = Identifier::new(self.name())?;
        let placed =
            |schema| Ok(Extension { name: name.clone(), schema: Identifier::new(schema)? });
        Ok(match self {
            Self::Create { schema, .. } => {
                Request::create_extension(database, placed(schema.as_deref().unwrap_or(default))?)
            }
            Self::Move { schema, .. } => Request::move_extension(database, placed(schema)?),
            Self::Release { .. } => Request::release_extension(database, name),
        })
    }

    /// Returns the schema that this step creates if it is missing.
    pub(super) fn schema(self) -> Option<String> {
        match self {
            Self::Create { schema, .. } => schema,
            Self::Move { schema, .. } => Some(schema),
            Self::Release { .. } => None,
        }
    }
}

/// Returns the steps for a migration, in order. They include statements in branches that it may not
/// take, but nothing after an extension's `DROP`.
pub(super) fn steps(sql: &str) -> Vec<ExtensionStep> {
    let (mut steps, mut dropped, mut default) = (Vec::new(), BTreeSet::new(), None);
    for_each_statement(sql, |tokens| {
        if let Some(path) = search_path(tokens) {
            default = path.into_iter().find(|name| !["$user", "pg_catalog"].contains(&&**name));
        }
        let statement = ExtensionStatement::parse(tokens).filter(|it| !dropped.contains(&it.name));
        let Some(ExtensionStatement { action, name, schema, is_optional, .. }) = statement else {
            return;
        };

        match (action, schema) {
            (Action::Create, schema) => {
                let wanted = schema.clone().or(default.clone());
                steps.push(ExtensionStep::Create { name: name.clone(), schema: wanted });
                // An earlier attempt of this migration may have named another schema.
                let strict = schema.filter(|it| !is_optional && !it.starts_with("pg_"));
                steps.extend(strict.map(|schema| ExtensionStep::Move { name, schema }));
            }
            (Action::Move, Some(schema)) => {
                if is_preinstalled(&name) {
                    let (name, schema) = (name.clone(), Some(schema.clone()));
                    steps.push(ExtensionStep::Create { name, schema });
                }
                steps.push(ExtensionStep::Move { name, schema });
            }
            // `DROP EXTENSION IF EXISTS pg_cron` passes as long as it does not exist.
            (Action::Drop, _) => {
                if name != extensions::CRON {
                    steps.push(ExtensionStep::Release { name: name.clone() });
                }
                dropped.insert(name);
            }
            (Action::Move | Action::Update | Action::Comment, _) => {}
        }
    });
    steps
}

/// Returns the extensions that a migration drops and creates again, although only the superuser can
/// create them.
pub(super) fn recreated(sql: &str) -> BTreeSet<String> {
    let (mut dropped, mut recreated) = (BTreeSet::new(), BTreeSet::new());
    for_each_statement(sql, |tokens| match ExtensionStatement::parse(tokens) {
        Some(ExtensionStatement { action: Action::Drop, name, .. }) => {
            dropped.insert(name);
        }
        Some(ExtensionStatement { action: Action::Create, name, .. })
            if dropped.contains(&name) && extensions::needs_superuser(&name) =>
        {
            recreated.insert(name);
        }
        _ => {}
    });
    recreated
}

/// Returns the schemas in `SET search_path`; `None` for other statements.
fn search_path(tokens: &[Token]) -> Option<Vec<String>> {
    let setting = tokens.iter().take(3).position(|token| token.is("search_path"))?;
    if !tokens[0].is("set") && !tokens[0].is("reset") {
        return None;
    }

    let values = tokens.iter().skip(setting + 2).filter(|token| !token.is("default"));
    let text = |token: &Token| token.content().map(|(text, _)| text.to_owned());
    let names = values.filter_map(|token| token.name().or_else(|| text(token)));
    Some(names.filter(|name| !name.is_empty()).collect())
}

//! Reads a statement about an extension, and writes what runs in its place.

use ennead_components::postgres::extensions;
use ennead_database::lexer::Token;
use ennead_database::{Quote as _, RawName, Text};

pub(super) const NOTHING: &str = "DO 'BEGIN END'";

/// A statement about an extension.
pub(super) struct ExtensionStatement {
    pub(super) action: Action,
    pub(super) name: String,
    pub(super) schema: Option<String>,
    /// `IF EXISTS` or `IF NOT EXISTS`.
    pub(super) is_optional: bool,
    cascades: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Action {
    Create,
    Drop,
    Move,
    Update,
    Comment,
}

/// Returns whether a project on Supabase may have an extension that none of its migrations creates.
pub(super) fn is_preinstalled(name: &str) -> bool {
    extensions::EMPTY.contains(&name) || name == "pg_stat_statements"
}

impl ExtensionStatement {
    pub(super) fn parse(tokens: &[Token]) -> Option<Self> {
        let (action, rest) = match tokens {
            [verb, on, noun, rest @ ..]
                if verb.is("comment") && on.is("on") && noun.is("extension") =>
            {
                (Action::Comment, rest)
            }
            [verb, noun, rest @ ..] if noun.is("extension") => {
                let verbs =
                    [("create", Action::Create), ("drop", Action::Drop), ("alter", Action::Move)];
                (verbs.into_iter().find(|(word, _)| verb.is(word))?.1, rest)
            }
            _ => return None,
        };

        let condition = rest.iter().take_while(|it| it.is("if") || it.is("not") || it.is("exists"));
        let (condition, rest) = rest.split_at(condition.count());
        let (name, options) = rest.split_first()?;
        let updates = options.first().is_some_and(|it| it.is("update"));
        let action = if updates { Action::Update } else { action };
        let schema = options.iter().skip_while(|token| !token.is("schema")).nth(1);
        let sets_schema = options.first().is_some_and(|it| it.is("set")) && schema.is_some();
        if (action == Action::Move && !sets_schema) || options.iter().any(|it| it.is(",")) {
            return None;
        }

        Some(Self {
            action,
            name: name.name()?,
            schema: schema.and_then(Token::name),
            is_optional: !condition.is_empty(),
            cascades: options.iter().any(|token| token.is("cascade")),
        })
    }

    /// Returns a statement that passes if the superuser has done its work, and otherwise tries it
    /// with the owner's rights; `None` if the statement can stay. The installed version is used,
    /// whichever version the migration names.
    pub(super) fn replacement(&self) -> Option<String> {
        let quoted = |name: &str| RawName::new(name).ok().map(|name| name.quote());
        let literal = |name: &str| Text::lossy(name).quote();
        let name = quoted(&self.name)?;
        let cascade = if self.cascades { " CASCADE" } else { "" };

        match self.action {
            Action::Comment => Some(NOTHING.to_owned()),
            Action::Drop => is_preinstalled(&self.name)
                .then(|| format!("DROP EXTENSION IF EXISTS {name}{cascade}")),
            Action::Update => Some(format!(
                "DO $ennead$ BEGIN IF EXISTS (SELECT FROM pg_catalog.pg_available_extensions \
                 WHERE name = {} AND installed_version <> default_version) \
                 THEN ALTER EXTENSION {name} UPDATE; END IF; END $ennead$",
                literal(&self.name)
            )),
            Action::Create => {
                let schema = self.schema.as_deref().and_then(quoted);
                let schema = schema.map_or_default(|it| format!(" SCHEMA {it}"));
                Some(format!("CREATE EXTENSION IF NOT EXISTS {name}{schema}{cascade}"))
            }
            Action::Move => {
                let schema = self.schema.as_deref()?;
                Some(format!(
                    "DO $ennead$ BEGIN IF NOT EXISTS (SELECT FROM pg_catalog.pg_extension e, pg_catalog.pg_namespace n \
                     WHERE n.oid = e.extnamespace AND e.extname = {} AND n.nspname = {}) \
                     THEN ALTER EXTENSION {name} SET SCHEMA {}; END IF; END $ennead$",
                    literal(&self.name),
                    literal(schema),
                    quoted(schema)?
                ))
            }
        }
    }
}

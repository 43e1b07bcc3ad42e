//! Rewrites the statements of a migration that need Supabase's role `postgres`. On Supabase, that
//! role is not a superuser, but may manage some extensions. All lines keep their numbers.

use std::ops::Range;

use ennead_components::supabase::DATABASE;
use ennead_database::lexer::{Kind, Token, statements};

use super::extension_statement::{ExtensionStatement, NOTHING};
use super::settings::{OWNERS, Setting};

/// In PL/pgSQL, a statement can begin after these words.
const BEFORE_STATEMENT: [&str; 4] = ["begin", "then", "else", "loop"];
/// Triggers of Supabase's own services, which `supabase db pull` mistakes for the project's.
const SERVICE_TRIGGERS: [&str; 13] = [
    "enforce_bucket_name_length_trigger",
    "objects_delete_cleanup",
    "objects_delete_delete_prefix",
    "objects_insert_create_prefix",
    "objects_update_cleanup",
    "objects_update_create_prefix",
    "prefixes_create_hierarchy",
    "prefixes_delete_cleanup",
    "prefixes_delete_hierarchy",
    "protect_buckets_delete",
    "protect_objects_delete",
    "tr_check_filters",
    "update_objects_updated_at",
];
/// A dump only grants and never revokes, so default privileges would give clients all rights to
/// objects that they could not use before. The dump's last lines restore the default privileges.
const BEFORE_DUMP: &str = "\
    ALTER DEFAULT PRIVILEGES IN SCHEMA public REVOKE ALL ON TABLES FROM anon, authenticated; \
    ALTER DEFAULT PRIVILEGES IN SCHEMA public REVOKE ALL ON SEQUENCES FROM anon, authenticated; \
    ALTER DEFAULT PRIVILEGES IN SCHEMA public REVOKE ALL ON FUNCTIONS FROM anon, authenticated; ";

/// A range of bytes, and what replaces it.
type Edit = (Range<usize>, String);

/// Returns the text that runs in place of a migration. `made` has the schemas that may exist before
/// it creates them.
pub(super) fn adapt(sql: &str, made: &[String]) -> String {
    let (mut has_header, mut has_privileges) = (false, false);
    let adapted = adapt_block(sql, false, made, &mut |tokens| {
        let names = |name: &str| tokens.iter().any(|it| it.name().as_deref() == Some(name));
        has_header |= names("set_config") && tokens.iter().any(|it| it.source() == "'search_path'");
        has_privileges |=
            tokens[0].is("alter") && ["privileges", "public", "grant"].into_iter().all(names);
    });

    if has_header && has_privileges { format!("{BEFORE_DUMP}{adapted}") } else { adapted }
}

/// Calls `visit` with each statement that runs when the migration does, also inside `DO`.
pub(super) fn for_each_statement(sql: &str, mut visit: impl FnMut(&[Token])) {
    adapt_block(sql, false, &[], &mut visit);
}

/// Returns the pieces of SQL in the texts from which an `EXECUTE` computes its statement.
pub(super) fn computed(tokens: &[Token]) -> Vec<Vec<Token>> {
    // A single text is adapted, and visited as a statement.
    if !tokens[0].is("execute") || matches!(tokens, [_, only] if only.kind == Kind::Text) {
        return Vec::new();
    }
    let texts = tokens.iter().filter(|token| token.content().is_some());
    texts.flat_map(|token| statements(&token.text())).collect()
}

fn adapt_block(
    sql: &str,
    is_block: bool,
    made: &[String],
    visit: &mut dyn FnMut(&[Token]),
) -> String {
    let mut edits = Vec::new();
    for tokens in statements(sql) {
        let ends_prelude =
            |token: &Token| is_block && BEFORE_STATEMENT.iter().any(|it| token.is(it));
        for statement in tokens.split(ends_prelude).filter(|part| !part.is_empty()) {
            visit(statement);
            edits.extend(edits_of(statement, is_block, made, visit));
        }
    }

    // A command of psql may stand inside a statement, and is then read before it.
    edits.sort_by_key(|(span, _)| span.start);

    let (mut adapted, mut copied) = (String::new(), 0);
    for (span, text) in edits {
        // The whole statement around this command has been replaced.
        if span.start < copied {
            continue;
        }

        let lines = |text: &str| text.matches('\n').count();
        let padding = "\n".repeat(lines(&sql[span.clone()]).saturating_sub(lines(&text)));
        adapted.extend([&sql[copied..span.start], &text, &padding]);
        copied = span.end;
    }
    adapted + &sql[copied..]
}

fn edits_of(
    tokens: &[Token],
    is_block: bool,
    made: &[String],
    visit: &mut dyn FnMut(&[Token]),
) -> Vec<Edit> {
    let (first, last) = (&tokens[0], &tokens[tokens.len() - 1]);
    let whole = |text: &str| vec![(first.span.start..last.span.end, text.to_owned())];

    // Newer versions of pg_dump write these. The deploy restricts psql itself.
    if first.kind == Kind::Command {
        let is_guard =
            ["\\restrict ", "\\unrestrict "].iter().any(|it| first.source().starts_with(it));
        return if is_guard { whole("") } else { Vec::new() };
    }
    // Nested `DO` blocks are not adapted: they are too rare to be worth a depth limit.
    if first.is("do") && !is_block {
        return tokens.iter().filter_map(|token| adapt_quoted(token, made, visit)).collect();
    }
    if first.is("execute") && is_block && tokens.len() == 2 && last.kind == Kind::Text {
        return Vec::from_iter(adapt_quoted(last, made, visit));
    }
    // Only the value of such a setting is computed, and the database's name is in the first text.
    if let Some([alter, noun, ..]) = computed(tokens).first().map(Vec::as_slice)
        && alter.is("alter")
        && noun.is("database")
    {
        let text = tokens.iter().find(|token| token.content().is_some());
        let text = text.filter(|token| token.kind == Kind::Text);
        return Vec::from_iter(text.and_then(|token| adapt_quoted(token, made, visit)));
    }

    if let Some(statement) = ExtensionStatement::parse(tokens) {
        return statement.replacement().map_or_default(|text| whole(&text));
    }
    // The deploy may have created it for an extension.
    if let [create, schema, name, ..] = tokens
        && create.is("create")
        && schema.is("schema")
        && name.name().is_some_and(|name| made.contains(&name))
    {
        let owners = owners(tokens).map(|token| (token.span.clone(), DATABASE.to_owned()));
        let condition = (schema.span.clone(), "SCHEMA IF NOT EXISTS".to_owned());
        return [condition].into_iter().chain(owners).collect();
    }
    let is_for_api =
        matches!(Setting::parse(tokens), Some(Setting::OfApi(_) | Setting::Schemas(_)));
    if is_for_api || is_for_superuser_or_service(tokens) {
        return whole(NOTHING);
    }
    owners(tokens).map(|token| (token.span.clone(), DATABASE.to_owned())).collect()
}

/// Returns whether a statement of a dump is about something that is not the project's.
fn is_for_superuser_or_service(tokens: &[Token]) -> bool {
    let names = |all: &[&str]| tokens.iter().filter_map(Token::name).any(|it| all.contains(&&*it));
    if tokens[0].is("grant") {
        return names(&["http_set_curlopt"]);
    }

    let is_about_trigger = tokens.iter().take(4).any(|token| token.is("trigger"));
    is_about_trigger && names(&SERVICE_TRIGGERS) && names(&["storage", "realtime"])
}

fn adapt_quoted(token: &Token, made: &[String], visit: &mut dyn FnMut(&[Token])) -> Option<Edit> {
    let (content, span) = token.content()?;
    let adapted = if token.kind == Kind::Text {
        adapt_block(&content.replace("''", "'"), true, made, visit).replace('\'', "''")
    } else {
        adapt_block(content, true, made, visit)
    };
    Some((span, adapted))
}

/// Returns the tokens that name one of [`OWNERS`] as a role, or `postgres` as a database.
fn owners(tokens: &[Token]) -> impl Iterator<Item = &Token> {
    let has = |words: &[&str]| tokens.iter().any(|token| words.iter().any(|word| token.is(word)));
    let begins = |word: &str| tokens[0].is(word);
    let before_role: &[&str] = if begins("grant") || begins("revoke") || begins("reassign") {
        &["to", "from", "by", "database"]
    } else if has(&["rename"]) {
        &[]
    } else if begins("alter") && has(&["privileges"]) {
        &["role", "user", "to", "from"]
    } else if begins("alter") {
        &["to", "database", "role", "user"]
    } else if begins("create") && tokens.get(1).is_some_and(|it| it.is("policy") || it.is("schema"))
    {
        &["to", "authorization"]
    } else if begins("comment") {
        &["database"]
    } else if begins("set") && has(&["role"]) {
        &["role", "to"]
    } else {
        &[]
    };

    let is_role = move |index: &usize| {
        // Back to the start of a list such as `anon, postgres`.
        let mut start = *index;
        while start >= 2 && tokens[start - 1].is(",") {
            start -= 2;
        }
        tokens[*index].name().is_some_and(|name| OWNERS.contains(&name.as_str()))
            && !tokens.get(index + 1).is_some_and(|next| next.is("."))
            && start > 0
            && before_role.iter().any(|word| tokens[start - 1].is(word))
    };
    (0..tokens.len()).filter(is_role).map(|index| &tokens[index])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn postgres_becomes_the_owner_only_where_it_is_a_role() {
        for sql in [
            r#"ALTER TABLE "public"."a" OWNER TO "@";"#,
            "alter default privileges for role @ in schema public grant all on tables to anon, @",
            "GRANT ALL ON postgres.postgres, postgres TO @; CREATE SCHEMA a AUTHORIZATION @",
            "CREATE POLICY p ON a TO @ USING (owner = 'postgres' AND postgres IN (1, postgres))",
            "ALTER TABLE a RENAME TO postgres; SELECT * FROM postgres; -- OWNER TO postgres",
            "DO $a$ BEGIN IF true THEN EXECUTE 'ALTER TABLE a OWNER TO @'; END IF; END $a$",
            "SELECT E'\\'; ALTER TABLE a OWNER TO postgres;' /* /* */ ; SET ROLE postgres */",
            "COPY a FROM stdin;\nit's; SET ROLE postgres;\n\\.\nSET ROLE @",
        ] {
            let expected = sql.replace("\"@\"", "@").replace('@', "supabase");
            assert_eq!(adapt(&sql.replace('@', "postgres"), &[]), expected);
        }
    }

    #[test]
    fn a_command_of_psql_may_stand_inside_a_statement() {
        let owner = adapt("ALTER TABLE a OWNER TO postgres\n\\restrict a\n;", &[]);
        let whole = adapt("GRANT ALL ON FUNCTION\n\\restrict a\nhttp_set_curlopt TO anon;", &[]);

        assert_eq!(owner, "ALTER TABLE a OWNER TO supabase\n\n;");
        assert_eq!(whole, format!("{NOTHING}\n\n;"));
    }

    #[test]
    fn lines_keep_their_numbers() {
        let adapted =
            adapt("\\restrict a\ncreate extension\n  vector\n  schema \"A\";\nSELECT 'é", &[]);

        let create = r#"CREATE EXTENSION IF NOT EXISTS "vector" SCHEMA "A""#;
        assert_eq!(adapted, format!("\n{create}\n\n;\nSELECT 'é"));
    }
}

//! The SQL that finds changed rows again, by their keys.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use postgres_protocol::escape::{escape_identifier, escape_literal};
use ring::digest::SHA256;

use crate::realtime::table::{Column, Table};

/// A longer value is sent only if the WAL has it: a small change of many large rows must fit into
/// memory.
const READ_CHARACTERS_MAX: usize = 64 << 10;
/// Of a larger row, only the small values are sent. Source: the official server's `apply_rls`.
pub(super) const ROW_BYTES_MAX: usize = 1 << 20;
/// No JSON begins with it.
pub(super) const DIGEST_MARK: char = '#';

/// Returns a [`lookup`] of each row's readable values, as JSON. In place of a value of more than
/// [`READ_CHARACTERS_MAX`], it has the [`digest`].
pub(super) fn values(table: &Table) -> String {
    // A value that can never be sent is not even unpacked.
    let json = |column: &Column| {
        let has_length = ["text", "varchar", "bytea"].contains(&column.type_name.as_str());
        let (size, name) =
            (if has_length { "octet_length" } else { "pg_column_size" }, name(column));
        format!(
            "CASE WHEN pg_catalog.{size}({name}) > {ROW_BYTES_MAX} THEN '{DIGEST_MARK}'
                ELSE coalesce(pg_catalog.to_json({name})::text, 'null') END"
        )
    };
    let values = format!(
        "ARRAY(SELECT CASE WHEN pg_catalog.length(value) <= {READ_CHARACTERS_MAX} THEN value
            ELSE {} END FROM pg_catalog.unnest(ARRAY[{}]) value)",
        digest_in_sql("value"),
        table.readable().map(json).collect::<Vec<_>>().join(", "),
    );
    lookup(table, &values)
}

/// Returns a [`lookup`] of one digest for each row, of the values that the policies name.
pub(super) fn policy_inputs(table: &Table) -> String {
    let inputs: Vec<_> = table.columns.iter().filter(|it| it.is_in_policy).map(name).collect();
    let inputs = format!("ROW({})::text", inputs.join(", "));
    lookup(table, &format!("ARRAY[{}]", digest_in_sql(&inputs)))
}

/// Returns a query with an array parameter for each column of the key. For each key with a visible
/// row, the query returns the key's position, from 1, and the array `texts`.
fn lookup(table: &Table, texts: &str) -> String {
    // `unnest` would take a composite value apart. For OFFSET, see `visible`.
    let part = |number| format!("(${number})[index] AS part{number}");
    let parts: Vec<String> = (1..=table.key().count()).map(part).collect();
    format!(
        "SELECT keys.index::int8, found.texts
        FROM (SELECT index, {} FROM pg_catalog.generate_subscripts($1, 1) index OFFSET 0) keys,
            LATERAL (SELECT {texts} AS texts {}) found",
        parts.join(", "),
        from_one_row(table),
    )
}

/// Returns `who-sees.sql` for a table.
pub(super) fn who_sees(table: &Table) -> String {
    // Unlike a type's name, %TYPE needs no privilege on the type's schema.
    let declare = |(column, number): (&Column, usize)| {
        let column = format!("{}.{}", full_name(table), escape_identifier(&column.name));
        format!("parts{number} {column}%TYPE[] := key_texts[{number}];")
    };
    let key_parts: Vec<String> = table.key().zip(1..).map(declare).collect();

    let may_sift =
        !table.has_subquery_policy && !table.has_immutable_policy && !table.is_partitioned;
    let block = format!(
        include_str!("who-sees.sql"),
        key_parts = key_parts.join(" "),
        visible_of_asked = visible(table, "asked.indexes::int[]"),
        visible_of_seen = visible(table, "seen"),
        may_sift = may_sift,
        must_plan_again = table.has_immutable_policy,
    );
    format!("DO {}", escape_literal(&block))
}

/// Returns an expression for `who-sees.sql`: those of an array's `indexes` whose rows are visible.
fn visible(table: &Table, indexes: &str) -> String {
    let part = |number| format!("parts{number}[index + 1] AS part{number}");
    let parts: Vec<String> = (1..=table.key().count()).map(part).collect();

    // OFFSET keeps the subscripts out of the key's condition. With them, PostgreSQL would use no
    // index, and run the policies on all rows first.
    format!(
        "ARRAY(SELECT keys.index FROM (SELECT index, {} FROM unnest({indexes}) index OFFSET 0) keys
            WHERE (SELECT true {}))",
        parts.join(", "),
        from_one_row(table),
    )
}

/// Returns the clauses that find the row with the key in `keys.part1`, `keys.part2` and so on.
fn from_one_row(table: &Table) -> String {
    let condition = |(column, number)| format!("{} = keys.part{number}", name(column));
    let conditions: Vec<String> = table.key().zip(1..).map(condition).collect();

    // A table that inherits from this one may have another row with the same key.
    let only = if table.is_partitioned { "" } else { "ONLY" };
    // With LIMIT, each key is looked up alone. A join might run the policies on all rows.
    format!("FROM {only} {} it WHERE {} LIMIT 1", full_name(table), conditions.join(" AND "))
}

fn full_name(table: &Table) -> String {
    format!("{}.{}", escape_identifier(&table.schema), escape_identifier(&table.name))
}

fn name(column: &Column) -> String {
    format!("it.{}", escape_identifier(&column.name))
}

/// Returns what [`values`] has in place of a long value.
pub(super) fn digest(json: &str) -> String {
    format!("{DIGEST_MARK}{}", STANDARD.encode(ring::digest::digest(&SHA256, json.as_bytes())))
}

fn digest_in_sql(text: &str) -> String {
    let bytes = format!("pg_catalog.sha256(pg_catalog.convert_to({text}, 'UTF8'))");
    format!("'{DIGEST_MARK}' || pg_catalog.encode({bytes}, 'base64')")
}

/// Returns the text of an array.
pub(super) fn array<'t>(items: impl Iterator<Item = Option<&'t str>>) -> String {
    let quote = |item: &str| format!("\"{}\"", item.replace('\\', r"\\").replace('"', r#"\""#));
    let items: Vec<String> = items.map(|item| item.map_or("NULL".to_owned(), quote)).collect();
    format!("{{{}}}", items.join(","))
}

//! A table, as one role sees it.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use postgres_protocol::escape::escape_identifier;
use ring::digest::SHA256;
use serde::Deserialize;

/// A longer value is sent only if the WAL has it: a small change of many large rows must fit into
/// memory.
const READ_CHARACTERS_MAX: usize = 64 << 10;
/// No JSON begins with it.
pub(super) const DIGEST_MARK: char = '#';

/// The result of `table.sql`.
#[derive(Debug, PartialEq, Deserialize)]
pub(super) struct Table {
    pub(super) schema: String,
    pub(super) name: String,
    pub(super) is_published: bool,
    /// Whether row-level security applies to the role.
    pub(super) is_protected: bool,
    /// Whether any policy could let the role select a row.
    pub(super) has_policy: bool,
    /// Whether a policy might depend on more than the claims and the columns that it names.
    pub(super) has_opaque_policy: bool,
    /// Whether a policy might reach a function that claims to be immutable. A plan would keep its
    /// result, even if the claim is wrong and the result depends on the user.
    pub(super) has_immutable_policy: bool,
    pub(super) columns: Vec<Column>,
}

#[derive(Debug, PartialEq, Deserialize)]
pub(super) struct Column {
    pub(super) name: String,
    /// For a domain, these four describe the base type.
    pub(super) type_name: String,
    pub(super) type_oid: u32,
    pub(super) array_oid: u32,
    /// `pg_type.typcategory`.
    pub(super) category: char,
    pub(super) is_key: bool,
    pub(super) is_readable: bool,
    /// Whether a policy for `SELECT` names it.
    pub(super) is_in_policy: bool,
}

impl Table {
    pub(super) fn column(&self, name: &str) -> Option<&Column> {
        self.columns.iter().find(|column| column.name == name)
    }

    pub(super) fn readable(&self) -> impl Iterator<Item = &Column> {
        self.columns.iter().filter(|column| column.is_readable)
    }

    pub(super) fn key(&self) -> impl Iterator<Item = &Column> {
        self.columns.iter().filter(|column| column.is_key)
    }

    /// Returns whether the role could get any change.
    pub(super) fn is_open(&self) -> bool {
        let can_check = self.has_policy && self.has_readable_key();
        self.readable().next().is_some() && (can_check || !self.is_protected)
    }

    /// Returns whether the role can look up a row.
    pub(super) fn has_readable_key(&self) -> bool {
        self.key().next().is_some() && self.key().all(|it| it.is_readable && it.array_oid != 0)
    }

    /// Returns a query with an array parameter for each column of the key. For each key with a
    /// visible row, the query returns the key's position, from 1, and the row's readable values as
    /// JSON. In place of a value of more than [`READ_CHARACTERS_MAX`], it has the [`digest`].
    pub(super) fn lookup(&self) -> String {
        let name = |column: &Column| format!("it.{}", escape_identifier(&column.name));
        let (mut arrays, mut aliases, mut conditions) = (Vec::new(), Vec::new(), Vec::new());
        for (column, number) in self.key().zip(1..) {
            arrays.push(format!("${number}"));
            aliases.push(format!("part{number}"));
            conditions.push(format!("{} = keys.part{number}", name(column)));
        }

        let values = format!(
            "ARRAY(SELECT CASE WHEN pg_catalog.length(value) <= {READ_CHARACTERS_MAX} THEN value
                ELSE '{DIGEST_MARK}' || pg_catalog.encode(
                    pg_catalog.sha256(pg_catalog.convert_to(value, 'UTF8')), 'base64') END
            FROM pg_catalog.unnest({}) value)",
            json_array(self.readable().map(name)),
        );

        // With LIMIT, each key is looked up alone. A join might run the policies on all rows.
        format!(
            "SELECT keys.position, found.row
            FROM unnest({}) WITH ORDINALITY keys ({}, position),
                LATERAL (SELECT {values} AS row FROM {}.{} it WHERE {} LIMIT 1) found",
            arrays.join(", "),
            aliases.join(", "),
            escape_identifier(&self.schema),
            escape_identifier(&self.name),
            conditions.join(" AND "),
        )
    }
}

/// Returns what [`Table::lookup`] has in place of a long value.
pub(super) fn digest(json: &str) -> String {
    format!("{DIGEST_MARK}{}", STANDARD.encode(ring::digest::digest(&SHA256, json.as_bytes())))
}

/// Returns an expression for an array with the JSON of other expressions.
pub(super) fn json_array(expressions: impl Iterator<Item = String>) -> String {
    let json = |expression| format!("coalesce(pg_catalog.to_json({expression})::text, 'null')");
    format!("ARRAY[{}]::text[]", expressions.map(json).collect::<Vec<_>>().join(", "))
}

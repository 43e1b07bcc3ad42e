//! A table, as one role sees it.

use serde::Deserialize;

/// The result of `table.sql`.
#[derive(Debug, PartialEq, Deserialize)]
pub(super) struct Table {
    pub(super) oid: u32,
    pub(super) schema: String,
    pub(super) name: String,
    pub(super) is_published: bool,
    pub(super) is_partitioned: bool,
    /// Whether row-level security applies to the role.
    pub(super) is_protected: bool,
    /// Whether any policy could let the role select a row.
    pub(super) has_policy: bool,
    /// Whether a policy might see more of a row than the columns that it names.
    pub(super) has_whole_row_policy: bool,
    pub(super) has_subquery_policy: bool,
    /// Whether a policy might depend on more than the claims and the columns that it names.
    pub(super) has_opaque_policy: bool,
    /// Whether a policy might reach a function that claims to be immutable. A plan would keep its
    /// result, even if the claim is wrong and the result depends on the user.
    pub(super) has_immutable_policy: bool,
    pub(super) columns: Vec<Column>,
}

#[derive(Debug, Clone, PartialEq, Deserialize)]
pub(super) struct Column {
    pub(super) name: String,
    /// For a domain, these five describe the base type.
    pub(super) type_name: String,
    pub(super) type_oid: u32,
    pub(super) array_oid: u32,
    /// `pg_type.typcategory`.
    pub(super) category: char,
    /// The values of an enum, in their order.
    pub(super) labels: Vec<String>,
    /// False if the `=` of its type is outside the search path.
    pub(super) has_equality: bool,
    pub(super) is_foreign_key: bool,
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

    /// Returns whether a column seems to say whose row it is, like a tenant or a parent, and not
    /// what the row contains. A policy may also name an amount or a state.
    pub(super) fn names_owner(&self, column: &Column) -> bool {
        let may_be_owner = |it: &Column| {
            let is_id = ["uuid", "int2", "int4", "int8"].contains(&it.type_name.as_str());
            it.is_in_policy && (is_id || it.category == 'S')
        };
        let is_only_one = || self.columns.iter().filter(|it| may_be_owner(it)).count() == 1;
        let looks_like_id = column.type_name == "uuid" || column.name.ends_with("_id");
        column.is_foreign_key || (may_be_owner(column) && (looks_like_id || is_only_one()))
    }

    /// Returns whether the role could get any change.
    pub(super) fn is_open(&self) -> bool {
        let can_check = self.has_policy && self.has_readable_key();
        self.readable().next().is_some() && (can_check || !self.is_protected)
    }

    /// Returns whether the role can look up a row.
    pub(super) fn has_readable_key(&self) -> bool {
        let is_usable = |it: &Column| it.is_readable && it.array_oid != 0 && it.has_equality;
        self.key().next().is_some() && self.key().all(is_usable)
    }
}

/// Returns an expression for an array with the JSON of other expressions.
pub(super) fn json_array(expressions: impl Iterator<Item = String>) -> String {
    let json = |expression| format!("coalesce(pg_catalog.to_json({expression})::text, 'null')");
    format!("ARRAY[{}]::text[]", expressions.map(json).collect::<Vec<_>>().join(", "))
}

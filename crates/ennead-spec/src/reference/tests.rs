//! Compares the reference with the parser.

use std::cell::RefCell;
use std::collections::BTreeSet;

use ennead_model::Catalogue;

use super::{ANY, all_tables, listed_tables, page, schema};
use crate::{Spec, parse_spec, preset};

/// With the preset `starter`, this has every table of `keys.txt`, and makes the parser ask for
/// every key.
const OTHER_TABLES: &str = r#"
[operator]
[apps.a]
source = "a"
port = 80
host = "a.example.com"
[routes.b]
host = "b.example.com"
node_port = 30080
[buckets.c]
[disks.d]
node = "starter-app-1"
size_gb = 10
[supabase]
host = "e.example.com"
"#;

thread_local! {
    /// The paths of the keys that the parser has asked for.
    static KNOWN: RefCell<BTreeSet<String>> = RefCell::default();
}

/// Records the keys that the parser accepts in a table.
pub(crate) fn record_known(path: &str, keys: &[&str]) {
    let table = path.split_once('.').map_or(path.to_owned(), |(kind, _)| format!("{kind}.{ANY}"));
    KNOWN.with_borrow_mut(|known| known.extend(keys.iter().map(|key| join(&table, key))));
}

fn join(table: &str, key: &str) -> String {
    format!("{table}.{key}").trim_start_matches('.').to_owned()
}

fn full_spec() -> String {
    [preset("starter").unwrap().text, OTHER_TABLES].concat()
}

fn parse(text: &str) -> Spec {
    let parsed = parse_spec(text, Catalogue::embedded());
    assert_eq!(parsed.findings, []);
    parsed.spec.unwrap()
}

#[test]
fn the_reference_has_exactly_the_keys_that_the_parser_accepts() {
    parse(&full_spec());
    let mut accepted = KNOWN.take();
    // The parser knows this key only to refuse it.
    accepted.remove("cloud.token");

    // The options of components cannot differ: one struct gives their parser and their reference.
    let mut described = BTreeSet::from(["components".to_owned()]);
    for table in listed_tables() {
        described.extend(table.keys.iter().map(|key| join(&table.path, &key.name)));
        // A table is also a key of the top level.
        described.extend(table.path.split_terminator('.').next().map(str::to_owned));
    }

    let different: Vec<_> = accepted.symmetric_difference(&described).collect();
    assert!(different.is_empty(), "the parser and reference/keys.txt differ in {different:?}");
}

#[test]
fn each_key_has_a_meaning_and_an_effect() {
    for table in all_tables() {
        for key in &table.keys {
            let path = join(&table.path, &key.name);
            assert!(!key.about.is_empty(), "{path} has no doc comment");
            assert!(!key.effect.is_empty(), "{path} does not name the effect of a change");
        }
    }
}

#[test]
fn a_key_with_its_default_is_like_no_key() {
    let mut compared = 0;
    for table in listed_tables() {
        for key in table.keys.iter().filter(|key| key.default_value().is_some()) {
            let with = |value: Option<toml::Value>| {
                let mut root: toml::Table = full_spec().parse().unwrap();
                let mut inner = &mut root;
                for part in table.path.split_terminator('.') {
                    let found = inner.iter_mut().find(|(name, _)| part == ANY || *name == part);
                    inner = found.unwrap().1.as_table_mut().unwrap();
                }

                inner.remove(&key.name);
                inner.extend(value.map(|value| (key.name.clone(), value)));
                parse_spec(&root.to_string(), Catalogue::embedded()).spec.unwrap()
            };

            assert!(with(None) == with(key.default_value()), "{}.{}", table.path, key.name);
            compared += 1;
        }
    }

    assert!(compared > 20, "only {compared} defaults were compared");
}

#[test]
#[expect(clippy::disallowed_methods, reason = "a test that writes the pages when it is asked to")]
fn the_generated_pages_are_fresh() {
    let tables = all_tables();
    for (name, text) in
        [("spec.md", page::page(&tables)), ("ennead.schema.json", schema::schema(&tables))]
    {
        let path = format!("{}/../../docs/reference/{name}", env!("CARGO_MANIFEST_DIR"));
        if std::env::var("ENNEAD_WRITE_DOCS").is_ok() {
            std::fs::write(&path, &text).unwrap();
        }

        let stored = std::fs::read_to_string(path).unwrap_or_default();
        assert!(stored == text, "docs/reference/{name} is stale: run `cargo xtask docs`");
    }
}

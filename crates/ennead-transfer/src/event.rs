//! What a job prints: one line of JSON for each event. A hostile dump or source can forge these
//! lines.

use std::collections::BTreeSet;

use ennead_database::superuser::Extension;
use ennead_database::{Error, Identifier, Locale, SettingName, SortOrder, Text};
use serde::{Deserialize, Serialize};

/// A line of a job's output.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase", deny_unknown_fields)]
pub enum Event {
    /// For the operator to read.
    Said(Text),
    /// The result of an inspection.
    Found(Box<Facts>),
    /// Why the job ends with an error.
    Failed(Text),
}

/// What an inspection has found.
#[derive(Debug, Default, Clone, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Facts {
    pub bytes: u64,
    /// PostgreSQL's major version; 0 for a dump.
    pub version: u32,
    pub extensions: Vec<Extension>,
    /// `None` if a dump does not specify it.
    pub order: Option<SortOrder>,
    /// The C library's locales that it uses, besides those of `order`.
    pub locales: BTreeSet<Locale>,
    /// The roles that its policies name.
    pub roles: BTreeSet<Identifier>,
    /// The settings of the database, its roles and its functions.
    pub settings: BTreeSet<SettingName>,
    /// Something that would differ here, depending on the role of the application.
    pub depends_on_role: Option<Text>,
    /// Whether row-level security may apply to the application.
    pub has_policies: bool,
    /// Why it cannot be imported as it is.
    pub no_import: Vec<Text>,
    /// Why it cannot be followed.
    pub no_follow: Vec<Text>,
    /// What the operator should know.
    pub notes: Vec<Text>,
}

impl Event {
    /// Reads a job's output. An unfinished last line is left out.
    ///
    /// # Errors
    /// Fails if a line is not an event. The error does not quote that line.
    pub fn read_all(output: &[u8]) -> Result<Vec<Self>, Error> {
        let lines = output.split_inclusive(|byte| *byte == b'\n');
        let read = |(index, line): (usize, &[u8])| {
            serde_json::from_slice(line).map_err(|_| {
                Error::new(format!(
                    "line {} of the job's output is not from ennead: the source may be hostile",
                    index + 1
                ))
            })
        };
        lines.filter(|line| line.ends_with(b"\n")).enumerate().map(read).collect()
    }
}

impl Facts {
    /// Returns the locales that the platform needs for it, by their names there.
    pub fn needed_locales(&self) -> BTreeSet<Locale> {
        let of_order = self.order.iter().flat_map(SortOrder::libc_locales);
        let all = self.locales.iter().chain(of_order);
        all.filter(|locale| !locale.is_built_in()).map(Locale::in_utf8).collect()
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::{Value, json};

    use super::*;

    /// Returns events with this text in each place that takes one.
    fn events_with(text: &str) -> Vec<Value> {
        let facts = [
            json!({ "extensions": [{ "name": "citext", "schema": text }] }),
            json!({ "extensions": [{ "name": text, "schema": "public" }] }),
            json!({ "order": { "icu": text } }),
            json!({ "order": { "libc": { "collate": "C", "ctype": text } } }),
            json!({ "locales": [text] }),
            json!({ "roles": [text] }),
            json!({ "settings": [text] }),
            json!({ "depends_on_role": text }),
            json!({ "no_import": [text] }),
            json!({ "no_follow": [text] }),
            json!({ "notes": [text] }),
            json!({ text: 1 }),
        ];
        let found = facts.into_iter().map(|facts| json!({ "found": facts }));
        found.chain([json!({ "said": text }), json!({ "failed": text })]).collect()
    }

    proptest! {
        #[test]
        fn arbitrary_bytes_are_an_error(line in prop::collection::vec(any::<u8>(), 0..200)) {
            let output = [b"{\"said\":\"fine\"}\n", &line[..], b"\n"].concat();

            let error = Event::read_all(&output).unwrap_err();

            prop_assert!(error.to_string().starts_with("line 2 of the job's output"));
        }

        #[test]
        fn no_event_has_a_control_character(
            text in r"[a-z'`\\]{0,5}[\x00-\x1f\x7f-\x9f][a-z'`\\]{0,5}",
        ) {
            for event in events_with(&text) {
                prop_assert!(Event::read_all(format!("{event}\n").as_bytes()).is_err(), "{event}");
            }
        }
    }

    #[test]
    fn plain_texts_pass_everywhere() {
        for event in events_with("bytes") {
            let read = Event::read_all(format!("{event}\n{{\"sai").as_bytes());
            assert_eq!(read.unwrap().len(), 1, "{event}");
        }
    }
}

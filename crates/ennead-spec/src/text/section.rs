//! One table of the text, read key by key.

use std::cell::RefCell;
use std::ops::RangeInclusive;

use ennead_model::Finding;
use ennead_model::suggest::did_you_mean;
use toml::Spanned;
use toml::de::{DeString, DeTable, DeValue};

use super::document::{Document, type_word};
use super::place::join;

/// A table. Reading a key makes it known; [`Section::finish`] reports the keys that were not read.
pub(crate) struct Section<'d, 't> {
    document: &'d Document<'t>,
    path: String,
    table: &'d DeTable<'t>,
    known: RefCell<Vec<&'static str>>,
}

impl<'d, 't> Section<'d, 't> {
    pub(crate) fn new(document: &'d Document<'t>, path: String, table: &'d DeTable<'t>) -> Self {
        Self { document, path, table, known: RefCell::default() }
    }

    /// Returns the path of a key of this table.
    pub(crate) fn place(&self, key: &str) -> String {
        join(&self.path, key)
    }

    /// Returns the path of this table.
    pub(crate) fn path(&self) -> &str {
        &self.path
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.table.is_empty()
    }

    /// Returns the offset in the text at which a key is first written, in bytes.
    pub(crate) fn offset_of(&self, key: &str) -> Option<usize> {
        self.table.get_key_value(key).map(|(key, _)| key.span().start)
    }

    /// Returns whether a table inside this one has a key.
    pub(crate) fn holds(&self, table: &str, key: &str) -> bool {
        let inner = self.table.get(table).and_then(|value| value.get_ref().as_table());
        inner.is_some_and(|inner| inner.contains_key(key))
    }

    /// Reports a finding.
    pub(crate) fn note(&self, finding: Finding) {
        self.document.note(finding);
    }

    /// Returns a key's value of any type, and makes the key known.
    pub(crate) fn value(&self, key: &'static str) -> Option<&'d DeValue<'t>> {
        self.known.borrow_mut().push(key);
        self.table.get(key).map(Spanned::get_ref)
    }

    /// Marks a key as known without reading it, because what it refers to is invalid.
    pub(crate) fn know(&self, key: &'static str) {
        self.known.borrow_mut().push(key);
    }

    /// Returns a string; `None` if it is absent. Reports a value of another type.
    pub(crate) fn text(&self, key: &'static str) -> Option<&'d str> {
        self.typed(key, "a string", DeValue::as_str)
    }

    pub(crate) fn required_text(&self, key: &'static str, example: &str) -> Option<&'d str> {
        if self.value(key).is_none() {
            self.missing(key, &format!("{key} = {example:?}"));
        }
        self.text(key)
    }

    /// Returns a boolean; `None` if it is absent. Reports a value of another type.
    pub(crate) fn boolean(&self, key: &'static str) -> Option<bool> {
        self.typed(key, "true or false", DeValue::as_bool)
    }

    /// Returns a whole number; `None` if it is absent. Reports a value of another type.
    pub(crate) fn integer(&self, key: &'static str) -> Option<i64> {
        self.typed(key, "a whole number", whole_number)
    }

    /// Like [`Self::integer`], but also reports a number outside the range, and returns `None` for
    /// it.
    pub(crate) fn integer_in(&self, key: &'static str, range: RangeInclusive<u32>) -> Option<u32> {
        let number = self.integer(key)?;
        let valid = u32::try_from(number).ok().filter(|number| range.contains(number));
        if valid.is_none() {
            let message = format!("{number} is not from {} to {}", range.start(), range.end());
            self.note(Finding::error("out-of-range", self.place(key), message));
        }
        valid
    }

    /// Returns a number as it is written, without `_`; `None` if it is absent. Reports a value of
    /// another type.
    pub(crate) fn decimal(&self, key: &'static str) -> Option<String> {
        self.typed(key, "a number", |value| {
            let whole = value.as_integer().filter(|number| number.radix() == 10);
            let whole = whole.map(toml::de::DeInteger::as_str);
            let text = whole.or_else(|| value.as_float().map(toml::de::DeFloat::as_str))?;
            Some(text.replace('_', ""))
        })
    }

    /// Returns the strings of a list with their paths; empty if it is absent. Skips items of
    /// another type, and reports them.
    pub(crate) fn texts(&self, key: &'static str) -> Vec<(String, &'d str)> {
        let Some(list) = self.typed(key, "a list of strings", DeValue::as_array) else {
            return Vec::new();
        };

        let place = self.place(key);
        let items =
            list.iter().enumerate().map(|(index, item)| (format!("{place}[{index}]"), item));
        items
            .filter_map(|(place, item)| {
                let text = item.get_ref().as_str();
                if text.is_none() {
                    self.note(wrong_type(place.clone(), "a string", item.get_ref()));
                }
                Some((place, text?))
            })
            .collect()
    }

    /// Like [`Self::texts`], without the paths.
    pub(crate) fn strings(&self, key: &'static str) -> Vec<String> {
        self.texts(key).into_iter().map(|(_, text)| text.to_owned()).collect()
    }

    /// Like [`Self::texts`], for whole numbers.
    pub(crate) fn integers(&self, key: &'static str) -> Vec<(String, i64)> {
        let list = self.typed(key, "a list of whole numbers", DeValue::as_array);
        let items = list.into_iter().flat_map(|list| list.iter().enumerate());
        items
            .filter_map(|(index, item)| {
                let place = format!("{}[{index}]", self.place(key));
                let number = whole_number(item.get_ref());
                if number.is_none() {
                    self.note(wrong_type(place.clone(), "a whole number", item.get_ref()));
                }
                Some((place, number?))
            })
            .collect()
    }

    /// Returns all strings of a table with arbitrary keys. Reports values of other types.
    pub(crate) fn all_texts(&self) -> Vec<(&'d str, &'d str)> {
        let entry = |key: &'d Spanned<DeString<'t>>, value: &'d Spanned<DeValue<'t>>| {
            let name: &'d str = key.get_ref();
            let text = value.get_ref().as_str();
            if text.is_none() {
                self.note(wrong_type(self.place(name), "a string", value.get_ref()));
            }
            Some((name, text?))
        };
        self.table.iter().filter_map(|(key, value)| entry(key, value)).collect()
    }

    /// Returns a table; `None` if it is absent. Reports a value of another type.
    pub(crate) fn section(&self, key: &'static str) -> Option<Section<'d, 't>> {
        let table = self.typed(key, "a table", DeValue::as_table)?;
        Some(Section::new(self.document, self.place(key), table))
    }

    /// Returns a required table.
    pub(crate) fn required_section(&self, key: &'static str) -> Option<Section<'d, 't>> {
        if self.value(key).is_none() {
            self.missing(key, &format!("[{key}]"));
        }
        self.section(key)
    }

    /// Returns each entry of a table with arbitrary keys: a string, or else a table. Reports values
    /// of other types.
    pub(crate) fn texts_or_sections(&self) -> Vec<(&'d str, Result<&'d str, Section<'d, 't>>)> {
        let entry = |key: &'d Spanned<DeString<'t>>, value: &'d Spanned<DeValue<'t>>| {
            let (name, value): (&'d str, _) = (key.get_ref(), value.get_ref());
            if let Some(table) = value.as_table() {
                return Some((name, Err(Section::new(self.document, self.place(name), table))));
            }
            if value.as_str().is_none() {
                self.note(wrong_type(self.place(name), "a string or a table", value));
            }
            Some((name, Ok(value.as_str()?)))
        };
        self.table.iter().filter_map(|(key, value)| entry(key, value)).collect()
    }

    /// Returns each table inside this one with its name. Reports values of other types.
    pub(crate) fn sections(&self) -> Vec<(&'d str, Section<'d, 't>)> {
        let entry = |key: &'d Spanned<DeString<'t>>, value: &'d Spanned<DeValue<'t>>| {
            let name: &'d str = key.get_ref();
            let place = self.place(name);
            let Some(table) = value.get_ref().as_table() else {
                self.note(wrong_type(place, "a table", value.get_ref()));
                return None;
            };
            Some((name, Section::new(self.document, place, table)))
        };
        self.table.iter().filter_map(|(key, value)| entry(key, value)).collect()
    }

    /// Reports every key that was not read.
    pub(crate) fn finish(&self) {
        let known = self.known.borrow();
        #[cfg(test)]
        crate::reference::record_known(&self.path, &known);

        for key in self.table.keys() {
            let name: &str = key.get_ref();
            if !known.contains(&name) {
                let mut keys = known.clone();
                keys.sort_unstable();
                keys.dedup();
                let finding = Finding::error("unknown-key", self.place(name), "unknown key");
                self.note(finding.hint(did_you_mean(name, "keys here", keys.iter().copied())));
            }
        }
    }

    pub(crate) fn missing(&self, key: &str, example: &str) {
        let finding = Finding::error("missing-key", self.place(key), "is missing");
        self.note(finding.hint(format!("add {example}")));
    }

    fn typed<T>(
        &self,
        key: &'static str,
        wanted: &str,
        read: impl FnOnce(&'d DeValue<'t>) -> Option<T>,
    ) -> Option<T> {
        let value = self.value(key)?;
        let typed = read(value);
        if typed.is_none() {
            self.note(wrong_type(self.place(key), wanted, value));
        }
        typed
    }
}

fn whole_number(value: &DeValue<'_>) -> Option<i64> {
    let number = value.as_integer()?;
    i64::from_str_radix(number.as_str(), number.radix()).ok()
}

/// Does not show the value itself: it may be a secret that was put in the wrong place.
fn wrong_type(place: String, wanted: &str, value: &DeValue<'_>) -> Finding {
    let found = type_word(value);
    let message = if wanted == found {
        format!("is {found} out of range")
    } else {
        format!("has the wrong type: expected {wanted}, found {found}")
    };
    Finding::error("wrong-type", place, message)
}

//! Locales, and the orders in which databases sort text.

use serde::{Deserialize, Serialize};

use crate::names::checked;
use crate::{Sql, sql};

checked!(
    /// The name of a locale of the C library or of ICU.
    Locale,
    "the name of a locale",
    |text| {
        let is_allowed = |c: char| c.is_ascii_alphanumeric() || "._-@=;".contains(c);
        (1..=100).contains(&text.len()) && text.chars().all(is_allowed)
    }
);

impl Locale {
    /// Returns the C library's name for this locale on the platform, where all text is UTF-8.
    #[must_use]
    pub fn in_utf8(&self) -> Self {
        match self.0.split(['.', '@']).next().unwrap_or_default() {
            "C" | "POSIX" if !self.0.contains('.') => Self("C".to_owned()),
            language => Self(format!("{language}.UTF-8")),
        }
    }

    /// Returns whether every node has this locale of the C library.
    pub fn is_built_in(&self) -> bool {
        ["C", "C.UTF-8"].contains(&self.in_utf8().as_str())
    }
}

/// How a database sorts text.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase", deny_unknown_fields)]
pub enum SortOrder {
    /// ICU's root locale, which suits most languages.
    #[default]
    Platform,
    Icu(Locale),
    Builtin(Locale),
    Libc {
        collate: Locale,
        ctype: Locale,
    },
}

impl SortOrder {
    /// Returns the order in which one locale of the C library both sorts and classifies letters.
    pub fn libc(locale: &Locale) -> Self {
        Self::Libc { collate: locale.in_utf8(), ctype: locale.in_utf8() }
    }

    /// Returns its options for `CREATE DATABASE`.
    pub fn options(&self) -> Sql {
        match self {
            Self::Platform => "LOCALE_PROVIDER icu ICU_LOCALE 'und'".into(),
            Self::Icu(locale) => sql!("LOCALE_PROVIDER icu ICU_LOCALE {}", locale),
            Self::Builtin(locale) => sql!("LOCALE_PROVIDER builtin BUILTIN_LOCALE {}", locale),
            Self::Libc { collate, ctype } => sql!(
                "LOCALE_PROVIDER libc LC_COLLATE {} LC_CTYPE {}",
                collate.in_utf8(),
                ctype.in_utf8()
            ),
        }
    }

    /// Returns the locales of the C library that it needs.
    pub fn libc_locales(&self) -> Vec<&Locale> {
        match self {
            Self::Libc { collate, ctype } => vec![collate, ctype],
            Self::Platform | Self::Icu(_) | Self::Builtin(_) => Vec::new(),
        }
    }

    /// Returns the name of the locale that decides the order.
    pub fn name(&self) -> &str {
        match self {
            Self::Platform => "und",
            Self::Icu(locale) | Self::Builtin(locale) | Self::Libc { collate: locale, .. } => {
                locale.as_str()
            }
        }
    }
}

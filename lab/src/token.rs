//! The token of a lab's API.

use std::fmt;

use ennead_model::sha256_hex;
use rand::RngExt as _;
use rand::distr::Alphanumeric;

/// Length of a token in characters. Source: the cloud's own tokens.
const TOKEN_LENGTH: usize = 64;

/// A token for the API. It is never logged.
#[derive(Clone, PartialEq, Eq)]
pub struct LabToken(String);

impl LabToken {
    pub(crate) fn new(text: String) -> Self {
        Self(text)
    }

    pub(crate) fn random() -> Self {
        let letters = rand::rng().sample_iter(Alphanumeric).take(TOKEN_LENGTH);
        Self(letters.map(char::from).collect())
    }

    /// Returns the text for requests.
    pub fn text(&self) -> &str {
        &self.0
    }

    /// Returns whether the text matches the token. Compares digests, so that the duration reveals
    /// nothing.
    pub(crate) fn is(&self, text: &str) -> bool {
        sha256_hex(&self.0) == sha256_hex(text)
    }
}

impl fmt::Debug for LabToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LabToken").finish_non_exhaustive()
    }
}

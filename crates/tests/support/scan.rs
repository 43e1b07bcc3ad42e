//! Searches texts for a vault's secrets, both as plain text and in base64.

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD_NO_PAD, URL_SAFE_NO_PAD};
use camino::Utf8Path;
use ennead_vault::VaultFiles;
use secrecy::ExposeSecret as _;

use super::Place;

/// Minimum length of pieces to search for. Shorter ones could occur by chance. In base64, pieces of
/// this length have at least 20 characters.
const PIECE_CHARS_MIN: usize = 16;

/// The secrets of a vault, as plain text and in base64.
pub struct Scan {
    /// The name of the secret with the encoding, and the text to search for.
    forms: Vec<(String, String)>,
}

impl Scan {
    /// Opens the vault of a place the way `ennead` does.
    pub fn of(place: &Place) -> Self {
        let dir = Utf8Path::from_path(place.path()).unwrap();
        let mut files = VaultFiles::beside(&dir.join("ennead.toml"), &dir.join(".config"));
        let texts = files.load().unwrap().secret_texts();
        let texts: Vec<_> =
            texts.iter().map(|(name, text)| (&**name, text.expose_secret())).collect();
        Self::for_texts(&texts)
    }

    /// Creates a scan for texts, which are given with their names.
    pub fn for_texts(texts: &[(&str, &str)]) -> Self {
        let mut forms = Vec::new();
        for (name, text) in texts {
            let pieces = pieces(text);
            assert!(!pieces.is_empty(), "{name} is too short to be looked for");

            // A key may be encoded as a whole, including its line breaks.
            add_base64(&mut forms, name, text.trim());
            for piece in pieces {
                add_base64(&mut forms, name, piece);
                forms.push(((*name).to_owned(), piece.to_owned()));
            }
        }

        Self { forms }
    }

    /// Returns whether a text is one of the secrets.
    pub fn knows(&self, text: &str) -> bool {
        self.forms.iter().any(|(name, form)| form == text && !name.contains(','))
    }

    /// Excludes the secrets that are allowed in a text.
    #[must_use]
    pub fn without(mut self, allowed: impl Fn(&str) -> bool) -> Self {
        self.forms.retain(|(name, _)| !allowed(name.split(',').next().unwrap_or(name)));
        self
    }

    /// Returns which secrets are in a text, and in which encodings, without duplicates.
    pub fn found_in(&self, text: &str) -> Vec<String> {
        let matches = self.forms.iter().filter(|(_, form)| text.contains(form));
        let mut found: Vec<String> = matches.map(|(name, _)| name.clone()).collect();
        found.sort();
        found.dedup();
        found
    }
}

/// Returns the lines of a text that are secret and long enough. Excludes the BEGIN and END lines of
/// PEM, and a key's first line, which is the same for all keys of the same type.
fn pieces(text: &str) -> Vec<&str> {
    let is_pem = text.contains("-----BEGIN");
    let lines = text.lines().map(str::trim).filter(|line| !line.starts_with("-----"));
    let lines: Vec<&str> = lines.filter(|line| line.len() >= PIECE_CHARS_MIN).collect();
    lines.into_iter().skip(usize::from(is_pem)).collect()
}

/// Adds the text in base64, in both alphabets and for each of the three possible offsets in a
/// longer text. Omits the characters at both ends, which depend on the surrounding text.
fn add_base64(forms: &mut Vec<(String, String)>, name: &str, text: &str) {
    for shift in 0..3 {
        let padded = [vec![0; shift], text.as_bytes().to_vec()].concat();
        for encoded in [STANDARD_NO_PAD.encode(&padded), URL_SAFE_NO_PAD.encode(&padded)] {
            let begin = if shift == 0 { 0 } else { shift + 1 };
            let end = if padded.len() % 3 == 0 { encoded.len() } else { encoded.len() - 1 };
            forms.push((format!("{name}, in base64"), encoded[begin..end].to_owned()));
        }
    }
}

#[test]
fn a_secret_is_found_in_plain_text_and_in_base64_and_other_texts_are_not() {
    let secret = "pa-ss_word~with/slash+plus=";
    let scan = Scan::for_texts(&[("one", secret)]);
    let base64 = |text: String| URL_SAFE_NO_PAD.encode(text);

    for text in [
        format!("password={secret}\n"),
        format!("Basic {}", STANDARD_NO_PAD.encode(format!("user:{secret}"))),
        base64(format!("x{secret}y")),
        base64(format!("xy{secret}z")),
        base64(format!("xyz{secret}")),
    ] {
        assert!(!scan.found_in(&text).is_empty(), "{text}");
    }

    for text in
        ["", "nothing", "pa-ss_word~with", &base64("another text of the same length".into())]
    {
        assert_eq!(scan.found_in(text), Vec::<String>::new(), "{text}");
    }
}

//! Reads every text that a user gives to ennead: UTF-8, or UTF-16 with a byte order mark.

use std::io::{self, ErrorKind, Read};

use camino::Utf8Path;
use thiserror::Error;

/// The limit of a spec, a Compose file and their like, in bytes.
pub const SETTINGS_MAX: u64 = 4 << 20;
/// The limit of a migration or a baseline.
pub const SQL_MAX: u64 = 256 << 20;

#[derive(Debug, Error)]
#[error("cannot read {name}: {why}")]
pub struct InputError {
    name: String,
    why: String,
}

/// Reads a file of at most `limit` bytes; `None` if it does not exist.
#[expect(clippy::disallowed_methods, reason = "this is the access to files")]
pub fn file(path: &Utf8Path, limit: u64) -> Result<Option<String>, InputError> {
    let text = match std::fs::File::open(path) {
        Ok(file) => text(file, limit),
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        Err(error) => Err(error.to_string()),
    };
    text.map(Some).map_err(|why| InputError { name: path.to_string(), why })
}

/// Reads a file of at most [`SETTINGS_MAX`].
pub fn settings(path: &Utf8Path) -> Result<Option<String>, InputError> {
    file(path, SETTINGS_MAX)
}

/// Reads standard input to its end.
pub fn piped(limit: u64) -> Result<String, InputError> {
    text(io::stdin().lock(), limit).map_err(|why| InputError { name: "standard input".into(), why })
}

fn text(source: impl Read, limit: u64) -> Result<String, String> {
    let mut bytes = Vec::new();
    source.take(limit + 1).read_to_end(&mut bytes).map_err(|error| error.to_string())?;
    if bytes.len() as u64 > limit {
        let (count, unit) =
            if limit < 1 << 20 { (limit >> 10, "KiB") } else { (limit >> 20, "MiB") };
        return Err(format!("it is larger than {count} {unit}, which is the limit"));
    }

    let (text, _, is_damaged) = encoding_rs::UTF_8.decode(&bytes);
    let is_wrong = |letter| letter == '\0' || is_damaged && letter == char::REPLACEMENT_CHARACTER;
    match text.lines().position(|line| line.contains(is_wrong)) {
        Some(index) => Err(format!("line {} is not UTF-8 text; save it as UTF-8", index + 1)),
        None => Ok(text.into_owned()),
    }
}

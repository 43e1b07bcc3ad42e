//! Reads the JSON of every format that ennead has written.

use serde::Deserialize;
use serde_json::{Value, json};

use crate::contents::{FORMAT_VERSION, Vault};
use crate::sealed::OpenFailure;

/// What every format contains.
#[derive(Deserialize)]
struct Header {
    format_version: u32,
}

pub(super) fn read(json: &str) -> Result<Vault, OpenFailure> {
    // serde's message could contain a value, so only the position is reported.
    let damaged = |error: serde_json::Error| {
        OpenFailure::Damaged(format!("it is not a vault, at character {}", error.column()))
    };

    let Header { format_version } = serde_json::from_str(json).map_err(damaged)?;
    if format_version > FORMAT_VERSION {
        return Err(OpenFailure::Newer(format_version));
    }
    if format_version == FORMAT_VERSION {
        return serde_json::from_str(json).map_err(damaged);
    }

    let mut vault = serde_json::from_str(json).map_err(damaged)?;
    migrate(&mut vault);
    serde_json::from_str(&vault.to_string()).map_err(damaged)
}

/// Adds the fields that an older format may lack.
fn migrate(vault: &mut Value) {
    add(vault, "revision", json!(0));
    add(vault, "history", json!([]));

    for path in ["/authority", "/overlap/other"] {
        if let Some(authority) = vault.pointer_mut(path) {
            add(authority, "number", json!(1));
            // `Vault::ensure_present` signs it, and has it saved: no two signatures are the same.
            add(authority, "for_etcd", json!(""));
        }
    }

    let leaves = vault.get_mut("leaves").and_then(Value::as_object_mut);
    for leaf in leaves.into_iter().flat_map(|leaves| leaves.values_mut()) {
        add(leaf, "issuer", json!(1));
    }
}

fn add(object: &mut Value, field: &str, default: Value) {
    if let Some(object) = object.as_object_mut() {
        object.entry(field).or_insert(default);
    }
}

#[cfg(test)]
mod tests {
    use ennead_model::RefKind;

    use super::*;
    use crate::Requirements;
    use crate::sealed::{open, read_identities, seal};

    /// Each was written by the last ennead with that format, for the identity beside them.
    const STORED: [(u32, &[u8]); 4] = [
        (2, include_bytes!("formats/2.age")),
        (4, include_bytes!("formats/4.age")),
        (5, include_bytes!("formats/5.age")),
        (6, include_bytes!("formats/6.age")),
    ];

    /// Returns whether `whole` has every value of `part`, at the same place.
    fn contains(whole: &Value, part: &Value) -> bool {
        match part.as_object() {
            Some(part) => part.iter().all(|(key, part)| contains(&whole[key], part)),
            None => whole == part,
        }
    }

    #[test]
    fn every_format_opens_whole_and_is_written_as_the_current_one() {
        let identities = read_identities(include_str!("formats/identity.txt"));
        let plain = |sealed: &[u8]| -> Value {
            serde_json::from_slice(&age::decrypt(&identities[0], sealed).unwrap()).unwrap()
        };

        for (format, sealed) in STORED {
            let mut stored = plain(sealed);
            assert_eq!(stored["format_version"], format);

            let mut vault = open(sealed, &identities).unwrap();
            let wanted = Requirements::nothing(vault.platform().unwrap(), []);
            vault.ensure_present(&wanted, "2027-01-01T00:00:00Z".parse().unwrap()).unwrap();
            assert!(vault.value(RefKind::Ca, "etcd").unwrap().contains("CERTIFICATE"), "{format}");

            stored["format_version"] = FORMAT_VERSION.into();
            assert!(contains(&plain(&seal(&vault, &identities).unwrap()), &stored), "{format}");
        }
    }
}

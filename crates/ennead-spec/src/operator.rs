//! The `[operator]` table: whose SSH keys may log in to the nodes, besides that of ennead itself.

use ennead_model::Finding;
use serde::Deserialize;
use toml::Spanned;

use crate::spec::OperatorSpec;
use crate::text::Section;

/// Reads the table.
pub(crate) fn read_operator(section: Option<&Section<'_, '_>>) -> OperatorSpec {
    let Some(section) = section else { return OperatorSpec::default() };

    let mut keys = Vec::new();
    for (place, key) in section.texts("ssh_public_keys") {
        if key.contains("PRIVATE KEY") {
            let message = "the spec contains a private key, but specs are copied and kept in git";
            section.note(
                Finding::error("private-key-in-spec", place, message)
                    .hint("put the line of the .pub file here, and create a new key pair"),
            );
        } else if ssh_key::PublicKey::from_openssh(key).is_err() {
            section.note(
                Finding::error("bad-ssh-key", place, "this is not an OpenSSH public key")
                    .hint("one line such as ssh-ed25519 AAAA... name, as in ~/.ssh/id_ed25519.pub"),
            );
        } else {
            keys.push(key.trim().to_owned());
        }
    }

    section.finish();
    OperatorSpec { ssh_public_keys: keys }
}

/// Returns the text of a spec without these SSH keys, and otherwise as it was. Returns `None` if it
/// has no list of keys, or if the result would not be TOML.
pub fn without_ssh_keys(text: &str, unwanted: &[&str]) -> Option<String> {
    #[derive(Deserialize)]
    struct Document {
        operator: Table,
    }
    #[derive(Deserialize)]
    struct Table {
        ssh_public_keys: Vec<Spanned<String>>,
    }

    let keys = toml::from_str::<Document>(text).ok()?.operator.ssh_public_keys;
    let mut text = text.to_owned();
    for key in keys.iter().rev().filter(|key| unwanted.contains(&key.get_ref().trim())) {
        let (before, after) = (&text[..key.span().start], &text[key.span().end..]);
        let after = after.trim_start().strip_prefix(',').unwrap_or(after).trim_start_matches(' ');

        // A key on a line of its own takes the line with it.
        text = match before.trim_end_matches(' ').strip_suffix('\n') {
            Some(before) if after.starts_with('\n') => format!("{before}{after}"),
            _ => format!("{before}{after}"),
        };
    }
    toml::from_str::<Document>(&text).is_ok().then_some(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_leaves_its_list_and_nothing_else_changes() {
        let spec = |list: &str| format!("# 'a'\n[operator]\nssh_public_keys = {list}\n");
        for (before, after) in [
            ("['a']", "[]"),
            ("['a', \"b\", 'a']", "[\"b\", ]"),
            ("[\n  'b', # Bert\n  'a',\n  'c',\n]", "[\n  'b', # Bert\n  'c',\n]"),
        ] {
            assert_eq!(without_ssh_keys(&spec(before), &["a"]), Some(spec(after)));
        }
    }
}

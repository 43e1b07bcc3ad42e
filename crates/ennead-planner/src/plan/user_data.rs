//! A new server's user data, which contains only its name and its SSH host key.
//!
//! The host key is generated before the server exists, so that even the first connection is
//! verified. Everything else is sent later over SSH, because every process on the server can read
//! its user data.
//!
//! `ssh_genkeytypes` is omitted on purpose: cloud-init generates no keys if `ssh_keys` is given,
//! and its schema rejects an empty list. Source: cloud-init `cc_ssh`, versions 22.4 and 25.1.

use ennead_model::user_data::render_user_data;
use ennead_model::{Node, Ref, RefKind};
use serde_json::{Value, json};

/// Returns the user data of a node's server. The host key in it is a reference; see
/// [`ennead_model::user_data::resolve_user_data`].
pub fn user_data(node: &Node) -> String {
    render_user_data(&settings(node))
}

/// Returns the user data for a rebuild. By default, the cloud authorizes the key that the server
/// was created with, but `secret rotate --all` may have retired that key since.
pub(super) fn user_data_for_rebuild(node: &Node) -> String {
    let operator = Ref::new(RefKind::OperatorPublicKey, "platform").to_string();
    let mut settings = settings(node);
    if let Value::Object(settings) = &mut settings {
        settings.insert("allow_public_ssh_keys".to_owned(), json!(false));
        settings.insert("ssh_authorized_keys".to_owned(), json!([operator]));
    }
    render_user_data(&settings)
}

fn settings(node: &Node) -> Value {
    json!({
        "hostname": node.name,
        "manage_etc_hosts": false,
        "disable_root": false,
        "ssh_pwauth": false,
        "ssh_deletekeys": true,
        "ssh_keys": {
            "ed25519_private": Ref::new(RefKind::HostKey, &node.name).to_string(),
            "ed25519_public": Ref::new(RefKind::HostPublicKey, &node.name).to_string(),
        },
    })
}

#[cfg(test)]
mod tests {
    use ennead_model::reference::references;
    use ennead_model::user_data::USER_DATA_BYTES_MAX;
    use ennead_model::{NodeName, SiteName, TierName};

    use super::*;

    #[test]
    fn user_data_holds_the_host_key_by_reference_and_no_other_secret() {
        let node = Node {
            name: NodeName::new("n1").unwrap(),
            site: SiteName::new("s").unwrap(),
            tier: TierName::new("t").unwrap(),
            server_type: "ccx13".to_owned(),
            address: [10, 1, 0, 11].into(),
            memory_bytes: 0,
            cores: 2,
            components: std::collections::BTreeSet::default(),
            backups: false,
        };

        let text = user_data(&node);
        let kinds: Vec<RefKind> = references(&text).unwrap().iter().map(|r| r.kind).collect();
        assert_eq!(kinds, [RefKind::HostKey, RefKind::HostPublicKey]);
        assert!(text.len() < USER_DATA_BYTES_MAX / 8);
    }
}

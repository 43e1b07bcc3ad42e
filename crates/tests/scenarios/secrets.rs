//! Tests that no secret of the vault is where others could read it.

use std::collections::BTreeMap;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use super::lab::TestLab;
use ennead_tests::command_output;
use ennead_tests::scan::Scan;

/// Fails if a secret is in a plan, a log, a list of processes, or a file that anyone can read.
pub(super) fn expect_no_secret_outside(lab: &TestLab) {
    let scan = Scan::of(&lab.place);
    let mut places = BTreeMap::new();
    places.insert("plan".to_owned(), lab.run("plan --json").out);
    places.insert("status".to_owned(), lab.run("-vv status --json").err);
    places.insert("processes here".to_owned(), command_output("ps", &["-eww", "-o", "args"]));
    places.insert("daemon.log".to_owned(), text(&lab.place.lab_dir().join("daemon.log")));

    for (_, node, _) in lab.place.servers() {
        let journal = lab.on_ok(&node, "journalctl --no-pager -o cat");
        assert!(journal.len() > 1000, "{node} has a journal");
        places.insert(format!("journal of {node}"), journal);
        places.insert(format!("processes of {node}"), lab.on_ok(&node, "ps -eww -o args"));
        let readable = "find /etc /opt/ennead /var/lib /usr/local -xdev -type f -perm -o=r \
                        -newer /etc/machine-id -size -200k -exec cat {} + 2>/dev/null || true";
        places.insert(format!("readable files of {node}"), lab.on_ok(&node, readable));
    }

    for (place, text) in &places {
        assert_eq!(scan.found_in(text), Vec::<String>::new(), "{place}");
    }

    expect_state_holds_only_what_the_cloud_was_given(lab);
    for file in ["state.json", "token"] {
        let mode = std::fs::metadata(lab.place.lab_dir().join(file)).unwrap().permissions();
        assert_eq!(mode.mode() & 0o077, 0, "{file} is for its owner only");
    }
}

/// The lab's state contains the same data as the real cloud would. That includes each server's host
/// key, which is in the user data, but no other secret.
fn expect_state_holds_only_what_the_cloud_was_given(lab: &TestLab) {
    let dir = lab.place.lab_dir();
    let is_host_key = |name: &str| name.starts_with("@{host-key:");
    expect_without(lab, &dir.join("lab.json"), |_| false);
    expect_without(lab, &dir.join("token"), |_| false);
    expect_without(lab, &dir.join("state.json"), is_host_key);

    for (id, node, _) in lab.place.servers() {
        let own_key = format!("@{{host-key:{node}}}");
        expect_without(lab, &dir.join(format!("servers/{id}/server.json")), |name| name == own_key);
    }
}

fn expect_without(lab: &TestLab, path: &Path, allowed: impl Fn(&str) -> bool) {
    let found = Scan::of(&lab.place).without(allowed).found_in(&text(path));
    assert_eq!(found, Vec::<String>::new(), "{}", path.display());
}

fn text(path: &Path) -> String {
    String::from_utf8_lossy(&std::fs::read(path).unwrap()).into_owned()
}

//! Checks the rules of every case of the firewall with `nft`, in its own network namespace.

#![expect(
    clippy::unwrap_used,
    clippy::disallowed_methods,
    reason = "a test reads its cases and runs nft"
)]

use std::path::Path;
use std::process::{Command, Stdio};

/// Reads the rules from the snapshot of a case.
fn rules(snapshot: &str) -> &str {
    let (_, rest) = snapshot.split_once("=== /etc/ennead/firewall.nft ").unwrap();
    let (_, rest) = rest.split_once('\n').unwrap();
    rest.split_once("\n=== ").map_or(rest, |(rules, _)| rules)
}

/// Runs a script in a new network namespace, which is deleted when the script ends.
fn in_namespace(script: &str, input: &Path) -> std::process::Output {
    let mut unshare = Command::new("unshare");
    unshare.args(["--net", "sh", "-c", script, "sh"]).arg(input).stdin(Stdio::null());
    unshare.output().unwrap()
}

fn require_nft() {
    let mut unshare = Command::new("unshare");
    unshare.args(["--net", "nft", "list", "tables"]).stdout(Stdio::null()).stderr(Stdio::null());
    let works = unshare.status().is_ok_and(|status| status.success());
    assert!(works, "NOT RUN: nft or the right to create a network namespace is missing");
}

#[test]
fn nft_accepts_the_rules_and_always_lists_them_the_same() {
    require_nft();

    let cases = Path::new(env!("CARGO_MANIFEST_DIR")).join("src/firewall/cases");
    let directory = tempfile::tempdir().unwrap();
    let mut checked = 0;
    for entry in std::fs::read_dir(cases).unwrap() {
        let path = entry.unwrap().path();
        let name = path.file_stem().unwrap().to_str().unwrap();
        if path.extension().is_none_or(|it| it != "snap") || name == "wrong-options" {
            continue;
        }

        let file = directory.path().join(name);
        std::fs::write(&file, rules(&std::fs::read_to_string(&path).unwrap())).unwrap();

        // Loading the rules again keeps other tables, and always gives the same listing.
        let script = "set -e; nft add table inet other; nft --check --file \"$1\"
            nft --file \"$1\"; first=$(nft --stateless list table inet ennead)
            nft --file \"$1\"; test \"$first\" = \"$(nft --stateless list table inet ennead)\"
            nft list table inet other; nft list table inet ennead | grep -q 'policy drop'";
        let output = in_namespace(script, &file);
        let errors = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "{name}: {errors}");
        checked += 1;
    }

    assert_eq!(checked, 3);
}

/// Runs a script of this directory on the rules' template, in a network namespace of its own.
/// Returns what it prints.
fn probe(script: &str) -> String {
    require_nft();

    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let mut unshare = Command::new("unshare");
    unshare.args(["--net", "python3"]).arg(root.join("tests").join(script));
    let output = unshare.arg(root.join("src/firewall/templates/firewall.nft")).output().unwrap();
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{errors}");
    String::from_utf8_lossy(&output.stdout).into_owned()
}

#[test]
fn strangers_report_a_packet_as_too_big_only_for_public_ports() {
    assert_eq!(probe("too_big.py"), "https\n");
}

#[test]
fn a_node_resets_connections_from_before_a_power_loss_and_closed_ports_stay_silent() {
    assert_eq!(probe("forgotten.py"), "ConnectionResetError\nTimeoutError\n");
}

#[test]
fn containers_reach_only_ports_for_containers() {
    require_nft();

    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let snapshot = std::fs::read_to_string(root.join("src/firewall/cases/containers.snap"));
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), rules(&snapshot.unwrap())).unwrap();

    let mut unshare = Command::new("unshare");
    unshare.args(["--net", "--mount", "--pid", "--fork", "--kill-child", "sh"]);
    let output = unshare.arg(root.join("tests/containers.sh")).arg(file.path()).output().unwrap();
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{errors}");

    let reached = String::from_utf8(output.stdout).unwrap();
    let expected = "192.0.2.1:80 10.1.0.11:6443 169.254.20.10:53 node to 172.31.1.1 \
                    10.1.0.11 to 30100 10.1.0.11 to 30300 10.1.0.12 to 30300";
    // Only load balancers reach the port with a route.
    assert_eq!(reached.split_whitespace().collect::<Vec<_>>().join(" "), expected, "{errors}");
}

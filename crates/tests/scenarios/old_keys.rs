//! What a former operator tries with her old files. Each attempt returns whether each of her keys
//! gets in. Attempts on private ports run on a node, as if she were still inside the network.

use std::os::unix::fs::PermissionsExt as _;
use std::process::Command;

use camino::Utf8Path;
use ennead_components::kubernetes::apps::login_role;
use ennead_model::{DatabaseName, Ref, RefKind, RefResolver as _};
use ennead_vault::{Vault, VaultFiles};
use secrecy::ExposeSecret as _;

use super::lab::{TestLab, wait_until};
use super::vpn;
use ennead_tests::{Answer, Place};

/// Her home directory, with her last copy of the vault.
pub(super) const HERS: &str = "anna";

type Attempt = fn(&TestLab) -> Vec<bool>;

/// Each attempt, with the name of the check that it fails.
pub(super) const ATTEMPTS: [(&str, Attempt); 10] = [
    ("her identity does not open the new vault", |lab| vec![files(lab, "").load().is_ok()]),
    ("neither her SSH key nor the old vault's opens a node", log_in),
    ("her profile does not open the VPN", |lab| {
        vec![!vpn::reached(lab, &["10.1.0.11"]).is_empty()]
    }),
    ("the deploy key that she added opens nothing", deploy_key),
    ("an old certificate or token does not open Kubernetes", kubernetes),
    ("no old password opens the database", database),
    ("her session in the database has ended", |lab| vec![has_a_session(lab)]),
    ("no old password opens the cache", cache),
    ("the old passphrase does not open a new backup", backup),
    // Last, because a handshake that succeeds cuts the real node off for a while.
    ("a node's old keys open no tunnel between sites", tunnels),
];

/// Returns the vault in a directory, with her identity.
fn files(lab: &TestLab, directory: &str) -> VaultFiles {
    let dir = Utf8Path::from_path(lab.place.path()).unwrap();
    VaultFiles::beside(&dir.join(directory).join("ennead.toml"), &dir.join(HERS).join(".config"))
}

fn vault(lab: &TestLab, directory: &str) -> Vault {
    files(lab, directory).load().unwrap()
}

fn secret(lab: &TestLab, directory: &str, name: &str) -> String {
    vault(lab, directory).resolve(&Ref::new(RefKind::Secret, name)).unwrap()
}

/// Saves what she derives from the vault, and opens a session in the database.
pub(super) fn collect(lab: &TestLab) {
    let place = &lab.place;
    let key = vault(lab, HERS).operator_key().unwrap();
    place.put("anna/vault.key", key.expose_secret());
    let private = std::fs::Permissions::from_mode(0o600);
    std::fs::set_permissions(place.path().join("anna/vault.key"), private).unwrap();

    place.put("anna/tunnels", &lab.on_ok("rest", "grep ^PrivateKey /etc/wireguard/wg?.conf -H"));

    // This fails if an earlier run has created the account.
    place.run("kubectl create serviceaccount anna");
    let token = place.run("kubectl create token anna --duration=240h");
    place.put("anna/token", token.succeeds().out.trim());

    let psql = psql(&logins(lab)[0]);
    lab.on_ok("data", &format!("systemd-run -E PGAPPNAME=anna sh -c 'sleep 99999 | {psql}'"));
    wait_until("she has a session", || has_a_session(lab));
}

/// Returns the command that runs a script on a node with one of her keys.
pub(super) fn ssh(lab: &TestLab, key: &str, node: &str, script: &str) -> Command {
    let status = lab.status();
    let found = status["nodes"].as_array().unwrap().iter().find(|it| it["name"] == node).unwrap();
    let options = "-F none -o BatchMode=yes -o IdentitiesOnly=yes -o StrictHostKeyChecking=no \
                   -o UserKnownHostsFile=/dev/null -l root -i";
    let mut ssh = lab.place.program("ssh", &options.split(' ').collect::<Vec<_>>());
    ssh.arg(format!("{HERS}/{key}")).args([found["public_ip"].as_str().unwrap(), script]);
    ssh
}

fn log_in(lab: &TestLab) -> Vec<bool> {
    let mut opened = Vec::new();
    for key in ["own.key", "vault.key"] {
        for node in ["data", "rest"] {
            let answer = Answer::from(ssh(lab, key, node, "true").output().unwrap());
            assert!(answer.code == 0 || answer.err.contains("Permission denied"), "{answer:?}");
            opened.push(answer.code == 0);
        }
    }
    opened
}

fn deploy_key(lab: &TestLab) -> Vec<bool> {
    let ci = Place::new("ci", &lab.place.spec());
    let mut list = ci.command(&["app", "list"]);
    let output = list.env("ENNEAD_DEPLOY_KEY", lab.place.get("ci.key")).output().unwrap();

    // New host keys alone would stop this client, but not a plain `ssh`.
    let granted = lab.run("kubectl get configmap deploy-key.ci");
    vec![output.status.success(), granted.code == 0]
}

/// Poses as `rest`. She knows the other node's public keys of today, which are no secret.
fn tunnels(lab: &TestLab) -> Vec<bool> {
    let mut opened = Vec::new();
    for line in lab.place.get("anna/tunnels").lines() {
        let (path, old_key) = line.split_once(':').unwrap();
        let today = lab.on_ok("rest", &format!("sed 's|^PrivateKey.*|{old_key}|' {path}"));
        lab.place.put("anna/tunnel.conf", &today);

        let script = ["-c", include_str!("handshake.sh"), "sh", ennead_tests::binary()];
        let output = lab.place.program("sh", &script).arg("anna/tunnel.conf").output().unwrap();
        opened.push(Answer::from(output).succeeds().out == "yes\n");
    }
    opened
}

fn kubernetes(lab: &TestLab) -> Vec<bool> {
    let old = vault(lab, HERS);
    let part = |kind| old.resolve(&Ref::new(kind, "kubernetes-admin/rest")).unwrap();
    let login = format!("{}\n{}", part(RefKind::Cert), part(RefKind::Key));

    let bearer = format!("--oauth2-bearer {}", lab.place.get("anna/token"));
    let opens = |option: &str| {
        let curl = "curl -sko /dev/null -w '%{http_code}' https://10.2.0.21:6443/api";
        let script = format!("cat > /run/anna.pem; {curl} {option}");
        let answer =
            lab.place.ennead_with_input(&["ssh", "rest", "--", "sh", "-c", &script], &login);
        assert!(["200", "401"].contains(&answer.out.as_str()), "{answer:?}");
        answer.out == "200"
    };
    vec![opens("--cert /run/anna.pem"), opens(&bearer)]
}

/// Returns her logins as role, password and database: the application's, that of migrations,
/// and the platform's own.
fn logins(lab: &TestLab) -> [[String; 3]; 3] {
    let last = secret(lab, HERS, "database-visits");
    let role = |password: &str| login_role(&DatabaseName::new("visits").unwrap(), password);
    [
        [role(&last), last.clone(), "visits".to_owned()],
        ["visits_migrate".to_owned(), last, "visits".to_owned()],
        ["app".to_owned(), secret(lab, HERS, "postgres-app"), "app".to_owned()],
    ]
}

fn psql([role, password, database]: &[String; 3]) -> String {
    format!("PGPASSWORD={password} PGSSLMODE=require psql -w -h 10.1.0.11 -U {role} {database}")
}

/// Tries PostgreSQL itself, and the pooler.
pub(super) fn database(lab: &TestLab) -> Vec<bool> {
    let mut opened = Vec::new();
    for login in logins(lab) {
        for port in [5432, 6432] {
            let answer = lab.on("data", &format!("{} -p {port} -c SELECT", psql(&login)));
            let is_refused = answer.err.contains("FATAL") || answer.err.contains("ERROR");
            assert!(answer.code == 0 || is_refused, "{answer:?}");
            opened.push(answer.code == 0);
        }
    }
    opened
}

fn has_a_session(lab: &TestLab) -> bool {
    !lab.sql_on("data", "SELECT pid FROM pg_stat_activity WHERE application_name = 'anna'")
        .is_empty()
}

pub(super) fn in_replica(lab: &TestLab, script: &str) -> Answer {
    lab.place.ennead(&["app", "exec", "visits", "--", "/ennead/busybox", "sh", "-c", script])
}

/// Returns whether the cache accepts these arguments of `AUTH`.
pub(super) fn opens_the_cache(lab: &TestLab, login: &str) -> bool {
    let send = "/ennead/busybox nc -w 3 $REDIS_HOST $REDIS_PORT";
    let answer = in_replica(lab, &format!(r#"printf "AUTH {login}\r\nQUIT\r\n" | {send}"#));
    let is_open = answer.out.starts_with("+OK");
    assert!(is_open || answer.out.starts_with("-WRONGPASS"), "{answer:?}");
    is_open
}

fn cache(lab: &TestLab) -> Vec<bool> {
    let logins =
        [secret(lab, HERS, "cache-visits"), format!("admin {}", secret(lab, HERS, "valkey-admin"))];
    logins.iter().map(|login| opens_the_cache(lab, login)).collect()
}

fn backup(lab: &TestLab) -> Vec<bool> {
    lab.run("backup create").succeeds();
    let passphrase = secret(lab, HERS, "backup-passphrase");
    let script = ["ssh", "rest", "--", "sh", "-s", &passphrase];
    let answer = lab.place.ennead_with_input(&script, include_str!("old_passphrase.sh"));
    vec![answer.succeeds().out == "yes\n"]
}

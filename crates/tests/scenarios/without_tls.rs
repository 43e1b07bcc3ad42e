//! An application logs in to its database without TLS, and its neighbour cannot.

use ennead_components::PODS_ADDRESS;

use super::lab::TestLab;

/// Begins a login without TLS at the host `$0` and the port `$1`, to the database `$2`. Prints the
/// answer: a request for SCRAM, or a refusal.
const BEGIN: &str = r#"b=/ennead/busybox
size=$(printf %03o $((25 + ${#PGUSER} + ${#2})))
{ printf "\\000\\000\\000\\$size\\000\\003\\000\\000"
  printf 'user\000%s\000database\000%s\000\000' "$PGUSER" "$2"; $b sleep 2
} | $b timeout 3 $b nc "$0" "$1" | $b tr -cd ' -~'"#;

fn begin_login(lab: &TestLab, app: &str, [host, port, database]: [&str; 3]) -> String {
    let shell = ["app", "exec", app, "--", "/ennead/busybox", "sh", "-c", BEGIN];
    lab.place.ennead(&[&shell[..], &[host, port, database]].concat()).out
}

/// The pods have no client, so this runs the node's in their network.
const PSQL: &str = r"for process in /proc/[0-9]*; do
  grep -qz '^PGSSLMODE=disable$' $process/environ 2> /dev/null || continue
  login=$(tr '\0' '\n' < $process/environ | grep -E '^PG(PORT|USER|PASSWORD|DATABASE|SSLMODE)=')
  export $login PGHOST=$0
  exec nsenter --net=$process/ns/net psql -XAtc 'SELECT host(inet_client_addr())'
done";

pub(super) fn log_in(lab: &TestLab) {
    let pooled = "database = \"moved\"\npooling = \"transaction\"";
    let plain = "database = \"moved\"\ndatabase_tls = false";
    let change = |from, to| {
        lab.place.edit_spec(from, to);
        lab.run("deploy moved").succeeds();
    };

    change(pooled, plain);
    let session = lab.place.ennead(&["ssh", "rest", "--", "sh", "-c", PSQL, PODS_ADDRESS]);
    let direct = begin_login(lab, "moved", ["db.pair.internal", "5002", "postgres"]);
    let neighbour = ["5432", "5434"].map(|it| begin_login(lab, "evil", [PODS_ADDRESS, it, "evil"]));
    change(plain, pooled);

    // Only the tunnel has this address.
    assert_eq!(session.out, "127.0.0.2\n", "{session:?}");
    assert!(direct.contains("SCRAM-SHA-256"), "{direct}");
    assert!(neighbour[0].contains("no encryption") && neighbour[1].is_empty(), "{neighbour:?}");
}

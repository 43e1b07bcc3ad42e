//! An operator imports a Compose file. Then CI, which has neither the vault nor the cloud's token,
//! ships with a key.

use std::process::Command;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::{Value, json};

use super::checks::Checks;
use super::core::{build, visit_at};
use super::lab::{Platform, TestLab, wait_until};
use ennead_tests::{Answer, Exit, Place};

const OTHERS: &str = "[apps.other]\nsource = \"visits\"\nreplicas = 0\n\n\
    [apps.nightly]\nsource = \"visits\"\nschedule = \"0 3 1 1 *\"\ncommand = \"echo night work\"\n";
/// Servers that answer only if they get their `args`. The first has no HTTP port.
const SERVERS: &str = r#"
[apps.plain]
source = "plain"
replicas = 1
args = ["httpd", "-f", "-p", "7000", "-h", "/www"]
ports = [7000]
database = "plain"
collation = "C"
migrate = 'case $DATABASE_URL in postgres://plain_migrate:*) ;; *) exit 1 ;; esac'
environment = { DATABASE_URL = "postgres://${PGUSER}:${PGPASSWORD}@${PGHOST}:${PGPORT}/${PGDATABASE}" }

[apps.routed]
source = "plain"
replicas = 1
args = ["httpd", "-f", "-p", "7001", "-h", "/www"]
port = 7001
path = "/routed"
ports = [7001]
"#;
const SHELL: [&str; 4] = ["--", "/ennead/busybox", "sh", "-c"];

/// A CI job: a checkout and a deploy key.
struct Ci {
    place: Place,
    key: String,
}

/// Returns two servers without applications. They are in two sites, so that there are tunnels.
pub(super) fn platform() -> String {
    let (pair, _) = include_str!("pair.toml").split_once("[apps.").unwrap();
    let pair = pair.replace("\"main\"\ntier = \"rest\"", "\"other\"\ntier = \"rest\"");
    let site = "[sites.other]\nlocation = \"nbg1\"\nprivate_prefix = \"10.2.0.0/24\"\n";
    pair.replace("10.1.0.21", "10.2.0.21") + site
}

pub(super) fn checks() -> Checks {
    let mut checks = Checks::on(Platform::new(&platform()));
    checks.require("the platform comes up", TestLab::expect_up);
    checks.include(add);
    checks.include(super::people::add);
    checks
}

fn add(checks: &mut Checks) {
    checks.require("a Compose file is imported, deployed, and answers", import);
    checks.run("arguments, a replaced URL, TCP ports and a collation work", plain_server);

    checks.require("a deploy key is added", |lab| Ci::add(lab, "github"));
    let shipped = checks
        .run("a key deploys, and the version says what it is", |lab| ship(&Ci::new(lab, "github")));
    let ran = checks.after(&shipped, "a key runs commands and reads logs", |lab| {
        run_commands(&Ci::new(lab, "github"));
    });
    checks.after(&shipped, "a key rolls back", |lab| {
        let ci = Ci::new(lab, "github");
        ci.ennead(&["app", "rollback", "counter"]).succeeds();
        let versions = ci.ennead(&["app", "list", "counter", "--json"]).succeeds().json();
        assert_eq!(versions[1]["is_current"], true, "{versions}");
        assert!(visit_at(&lab.address(), 60).ends_with(" visits\n"));
    });

    checks.after(&ran, "a key searches only its own logs", search_logs);
    checks.run("a person reads one database under her name", super::vpn::personal_login);

    checks.run("a key cannot change settings", |lab| {
        let ci = Ci::new(lab, "github");
        build(&ci.place);
        ci.place.edit_spec("memory_mib = 256", "memory_mib = 300");
        let refused = ci.ennead(&["deploy"]).fails_with(Exit::Blocked);
        refused.expect_error("memory_mib").expect_hint("an operator");
    });
    checks.run("a key opens no other application", |lab| {
        let ci = Ci::new(lab, "github");
        for command in
            [&["deploy"][..], &["app", "rollback"], &["app", "list"], &["logs"], &["app", "run"]]
        {
            ci.ennead(&[command, &["other"]].concat())
                .fails_with(Exit::Usage)
                .expect_error("is not for other");
        }
        assert!(!ci.ennead(&["app", "list"]).succeeds().out.contains("other"));
    });
    checks.run("a key opens no shell and no tunnel", |lab| break_out(&Ci::new(lab, "github")));

    checks.after(&ran, "the audit log names the key, and who opened what", |lab| {
        lab.on_ok("data", "true");
        let runs = lab.run("audit show -n 100").succeeds().out;
        for (who, what) in [
            ("deploy key github", "deploy counter"),
            ("deploy key github", "run counter"),
            ("@", "ssh data"),
        ] {
            assert!(runs.lines().any(|it| it.contains(who) && it.contains(what)), "{runs}");
        }
        lab.run("audit verify --nodes").succeeds();
    });

    let removed =
        checks.run("a removed key stops working, also in the middle of a command", |lab| {
            let ci = Ci::new(lab, "github");
            let mut follow = ci.command(&["logs", "counter", "--follow"]).spawn().unwrap();
            ci.ennead(&["app", "list"]).succeeds();
            expect_limits(lab);

            lab.run("app deploy-key remove github").succeeds();
            ci.ennead(&["app", "list"]).fails_with(Exit::Usage).expect_error("deploy key");
            wait_until("the command ends", || follow.try_wait().unwrap().is_some());
        });
    checks.after(&removed, "an expired key stops working", |lab| {
        Ci::add(lab, "late");
        let late = Ci::new(lab, "late");

        let mut grant = lab.run("app deploy-key list --json").json()[0].take();
        grant["expires"] = "2020-01-01T00:00:00Z".into();
        let patch = json!({ "data": { "grant": grant.to_string() } }).to_string();
        let expire = ["kubectl", "patch", "configmap", "deploy-key.late", "-p", &patch];
        lab.place.ennead(&expire).succeeds();

        late.ennead(&["app", "list"]).fails_with(Exit::Usage).expect_error("no node accepts");
    });
}

/// Waits until a key's `logs --follow` runs in the slice for all keys.
fn expect_limits(lab: &TestLab) {
    let slice = "systemctl show --value -p MemoryMax -p TasksMax deploykeys.slice; \
                 ps -eo slice,args | grep '^deploykeys.slice .* logs'";
    wait_until("it runs within limits", || lab.on("rest", slice).code == 0);
    assert!(lab.on_ok("rest", slice).starts_with("402653184\n512\n"));
}

fn import(lab: &TestLab) {
    let place = &lab.place;
    build(place);
    place.put("compose.yaml", include_str!("../../ennead/tests/compose/env-file.yaml"));
    place.put("visits.env", include_str!("../../ennead/tests/compose/visits.env"));

    let import =
        ["app", "import", "compose.yaml", "--name", "counter", "--public", "counter=/visits"];
    let tables = place.ennead(&import).succeeds().out;
    place.put("ennead.toml", &format!("{}{tables}\n{OTHERS}", place.spec()));

    place.ennead_with_input(&["secret", "import", "counter"], &place.get("visits.env")).succeeds();
    place.run("deploy").succeeds();
    assert_eq!(visit_at(&lab.address(), 60), "1 visits\n");
}

fn plain_server(lab: &TestLab) {
    let (place, before) = (&lab.place, lab.place.spec());
    std::fs::create_dir_all(place.path().join("plain")).unwrap();
    place.put("plain/index.html", "plain\n");
    let dockerfile = "FROM scratch\nCOPY index.html /www/\nENTRYPOINT [\"/ennead/busybox\"]\n";
    place.put("plain/Dockerfile", dockerfile);
    place.put("ennead.toml", &format!("{before}{SERVERS}"));
    place.run("deploy plain routed").succeeds();

    let script = "for to in plain:7000 routed:7001 routed; do \
        /ennead/busybox wget -qO- http://$to/; done; echo ${DATABASE_URL%%:*}";
    let ran = place.ennead(&[&["app", "run", "plain"], &SHELL[..], &[script]].concat());
    assert_eq!(ran.succeeds().out, "plain\nplain\nplain\npostgres\n");

    let node_ports = "--output=jsonpath={.items[*].spec.ports[?(@.port!=80)].nodePort}";
    let open = place.ennead(&["kubectl", "get", "services", node_ports]).succeeds().out;
    assert_eq!(open.trim(), "", "workers offer further ports");

    // The error names what the database has, and so shows how it was created.
    place.edit_spec("collation = \"C\"", "collation = \"C.UTF-8\"");
    place
        .run("deploy plain")
        .fails_with(Exit::Blocked)
        .expect_error("LC_COLLATE C and LC_CTYPE C,");

    // Add a newline, because a deploy refuses a spec that is identical to one that a later spec has
    // replaced.
    place.put("ennead.toml", &format!("{before}\n"));
    place.run("deploy --prune").succeeds();
}

fn ship(ci: &Ci) {
    build(&ci.place);
    ci.place
        .put("visits/Dockerfile", &(ci.place.get("visits/Dockerfile") + "ENV EDITION=second\n"));

    let commit = "git init -q; git add visits; git -c user.name=a -c user.email=a@example.com commit -qm 'Count faster'";
    assert!(
        Command::new("sh")
            .args(["-c", commit])
            .current_dir(ci.place.path())
            .status()
            .unwrap()
            .success()
    );

    ci.ennead(&["deploy", "--dry-run"]).fails_with(Exit::Usage).expect_error("cannot show a plan");
    ci.ennead(&["deploy"]).succeeds();

    let version = &ci.ennead(&["app", "list", "counter", "--json"]).succeeds().json()[0];
    assert_eq!(
        (&version["subject"], &version["by"]),
        (&json!("Count faster"), &json!("deploy key github"))
    );
    assert_eq!((&version["has_changes"], &version["is_current"]), (&json!(false), &json!(true)));
}

fn run_commands(ci: &Ci) {
    let script = r#"echo "$EDITION $API_TOKEN"; exit 7"#;
    let ran = ci.ennead(
        &[&["app", "run", "counter", "--memory-mib", "600"], &SHELL[..], &[script]].concat(),
    );
    assert_eq!(ran.expect_code(7).out, "second to$ken from the file\n");
    ci.ennead(&[&["app", "run", "counter", "--detach"], &SHELL[..], &["true"]].concat()).succeeds();
    assert_eq!(ci.ennead(&["app", "run", "nightly"]).succeeds().out, "night work\n");
    assert!(ci.ennead(&["logs", "nightly"]).succeeds().out.contains("night work"));
}

/// Uses the key with plain `ssh`, as a thief would.
fn break_out(ci: &Ci) {
    let token = URL_SAFE_NO_PAD.decode(ci.key.strip_prefix("ennead-deploy-key-").unwrap()).unwrap();
    let token: Value = serde_json::from_slice(&token).unwrap();
    ci.place.put("key", token["private_key"].as_str().unwrap());

    let ssh = |arguments: &str| -> Answer {
        let options =
            "-i key -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null -o BatchMode=yes";
        let line = format!(
            "chmod 600 key; ssh {options} root@{} {arguments}",
            token["nodes"][0]["address"]
        );
        Command::new("sh").args(["-c", &line]).current_dir(ci.place.path()).output().unwrap().into()
    };

    for attempt in ["id", "'true; id'"] {
        ssh(attempt).fails_with(Exit::Usage).expect_error("opens no shell");
    }
    ssh("-s sftp").fails_with(Exit::Usage);
    assert!(ssh("-W 127.0.0.1:22").err.contains("administratively prohibited"));

    let put = json!({ "Put": { "app": "counter", "registry": 0, "blob": "../../other/blobs" } });
    ssh(&format!("request-{}", URL_SAFE_NO_PAD.encode(put.to_string())))
        .expect_error("is not a digest");
}

impl Ci {
    /// Adds a key, and stores it for [`Ci::new`].
    fn add(lab: &TestLab, name: &str) {
        let added = lab.place.ennead(&[
            "app",
            "deploy-key",
            "add",
            name,
            "--app",
            "counter",
            "--app",
            "nightly",
        ]);
        lab.place.put(&format!("{name}.key"), added.succeeds().out.trim());
    }

    /// Makes a fresh checkout, as each CI job does.
    fn new(lab: &TestLab, name: &str) -> Self {
        let place = Place::new("ci", &lab.place.spec());
        Self { place, key: lab.place.get(&format!("{name}.key")) }
    }

    fn command(&self, arguments: &[&str]) -> Command {
        let mut command = self.place.command(arguments);
        command.env("ENNEAD_DEPLOY_KEY", &self.key);
        command
    }

    fn ennead(&self, arguments: &[&str]) -> Answer {
        self.command(arguments).output().unwrap().into()
    }
}

fn search_logs(lab: &TestLab) {
    let ci = Ci::new(lab, "github");
    let search = |word| ci.ennead(&["logs", "nightly", "--since", "1h", word]);
    wait_until("the line is stored", || search("night").succeeds().out.contains("night work"));
    assert_eq!(search("publickey").succeeds().out, "");
    search("a:>1 or *").fails_with(Exit::Usage).expect_error("query language");
}

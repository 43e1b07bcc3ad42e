//! An application is added beside one that is in use, in the scenario `volumes`.

use std::time::{Duration, Instant};

use super::lab::{TestLab, wait_until};
use ennead_tests::command_output;

/// Returns the table of an application with a database and a cache, in the image of `notebook`.
fn app(name: &str, files: &str) -> String {
    format!(
        r#"
[apps.{name}]
source = "notebook"
command = "python /neighbour.py"
files = {{ "/neighbour.py" = "neighbour.py" }}
port = 8000
path = "/{name}"
replicas = 1
memory_mib = 64
database = "{name}"
cache = true
{files}
"#
    )
}

pub(super) fn add_an_application(lab: &TestLab) {
    let spec = lab.place.spec();
    lab.place.put("neighbour.py", include_str!("neighbour.py"));
    lab.place
        .put("ennead.toml", &(lab.place.spec() + &app("neighbour", "ephemeral = [\"/data\"]")));
    lab.run("deploy").succeeds();
    let address = lab.address();
    wait_until("the neighbour serves", || visit(&address, "neighbour") == "ok");
    let before = pods(lab);

    let newcomer = app("newcomer", "volumes = { uploads = \"/data\" }");
    lab.place.put("ennead.toml", &(lab.place.spec() + &newcomer));
    let fall = "the share of neighbour falls from";
    let checked = lab.run("check").succeeds();
    assert!(checked.out.contains(fall), "{}", checked.out);
    let previewed = lab.run("deploy --dry-run").succeeds();
    assert!(previewed.err.contains(fall), "{}", previewed.err);
    let plan = lab.run("plan").succeeds();
    assert!(plan.err.contains(fall), "{}", plan.err);

    let failures = failures_during(&address, || {
        lab.expect_up();
        lab.run("deploy").succeeds();
    });
    let after = pods(lab);
    wait_until("the newcomer serves", || visit(&address, "newcomer") == "ok");

    lab.put_spec_back(&spec);
    lab.run("deploy --prune").succeeds();
    lab.run("up --confirm starter-uploads").succeeds();
    assert!(failures.is_empty(), "{failures:#?}");
    assert_eq!(before, after);
    for text in ["adds the database newcomer", "adds the cache newcomer", "users notice none"] {
        assert!(plan.out.contains(text), "{text}: {}", plan.out);
    }
    assert!(!plan.out.contains("users can notice"), "{}", plan.out);
}

/// Makes a change while a client uses `neighbour`, and returns the requests that failed.
fn failures_during(address: &str, change: impl FnOnce()) -> Vec<String> {
    let (changing, changed) = std::sync::mpsc::channel::<()>();
    let client = move || {
        let (begun, mut failures, mut requests) = (Instant::now(), Vec::new(), 0);
        let pause = Duration::from_millis(200);
        while changed.recv_timeout(pause) == Err(std::sync::mpsc::RecvTimeoutError::Timeout) {
            let answer = visit(address, "neighbour");
            if answer != "ok" {
                failures.push(format!("after {:.1?}: {answer:.200}", begun.elapsed()));
            }
            requests += 1;
        }
        println!("{requests} requests, {} failed", failures.len());
        failures
    };

    std::thread::scope(|scope| {
        let client = scope.spawn(client);
        change();
        drop(changing);
        client.join().unwrap()
    })
}

/// Sends a POST, which load balancers do not repeat either.
fn visit(address: &str, app: &str) -> String {
    let resolve = format!("app.example.com:443:{address}");
    let url = format!("https://app.example.com/{app}");
    let options = ["-sk", "--noproxy", "*", "--max-time", "60", "--resolve", &resolve];
    let request = ["-XPOST", "--write-out", "%{errormsg}", &url];
    command_output("curl", &[&options[..], &request].concat())
}

/// Returns the running pods of the other applications, and how often each has restarted.
fn pods(lab: &TestLab) -> String {
    let pods = [
        "kubectl",
        "get",
        "pods",
        "--selector=pod-template-hash,app in (neighbour,notebook,reader)",
        "--output=custom-columns=:.metadata.name,:.status.containerStatuses[*].restartCount,\
         :.metadata.deletionTimestamp",
    ];
    let text = lab.place.ennead(&pods).succeeds().out;
    assert!(text.contains("neighbour-"), "{text}");

    let staying = text.lines().filter(|line| line.trim_end().ends_with("<none>"));
    staying.flat_map(str::split_whitespace).collect::<Vec<_>>().join(" ")
}

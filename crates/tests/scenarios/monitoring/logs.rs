//! Logs reach a real OpenSearch and a real Elasticsearch, which run on this machine.

use std::process::{Child, Command, Stdio};

use serde_json::{Value, json};

use super::{CONTROL, WORKER};
use crate::checks::Checks;
use crate::lab::{TestLab, in_repository, wait_until};
use ennead_tests::command_output;

const LINES: u64 = 100_000;
const TABLE: &str = "\n[components.elasticsearch]\n";
/// The port without TLS.
const STORE: &str = "http://127.0.0.1:19201";
const USER: &str = "nodes";
const PASSWORD: &str = "a #word";
const STREAM: &str = "logs-ennead-crm";

/// A program of the script `log-stores`. It is killed when this is dropped.
struct Started(Child);

impl Drop for Started {
    fn drop(&mut self) {
        // An error means that it has already exited.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

pub(super) fn add(checks: &mut Checks) {
    let sent =
        checks.run("100,000 lines reach OpenSearch once, after an outage and a power cut", send);
    checks.run("Elasticsearch takes lines with an API key, and hides none", send_with_a_key);
    checks.after(&sent, "without its URL, the sender of logs is removed", remove);
}

fn send(lab: &TestLab) {
    let script = |arguments: &[&str]| script("opensearch", arguments);
    let installed = script(&["install"]).status().unwrap();
    assert!(installed.success(), "NOT RUN: cannot install OpenSearch and Java 25");

    // Its account cannot enter the lab's directory.
    let directory = tempfile::tempdir_in("/var/tmp").unwrap();
    let path = directory.path().to_str().unwrap();
    let start = |part: &str| Started(script(&[part, path]).spawn().unwrap());
    let address = own_address(lab);
    assert!(script(&["prepare", path, &address, USER, PASSWORD]).status().unwrap().success());

    // Nodes cannot reach it until its front runs.
    let mut store = start("store");
    turn_on(lab, path, &format!("user = \"{USER}\""), "a%20%23word");
    let service = write_lines(lab);
    expect_the_alert(lab);
    wait_until_it_answers(&mut store);
    let _front = start("front");

    let numbered = format!("service.name:{service}");
    wait_until("the first lines arrive", || count(&numbered) > 0);
    assert!(count(&numbered) < LINES, "all lines arrived before the faults");
    drop(store);
    lab.power(&[CONTROL], "poweroff", "off");
    let mut store = start("store");
    lab.power(&[CONTROL], "poweron", "running");
    wait_until_it_answers(&mut store);

    // Lines are sent in their order, so after this one, no copy of an earlier one can follow.
    wait_until("the node answers", || {
        lab.on(CONTROL, &format!("logger -t end{service} .")).code == 0
    });
    wait_until("a new line arrives", || count(&format!("service.name:end{service}")) > 0);
    wait_until("all lines can be found", || count(&numbered) >= LINES);
    let found = numbers(&numbered);
    assert!(found.iter().copied().eq(1..=LINES), "lines are missing or doubled: {}", found.len());

    expect_fields();
    refuse_a_line(lab);
}

fn send_with_a_key(lab: &TestLab) {
    let script = |arguments: &[&str]| script("elasticsearch", arguments);
    assert!(script(&["install"]).status().unwrap().success(), "NOT RUN: no Elasticsearch");
    let directory = tempfile::tempdir_in("/var/tmp").unwrap();
    let path = directory.path().to_str().unwrap();
    let prepare = ["prepare", path, &own_address(lab), USER, PASSWORD];
    assert!(script(&prepare).status().unwrap().success());
    let mut store = Started(script(&["store", path]).spawn().unwrap());
    let _front = Started(script(&["front", path]).spawn().unwrap());
    wait_until_it_answers(&mut store);

    // As from version 9.2 on, a line that the mapping refuses is put aside.
    let name = json!({ "orchestrator.resource.name": { "type": "long" } });
    let options = json!({ "failure_store": { "enabled": true } });
    let template = json!({
        "index_patterns": ["logs-*-*"], "data_stream": {}, "priority": 100,
        "template": { "data_stream_options": options, "mappings": { "properties": name } },
    });
    assert_eq!(put("_index_template/logs", &template)["acknowledged"], true);

    // The privileges of the guide.
    let indices = json!([{ "names": [STREAM], "privileges": ["create_doc", "auto_configure"] }]);
    let key = json!({ "name": "nodes", "role_descriptors": { "nodes": { "indices": indices } } });
    turn_on(lab, path, "", put("_security/api_key", &key)["encoded"].as_str().unwrap());

    lab.on_ok(CONTROL, r"logger ordinary; printf 'MESSAGE=unfit\nPOD=text\n' | logger --journald");
    wait_until("a line arrives", || count("message:ordinary") == 1);
    wait_until("the refused text arrives", || count("message:unfit AND message:refused") == 1);
    let warning = format!("has refused lines of {CONTROL}");
    wait_until("`status` warns", || lab.run("status").out.contains(&warning));
}

fn put(path: &str, body: &Value) -> Value {
    let answer = ask(path, &["-XPUT", "--json", &body.to_string()]);
    assert!(answer["error"].is_null(), "{path}: {answer}");
    answer
}

fn script(store: &str, arguments: &[&str]) -> Command {
    let mut command = Command::new(in_repository("crates/tests/scenarios/monitoring/log-stores"));
    command.arg(store).args(arguments).stdin(Stdio::null()).stdout(std::io::stderr());
    command
}

/// Returns this machine's address on the lab's internet.
fn own_address(lab: &TestLab) -> String {
    let route = command_output("ip", &["route", "get", &lab.address()]);
    route.split_whitespace().skip_while(|word| *word != "src").nth(1).unwrap().to_owned()
}

fn spec_without_the_table(lab: &TestLab) -> String {
    lab.place.spec().split(TABLE).next().unwrap().to_owned()
}

/// `directory` is that of the store, and `login` a line for the spec.
fn turn_on(lab: &TestLab, directory: &str, login: &str, secret: &str) {
    let ca = std::fs::read_to_string(format!("{directory}/ca.pem")).unwrap();
    let keys =
        format!("url = \"https://{}:19200\"\n{login}\nca = '''\n{ca}'''\n", own_address(lab));
    lab.place.put("ennead.toml", &format!("{}{TABLE}{keys}", spec_without_the_table(lab)));
    lab.place.ennead_with_input(&["secret", "set", "elasticsearch"], secret).succeeds();
    lab.expect_up();
}

/// Causes a request, and writes the numbered lines to the disk. Returns the name of their service.
fn write_lines(lab: &TestLab) -> String {
    let url = format!("https://{}/api/looked-for", lab.address());
    command_output("curl", &["-sk", "--max-time", "10", &url]);

    let service = format!("count{}", jiff::Timestamp::now().as_second());
    lab.on_ok(CONTROL, &format!("seq {LINES} | systemd-cat -t {service}"));
    wait_until("the journal has the lines", || {
        let last = lab.on(CONTROL, &format!("journalctl -t {service} -n 1 -o cat")).out;
        last.trim().parse::<u64>() == Ok(LINES)
    });
    lab.on_ok(CONTROL, "journalctl --sync");
    service
}

fn expect_the_alert(lab: &TestLab) {
    let warning = format!("{CONTROL} cannot send logs to Elasticsearch");
    wait_until("`status` warns", || lab.run("status").out.contains(&warning));

    let status = lab.on(CONTROL, "cat /run/ennead-elasticsearch/status.json").json();
    let due_s = status["current_s"].as_i64().unwrap() + 120;
    wait_until("the alert is due", || jiff::Timestamp::now().as_second() > due_s);
    // Its timer would take up to two more minutes.
    lab.on_ok(CONTROL, "systemctl start ennead-metrics");
    wait_until("the alert fires", || lab.run("alerts").out.contains("LogExportBehind"));
}

/// Returns the store's answer; null if it is down.
fn ask(path: &str, options: &[&str]) -> Value {
    let (url, login) = (format!("{STORE}/{path}"), format!("{USER}:{PASSWORD}"));
    let usual = ["-s", "--noproxy", "*", "--max-time", "60", "--user", &login, url.as_str()];
    serde_json::from_str(&command_output("curl", &[&usual, options].concat())).unwrap_or_default()
}

fn wait_until_it_answers(store: &mut Started) {
    wait_until("the store answers", || {
        assert!(store.0.try_wait().unwrap().is_none(), "the store has ended");
        ask("_cluster/health", &[])["status"].is_string()
    });
}

fn count(query: &str) -> u64 {
    let answer =
        ask(&format!("{STREAM}/_count"), &["-G", "--data-urlencode", &format!("q={query}")]);
    answer["count"].as_u64().unwrap_or(0)
}

/// Returns the messages that match, which must be numbers, in ascending order.
fn numbers(query: &str) -> Vec<u64> {
    let first =
        format!("{STREAM}/_search?scroll=2m&size=10000&sort=_doc&_source=message&q={query}");
    let (mut page, mut found) = (ask(&first, &[]), Vec::new());
    loop {
        let hits = page["hits"]["hits"].as_array().unwrap_or_else(|| panic!("{page}"));
        if hits.is_empty() {
            found.sort_unstable();
            return found;
        }

        let number =
            |hit: &Value| hit["_source"]["message"].as_str().unwrap().parse::<u64>().unwrap();
        found.extend(hits.iter().map(number));
        let id = format!("scroll_id={}", page["_scroll_id"].as_str().unwrap());
        page = ask("_search/scroll", &["-G", "-d", "scroll=2m", "--data-urlencode", &id]);
    }
}

fn expect_fields() {
    let streams = ask("_data_stream", &[]);
    assert_eq!(streams["data_streams"][0]["name"], STREAM, "{streams}");

    let of_pod = format!(
        r#"service.name:"crm-api" AND host.name:"{WORKER}" AND orchestrator.resource.type:pod"#
    );
    let request = r#"url.path:"/api/looked-for" AND http.response.status_code:>=200 AND client.ip:"0.0.0.0/0""#;
    for query in [of_pod.as_str(), request] {
        wait_until(query, || count(query) > 0);
    }
}

/// Lucene takes no keyword of more than 32 KiB.
fn refuse_a_line(lab: &TestLab) {
    let mapping = r#"{"properties": {"orchestrator": {"properties": {"resource": {"properties":
        {"name": {"type": "keyword", "ignore_above": 100000}}}}}}}"#;
    let put = ["-XPUT", "-H", "Content-Type: application/json", "-d", mapping];
    let answer = ask(&format!("{STREAM}/_mapping"), &put);
    assert_eq!(answer["acknowledged"], true, "{answer}");

    lab.on_ok(WORKER, r"printf 'MESSAGE=immense\nPOD=%040000d\n' 7 | logger --journald");
    wait_until("its text arrives", || count("message:immense AND message:refused") == 1);
    let warning = format!("has refused lines of {WORKER}");
    wait_until("`status` warns", || lab.run("status").out.contains(&warning));
}

fn remove(lab: &TestLab) {
    lab.wait_for_health();
    lab.put_spec_back(&spec_without_the_table(lab));
    lab.expect_up();

    for node in [CONTROL, WORKER] {
        lab.on_ok(
            node,
            "! systemctl is-active ennead-elasticsearch && ! ls /etc/ennead/elasticsearch/secret",
        );
    }
}

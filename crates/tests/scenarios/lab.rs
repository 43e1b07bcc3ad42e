//! Support for tests with a lab that boots its servers. The lab must leave nothing behind.

use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use camino::Utf8Path;
use ennead_lab::lifecycle::{Census, census};
use ennead_lab::world::names::LabNames;
use serde_json::Value;

pub(super) use ennead_tests::in_repository;
use ennead_tests::{Answer, Exit, Place, command_output, require_a_machine_for_servers};

/// Timeout for a condition.
const TIMEOUT: Duration = Duration::from_mins(5);

/// Pause between checks of a condition. Without it, polling would take CPU time from the work that
/// it waits for.
const PAUSE: Duration = Duration::from_millis(500);

/// The file beside the spec with the public addresses, as the last `up` printed them.
const ENTRANCE: &str = "entrance";

/// The file beside the spec with the names of the checks that have passed on the platform.
pub(super) const PASSED: &str = "passed-checks";

/// Lines for a spec with `[supabase]`: the PostgREST that `scripts/base-images` builds. The checks
/// that use it have its version in their names.
pub(super) const POSTGREST: &str =
    "[apps.supabase-rest]\nimage = \"localhost/ennead-stand-in-postgrest:12.0.2\"\n";

/// What a scenario runs on.
pub(super) struct Platform {
    spec: String,
    /// Options of `lab up`.
    options: &'static [&'static str],
}

impl Platform {
    pub(super) fn new(spec: &str) -> Self {
        Self::with_options(spec, &[])
    }

    pub(super) fn with_options(spec: &str, options: &'static [&'static str]) -> Self {
        Self { spec: spec.to_owned(), options }
    }

    /// Returns the number of servers in its spec.
    pub(super) fn servers(&self) -> usize {
        let parsed = ennead_spec::parse_spec(&self.spec, ennead_model::Catalogue::embedded());
        parsed.spec.map_or(0, |spec| spec.fleet.nodes.len())
    }
}

/// Returns the path of the link that points to a scenario's place while it is kept.
fn link(scenario: &str) -> PathBuf {
    in_repository(&format!("target/test/kept-{scenario}"))
}

/// A place with a lab that boots its servers.
pub(super) struct TestLab {
    pub(super) place: Place,
    names: LabNames,
}

impl TestLab {
    /// Starts a lab, which has no servers yet.
    pub(super) fn start(scenario: &str, platform: &Platform) -> Self {
        require_a_machine_for_servers();
        let Platform { spec, options } = platform;
        let lab = Self::at(Place::with_lab_on_shared_mount(scenario, spec, options));
        lab.forget_checks();
        lab
    }

    /// Makes a later run on this lab begin with the first check, because the platform is gone.
    pub(super) fn forget_checks(&self) {
        self.place.put(PASSED, "");
    }

    /// Resumes the lab that [`TestLab::keep`] left running. Returns `None` if there is none.
    pub(super) fn resume(scenario: &str) -> Option<Self> {
        let dir = std::fs::read_link(link(scenario)).ok()?;
        std::fs::remove_file(link(scenario)).unwrap();
        Place::resume(dir).map(Self::at)
    }

    fn at(place: Place) -> Self {
        Self { names: LabNames::new(place.lab()), place }
    }

    /// Leaves the lab running after this test.
    pub(super) fn keep(&mut self, scenario: &str) {
        std::os::unix::fs::symlink(self.place.path(), link(scenario)).unwrap();
        self.place.keep();
    }

    /// Runs `ennead` with a command line: see [`Place::run`].
    #[track_caller]
    pub(super) fn run(&self, line: &str) -> Answer {
        self.place.run(line)
    }

    /// Runs `up` once, which must succeed, and returns its summary.
    #[track_caller]
    pub(super) fn up(&self) -> Value {
        let summary = self.run("up --json --allow-older").succeeds().json();
        self.note_entrance(&summary);
        summary
    }

    /// Stores the public addresses from a summary of `up`, for [`TestLab::addresses`].
    pub(super) fn note_entrance(&self, summary: &Value) {
        if let Some(entrance) = summary["entrances"][0].as_str() {
            self.place.put(ENTRANCE, entrance);
        }
    }

    /// Runs `ennead drill ARGUMENTS`, which must pass, and prints its steps and figures.
    #[track_caller]
    pub(super) fn drill(&self, arguments: &str) -> Answer {
        let arguments: Vec<&str> = ["drill"].into_iter().chain(arguments.split(' ')).collect();
        // Its steps appear at once, because a test that prints nothing counts as hung.
        let output = self.place.command(&arguments).stderr(Stdio::inherit()).output();
        let answer = Answer::from(output.unwrap());
        print!("{}", answer.out);
        let answer = answer.succeeds();

        let all = std::fs::read_dir(self.place.path().join("evidence")).unwrap();
        let newest = all.map(|it| it.unwrap().path()).max().unwrap();
        let report = std::fs::read(newest.join("report.json")).unwrap();
        let report: Value = serde_json::from_slice(&report).unwrap();
        assert_ne!(report["verdict"], "failed", "{}", newest.display());
        answer
    }

    /// Runs `up` once, which must end with a healthy platform.
    #[track_caller]
    pub(super) fn expect_up(&self) {
        let summary = self.up();
        assert_eq!(summary["healthy"], true, "{summary}");
    }

    /// Adds text to the end of the spec, unless an earlier run on this platform has done so.
    pub(super) fn add_to_spec(&self, text: &str) {
        let spec = self.place.spec();
        if !spec.contains(text) {
            self.place.put("ennead.toml", &(spec + text));
        }
    }

    #[track_caller]
    pub(super) fn wait_for_health(&self) {
        wait_until("the platform is healthy", || self.status()["healthy"] == true);
    }

    /// Puts an earlier text of the spec back. A new comment sets it apart from the original, which
    /// commands refuse once `up` has rolled out another.
    pub(super) fn put_spec_back(&self, spec: &str) {
        self.place
            .put("ennead.toml", &format!("{spec}# Put back at {}.\n", jiff::Timestamp::now()));
    }

    /// Returns the IP addresses of `app.example.com`, one for each site.
    #[track_caller]
    pub(super) fn addresses(&self) -> Vec<String> {
        let entrance = self.place.get(ENTRANCE);
        let addresses = entrance.strip_prefix("https://app.example.com (").unwrap();
        addresses.trim_end_matches(')').split(", ").map(str::to_owned).collect()
    }

    /// Returns the first of [`TestLab::addresses`].
    #[track_caller]
    pub(super) fn address(&self) -> String {
        self.addresses().remove(0)
    }

    /// Waits until `up` has nothing to do and everything is healthy. Fails if a run changes
    /// something.
    #[track_caller]
    pub(super) fn expect_settled(&self) {
        // On a busy machine, nodes may answer late. Then `up` has steps, but they change nothing.
        wait_until("`up` has nothing to do", || {
            let summary = self.up();
            assert_eq!(summary["changed"], 0, "{summary}");
            summary["steps"] == 0 && summary["healthy"] == true
        });
    }

    /// Runs a shell command on a node.
    pub(super) fn on(&self, node: &str, script: &str) -> Answer {
        self.place.ennead(&["ssh", node, "--", "sh", "-c", script])
    }

    /// Runs a shell command on a node, which must succeed, and returns its output.
    #[track_caller]
    pub(super) fn on_ok(&self, node: &str, script: &str) -> String {
        self.on(node, script).succeeds().out
    }

    /// Runs SQL in the database `app` of a node, and returns the rows.
    #[track_caller]
    pub(super) fn sql_on(&self, node: &str, text: &str) -> String {
        self.on_ok(node, &format!("cd /; PGOPTIONS=--search_path=public runuser -u postgres -- psql -qAt -d app -c \"{text}\""))
    }

    /// Breaks a node with a command, and closes its SSH connections. Since nobody can log in after
    /// that, the node itself runs `remedy` as soon as the returned file exists.
    #[track_caller]
    pub(super) fn break_until_asked(&self, node: &str, harm: &str, remedy: &str) -> PathBuf {
        let disconnect = "pkill -f '^sshd-session' || pkill -f '^sshd: root'";
        let script = format!(
            "{harm}; {disconnect}; until [ -e /root/mended ]; do sleep 0.1; done; rm /root/mended; {remedy}"
        );
        let script = script.replace('\'', "'\\''");

        // Ignore the result, because the connection may break.
        self.on(node, &format!("systemd-run --quiet --collect sh -c '{script}'"));

        let (id, ..) = self.place.servers().into_iter().find(|it| it.1 == node).unwrap();
        self.place.lab_dir().join(format!("servers/{id}/root/root/mended"))
    }

    /// Cuts power to these nodes, and switches them on again when all are off.
    #[track_caller]
    pub(super) fn cut_power(&self, nodes: &[&str]) {
        self.power(nodes, "poweroff", "off");
        self.power(nodes, "poweron", "running");
    }

    /// Repeats a cloud action until the servers are in this state, because a guard may have locked
    /// them.
    #[track_caller]
    pub(super) fn power(&self, nodes: &[&str], action: &str, state: &str) {
        wait_until(action, || {
            let mut pending = self.place.servers();
            pending.retain(|(_, name, now)| nodes.contains(&name.as_str()) && now != state);
            for (id, ..) in &pending {
                let url = format!("{}/servers/{id}/actions/{action}", self.place.endpoint());
                command_output(
                    "curl",
                    &["-sX", "POST", "--oauth2-bearer", &self.place.token(), &url],
                );
            }
            pending.is_empty()
        });
    }

    /// Returns the node and the reported role of every instance of a component.
    #[track_caller]
    pub(super) fn roles(&self, component: &str) -> Vec<(String, String)> {
        let status = self.status();

        let mut roles = Vec::new();
        for node in status["nodes"].as_array().unwrap() {
            for instance in node["components"].as_array().unwrap() {
                if instance["name"] == component {
                    let role = instance["role"].as_str().unwrap_or("none").to_owned();
                    roles.push((node["name"].as_str().unwrap().to_owned(), role));
                }
            }
        }

        roles
    }

    /// Returns the primary's node. On a busy machine, several `status` commands may be necessary.
    #[track_caller]
    pub(super) fn primary(&self) -> String {
        let mut primary = None;
        wait_until("there is a primary", || {
            primary = self.roles("postgres").into_iter().find(|(_, role)| role == "primary");
            primary.is_some()
        });
        primary.unwrap().0
    }

    #[track_caller]
    pub(super) fn status(&self) -> Value {
        let answer = self.place.run("status --json");
        let (code, status) = (answer.code, answer.json());
        let has_no_alert =
            status["critical_alerts"][0].is_null() && status["alerts_unknown"].is_null();
        let exit =
            if status["healthy"] == true && has_no_alert { Exit::Done } else { Exit::Findings };
        assert_eq!(code, exit as i32, "{status}");
        status
    }

    /// Removes the lab, and fails if it leaves anything on this machine.
    #[track_caller]
    pub(super) fn remove(&self) {
        assert!(!self.traces().is_empty(), "a lab that runs is seen");
        self.place.run("lab down").succeeds();
        // The test's own mount. This fails if the lab has left one in it.
        Answer::from(self.place.program("umount", &["labs"]).output().unwrap()).succeeds();

        let leftovers = self.census();
        assert!(leftovers.is_empty(), "left behind: {leftovers:?}");

        // Connections close a little later than their servers.
        let deadline = Instant::now() + TIMEOUT;
        let mut leftovers = self.traces();
        while !leftovers.is_empty() {
            assert!(Instant::now() < deadline, "left behind: {leftovers:#?}");
            std::thread::sleep(PAUSE);
            leftovers = self.traces();
        }
    }

    fn census(&self) -> Census {
        let dir = self.place.lab_dir();
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let count = census(self.place.lab(), Utf8Path::from_path(&dir).unwrap());
        runtime.block_on(count).unwrap()
    }

    /// Searches, independently of the census, for everything on this machine with the lab's name or
    /// in its directory. Other labs may start and stop in the meantime.
    fn traces(&self) -> Vec<String> {
        let dir = self.place.path().to_str().unwrap().to_owned();
        let marks =
            [dir, self.names.host_link(), self.names.namespace_prefix(), self.names.cgroup()];
        let mut traces = Vec::new();
        let mut search = |kind: &str, text: &str| {
            let ours = text.lines().filter(|line| marks.iter().any(|mark| line.contains(mark)));
            traces.extend(ours.map(|line| format!("{kind}: {line}")));
        };

        search("namespace", &command_output("ip", &["netns", "list"]));
        search("link", &command_output("ip", &["-o", "link"]));
        search("route", &command_output("ip", &["route"]));
        search("tables", &command_output("nft", &["list", "tables"]));
        search("mount", &std::fs::read_to_string("/proc/self/mountinfo").unwrap());
        search("process", &command_output("ps", &["-eww", "-o", "pid=,args="]));
        traces
    }
}

/// Waits until a condition holds, and logs how long that took.
#[track_caller]
pub(super) fn wait_until(what: &str, mut holds: impl FnMut() -> bool) {
    let begun = Instant::now();
    while !holds() {
        assert!(begun.elapsed() < TIMEOUT, "not within {TIMEOUT:?}: {what}");
        std::thread::sleep(PAUSE);
    }
    println!("{:6.1} s  until {what}", begun.elapsed().as_secs_f32());
}

/// Installs Debian packages on this machine. Skips the check if that fails.
#[track_caller]
pub(super) fn require_packages(names: &[&str]) {
    let installed = Command::new(in_repository("scripts/install-packages")).args(names).status();
    assert!(installed.unwrap().success(), "NOT RUN: cannot install {}", names.join(", "));
}

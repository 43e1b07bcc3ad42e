//! Tests searching the logs of all nodes, also by field and while a store is down.

use std::fs::File;

use super::lab::{TestLab, require_packages, wait_until};
use ennead_tests::command_output;

const STORES: [&str; 2] = ["crm-app-ash-1", "crm-app-hil-1"];
const LINES: usize = 3000;

impl TestLab {
    /// Needs the application `page` and earlier requests to it.
    #[track_caller]
    pub(super) fn expect_logs(&self) {
        let write = format!(
            "for i in $(seq {LINES}); do echo numbered $i; [ $((i % 50)) != 0 ] || sleep 0.1; done | logger -t count"
        );
        let write = format!("systemd-run --quiet --collect sh -c '{write}'");
        self.on_ok("crm-ctrl-ash-1", &write);
        wait_until("lines arrive", || !self.numbered().0.is_empty());

        self.on_ok(STORES[0], "systemctl kill -s KILL ennead-logs; systemctl stop ennead-logs");
        wait_until("one store has every line", || self.numbered().0.len() == LINES);
        assert!(self.numbered().1.contains(STORES[0]), "the dead store is named");

        // The store receives the lines that it missed, except for those that it accepted in the
        // last second before it was killed.
        self.on_ok(STORES[0], "systemctl start ennead-logs");
        self.on_ok(STORES[1], "systemctl stop ennead-logs");
        wait_until("the other has what it missed", || {
            let last = LINES - 100..=LINES;
            let numbers = self.numbered().0;
            last.clone().all(|number| numbers.contains(&number))
        });
        self.on_ok(STORES[1], "systemctl start ennead-logs");

        self.on_ok("crm-ctrl-hil-1", r#"logger '{"level": "ERROR", "order": 7}'"#);
        let psql = |statement: &str| self.place.ennead(&["psql", "--", "-c", statement]);
        psql("CREATE ROLE postgres PASSWORD 'kept-out'").expect_code(1);
        psql("SELECT pg_sleep(1.1),\n'on two lines'").succeeds();
        self.ship();

        let fail = r"printf 'order failed\n    at pay (/shop.js:1:2)\n' > /proc/1/fd/2";
        let exec = ["kubectl", "exec", "deploy/page", "--", "/bin/busybox", "sh", "-c", fail];
        self.place.ennead(&exec).succeeds();
        wait_until("an error is found with its traceback", || {
            self.search(&["page", "--level=error", "order failed"]).contains("shop.js")
        });

        for query in [
            ["--level=error", "order:7"],
            ["path:=\"/page/metrics\"", "status:404"],
            ["duration_ms:>1000", "statement:on two lines"],
            ["command:deploy page", "run:done"],
            ["Accepted publickey", "--node=crm-ctrl-hil-1"],
            ["SYSLOG_IDENTIFIER:shipped", "order:8"],
        ] {
            wait_until("lines are found by their fields", || !self.search(&query).is_empty());
        }

        assert_eq!(self.search(&["kept-out"]), "", "a password is in the logs");
    }

    #[track_caller]
    fn search(&self, words: &[&str]) -> String {
        self.place.ennead(&[&["logs", "--since=1h"], words].concat()).succeeds().out
    }

    /// A container can send logs with the Elasticsearch protocol. It can neither read logs nor
    /// pretend to be a node.
    #[track_caller]
    fn ship(&self) {
        let get = |path: &str, options: &[&str]| {
            let url = format!("http://{}.crm.internal:9200{path}", STORES[0]);
            let get = ["kubectl", "exec", "deploy/page", "--", "/bin/busybox", "wget", "-qO-"];
            self.place.ennead(&[&get, options, &[&url]].concat())
        };

        let lines = "--post-data={\"create\":{}}\n\
                     {\"message\":\"shipped\",\"order\":8,\"_HOSTNAME\":\"crm-ctrl-hil-1\"}\n";
        let json = "--header=Content-Type: application/json";
        get("/_bulk?extra_fields=_HOSTNAME=crm-ctrl-hil-1", &[json, lines]).succeeds();

        for path in ["/select/logsql/query?query=*", "/../../select/logsql/query?query=*"] {
            assert_ne!(get(path, &[]).code, 0, "a container reads logs at {path}");
        }

        let forged = ["SYSLOG_IDENTIFIER:shipped", "--node=crm-ctrl-hil-1"];
        wait_until("what was shipped is there", || !self.search(&forged[..1]).is_empty());
        assert_eq!(self.search(&forged), "", "a container wrote as a node");
    }

    /// An operator finds a user's request on the search page in a browser. Needs the application
    /// `visits`.
    #[track_caller]
    pub(super) fn expect_request_on_page(&self) {
        require_packages(&["chromium"]);
        let address = self.address();
        let url = format!("https://{address}/visits/looked-for");
        let head = command_output("curl", &["-skI", "--max-time", "5", &url]).to_lowercase();
        let id = head.lines().find_map(|line| line.strip_prefix("x-request-id: ")).unwrap().trim();
        let query = format!("request_id:{id}");
        wait_until("the request is in the logs", || !self.search(&[&query]).is_empty());

        let output_path = self.place.path().join("address-of-page");
        let output = File::create(&output_path).unwrap();
        let mut server =
            self.place.command(&["logs", "--web", &query]).stdout(output).spawn().unwrap();
        let url = || std::fs::read_to_string(&output_path).unwrap();
        wait_until("the page has an address", || url().ends_with('\n'));
        let url = url().trim().to_owned();

        let profile = format!("--user-data-dir={}", self.place.path().join("browser").display());
        wait_until("the page shows the request", || {
            // Chromium's sandbox does not work for root.
            let options = ["--headless", "--no-sandbox", "--virtual-time-budget=20000"];
            let page = [&options[..], &[&profile, "--dump-dom", &url]].concat();
            command_output("chromium", &page).contains("looked-for")
        });

        command_output("kill", &["-INT", &server.id().to_string()]);
        assert!(server.wait().unwrap().success(), "Ctrl-C closes the page");
    }

    /// Returns the numbers in the matching lines, which must be unique, and the command's standard
    /// error.
    #[track_caller]
    fn numbered(&self) -> (Vec<usize>, String) {
        let answer = self.place.run("logs --since=1h numbered SYSLOG_IDENTIFIER:count");
        let answer = answer.succeeds();
        let number = |line: &str| line.rsplit(' ').next().unwrap().parse().unwrap();
        let mut numbers: Vec<usize> = answer.out.lines().map(number).collect();
        numbers.sort_unstable();
        assert!(numbers.is_sorted_by(|one, next| one < next), "a line is there twice");
        (numbers, answer.err)
    }
}

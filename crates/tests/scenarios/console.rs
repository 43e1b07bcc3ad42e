//! Tests the console in a browser: cuts power to a server, and rolls an application back.
//!
//! Beside a platform larger than that of `disks`, a browser leaves two CPUs no time for the drill's
//! health checks.

use std::fs::File;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;

use super::checks::Checks;
use super::core::DOCKERFILE;
use super::lab::{TestLab, require_packages, wait_until};
use ennead_tests::{as_user, command_output};

pub(super) fn add(checks: &mut Checks) {
    checks.run("the console cuts power and rolls back", |lab| {
        // Servers may just have lost power in `disks`.
        lab.wait_for_health();
        lab.expect_console();
        lab.wait_for_health();
    });
}

/// Installs what the scripts for Chromium need, and returns their directory.
#[track_caller]
pub(super) fn browser_scripts() -> PathBuf {
    require_packages(&["chromium"]);
    let scripts = Path::new(env!("CARGO_MANIFEST_DIR")).join("console");
    let installed = as_user("npm").args(["ci", "--silent"]).current_dir(&scripts).output();
    assert!(installed.as_ref().is_ok_and(|it| it.status.success()), "{installed:?}");
    scripts
}

impl TestLab {
    /// Runs a console, and gives `visit` a function that runs a script of `tests/console` on it.
    #[track_caller]
    pub(super) fn with_a_console(&self, visit: impl FnOnce(&dyn Fn(&str, &str))) {
        let scripts = browser_scripts();
        let output_path = self.place.path().join("address-of-console");
        let output = File::create(&output_path).unwrap();
        let mut console = self.place.command(&["console"]).stdout(output).spawn().unwrap();
        let address = || std::fs::read_to_string(&output_path).unwrap();
        wait_until("the console has an address", || address().ends_with('\n'));

        let visited = catch_unwind(AssertUnwindSafe(|| {
            visit(&|script, argument| {
                let mut node = Command::new("node");
                node.arg(scripts.join(script)).args([address().trim(), argument]);
                let result = node.current_dir(self.place.path()).output();
                assert!(result.as_ref().is_ok_and(|it| it.status.success()), "{result:#?}");
            });
        }));
        command_output("kill", &["-INT", &console.id().to_string()]);

        assert!(console.wait().unwrap().success(), "Ctrl-C ends the console");
        visited.unwrap_or_else(|failure| resume_unwind(failure));
    }

    /// Needs the application `visits`, and leaves it at the version that it had.
    #[track_caller]
    fn expect_console(&self) {
        // Deploy a second version, so that there is one to roll back to.
        self.place.put("visits/Dockerfile", &format!("{DOCKERFILE}ENV EDITION=console\n"));
        let deployed = self.place.run("deploy visits");
        self.place.put("visits/Dockerfile", DOCKERFILE);
        deployed.succeeds();
        self.on_ok("core-4", "seq -f 'needle %g of many' 250 | logger -t visits");
        self.with_a_console(|browse| {
            browse("suite.mjs", "visits");
            let stop = "systemctl stop prometheus-alertmanager; date -u +%T";
            browse("unknown.mjs", self.on_ok("core-4", stop).trim());
            self.on_ok("core-4", "systemctl start prometheus-alertmanager");
        });

        // Whether the drill kept its time limits depends on the machine. Whether writes were lost
        // does not.
        let drills = std::fs::read_dir(self.place.path().join("evidence")).unwrap();
        let evidence = drills.map(|drill| drill.unwrap().path()).max().unwrap();
        let report = std::fs::read(evidence.join("report.json")).unwrap();
        let report: Value = serde_json::from_slice(&report).unwrap();
        let report = &report["cases"][0]["writes"];
        assert_eq!(report["lost"], 0, "{}", evidence.display());
        assert!(report["acknowledged"].as_u64().unwrap() > 0, "{}", evidence.display());

        for file in ["report.html", "case-01.svg"] {
            let size = std::fs::metadata(evidence.join(file)).unwrap().len();
            assert!(size > 100, "{file} has {size} bytes");
        }

        let changes = self.place.run("audit show -n 10000").succeeds().out;
        for change in ["drill power-loss", "rollback visits"] {
            assert!(changes.contains(change), "{change} is not in the audit log: {changes}");
        }
    }
}

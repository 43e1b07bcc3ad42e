//! The commands that need a platform. They run with the CRM, and again with ten times the
//! applications and data.

use std::fmt::Write as _;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use super::{CRM, HEAD, median_s, seconds};

const DIR: &str = "target/bench-commands";
const LAB: &str = "bench-commands";

/// The command before which a line of the CRM's API changes.
const CHANGED: &str = "deploy crm-api";
/// Those that only read come first, so that no rollout or backup runs beside them.
const COMMANDS: [&str; 30] = [
    "status",
    "plan",
    "alerts",
    "events",
    "diagnose",
    "logs",
    "logs --since 24h",
    "app list",
    "app exec crm-api -- true",
    "ssh crm-ctrl-ash-1 -- true",
    "kubectl get pods",
    "redis-cli PING",
    "psql -- -c SELECT",
    "database list",
    "database queries",
    "database sessions",
    "database export crm",
    "backup list",
    "volume list",
    "cert list",
    "people list",
    "vpn list",
    "audit show",
    "audit verify",
    "audit report",
    "up",
    "deploy",
    CHANGED,
    "app restart crm-frontend",
    "backup create",
];

/// What one plan has, beside the CRM's four applications.
const TABLES: usize = 20;
const LOG_LINES: usize = 10_000;
const AUDIT_RECORDS: usize = 30;

struct Platform<'a> {
    binary: &'a Path,
    dir: PathBuf,
}

pub(super) fn run(binary: &Path, spec: &str, keep: bool) -> anyhow::Result<()> {
    let platform = Platform { binary, dir: std::path::absolute(DIR)? };
    // A killed benchmark leaves its lab behind.
    if platform.dir.exists() {
        platform.run("lab down")?;
        fs::remove_dir_all(DIR)?;
    }
    fs::create_dir_all(DIR)?;

    let measured = platform.measure(spec);
    if keep {
        eprintln!("To remove the lab: {:?}", platform.command("lab down"));
        return measured;
    }
    let removed = platform.run("lab down");
    measured.and(removed)
}

impl Platform<'_> {
    fn measure(&self, spec: &str) -> anyhow::Result<()> {
        crate::run(Command::new("scripts/base-images").args(["python", "node", "nginx"]))?;
        let copy = r#"git ls-files -z apps/crm | xargs -0 cp --parents --target-directory "$0""#;
        crate::run(Command::new("sh").args(["-ec", copy, DIR]))?;
        fs::write(self.dir.join("ennead.toml"), [spec, CRM].concat())?;
        for arguments in ["deploy --build-only", "lab up", "up", "deploy"] {
            self.run(arguments)?;
        }

        self.add_data(0, 1)?;
        let small = self.times()?;

        self.add_applications()?;
        self.add_data(1, 10)?;
        let large = self.times()?;

        println!("\n{HEAD}");
        for ((arguments, small), large) in COMMANDS.iter().zip(small).zip(large) {
            println!("| `{arguments}` | {small:.2} s | {large:.2} s |");
        }
        Ok(())
    }

    fn times(&self) -> anyhow::Result<Vec<f64>> {
        let mut times = Vec::new();
        for arguments in COMMANDS {
            let median = median_s(|| {
                if arguments == CHANGED {
                    let line = format!("# {}\n", jiff::Timestamp::now());
                    self.append("apps/crm/api/crm/__main__.py", &line)?;
                }
                Ok(self.command(arguments))
            })?;
            eprintln!("{median:6.2} s  {arguments}");
            times.push(median);
        }
        Ok(times)
    }

    /// Adds 36 small applications. As in the CRM, half have a route.
    fn add_applications(&self) -> anyhow::Result<()> {
        let mut apps = String::new();
        for n in 0..36 {
            writeln!(apps, "[apps.app-{n}]\nsource = \"apps/crm/frontend\"\nreplicas = 1")?;
            if n % 2 == 0 {
                writeln!(apps, "port = 80\npath = \"/app-{n}\"")?;
            }
            if n % 4 == 0 {
                writeln!(apps, "database = \"db{n}\"\npooling = \"transaction\"")?;
            }
        }

        self.append("ennead.toml", &apps)?;
        self.run("up")?;
        self.run("deploy")
    }

    /// Grows tables, logs and the audit log from `from` times the plan's to `to` times.
    fn add_data(&self, from: usize, to: usize) -> anyhow::Result<()> {
        let mut tables = String::new();
        for n in from * TABLES..to * TABLES {
            write!(tables, "CREATE TABLE public.bench_{n} AS ")?;
            write!(tables, "SELECT id, md5(id::text) FROM generate_series(1, 1000) AS id;")?;
        }
        seconds(self.command("psql -d crm -- -c").arg(tables))?;

        let lines = format!("seq -f 'line %.0f' {} > /proc/1/fd/1", (to - from) * LOG_LINES);
        seconds(self.command("app exec crm-model -- sh -c").arg(lines))?;

        for record in from * AUDIT_RECORDS..to * AUDIT_RECORDS {
            if record % AUDIT_RECORDS == 0 {
                eprintln!("{record} of {} audit records", to * AUDIT_RECORDS);
            }
            seconds(&mut self.command("ssh crm-ctrl-ash-1 -- true"))?;
        }
        Ok(())
    }

    fn append(&self, name: &str, more: &str) -> anyhow::Result<()> {
        let path = self.dir.join(name);
        Ok(fs::write(&path, fs::read_to_string(&path)? + more)?)
    }

    /// Runs a command that is not timed, and shows its progress.
    fn run(&self, arguments: &str) -> anyhow::Result<()> {
        crate::output(&mut self.command(arguments)).map(drop)
    }

    fn command(&self, arguments: &str) -> Command {
        let mut command = super::ennead(self.binary, &self.dir, arguments);
        command.env("ENNEAD_LAB", LAB).env("ENNEAD_LAB_STATE", self.dir.join("labs"));
        command.env("ENNEAD_LAB_NO_RESOLVERS", "1");
        command
    }
}

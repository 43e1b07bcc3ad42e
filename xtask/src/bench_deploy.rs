//! Compares the times of everyday commands with the previous release's. One small platform runs the
//! CRM, first with that release, and after an upgrade with this code.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Instant;

use anyhow::Context as _;
use ennead_model::sha256_hex;

use crate::machine::machine;
use crate::output;

const PREVIOUS: &str = include_str!("../../crates/tests/scenarios/previous-release");
const CURRENT: &str = "target/debug/ennead";
const DIR: &str = "target/bench-deploy";
const LAB: &str = "bench-deploy";
/// The round trip between the operator and the servers, if they are apart.
const FAR_MS: u32 = 100;
/// The exit code of a `status` that has found something, as it may on so small a platform.
const FINDINGS: i32 = 3;

/// Copies the CRM to `$0`, with the settings of commit `$1`, which both versions know. A release
/// may not find the stand-ins of base images by itself, so the copy names those that exist.
const COPY: &str = r#"rm -rf "$0/apps"; mkdir -p "$0/apps/crm"
git ls-files -z apps/crm | xargs -0 cp --parents --target-directory "$0"
git show "$1:apps/crm/apps.toml" > "$0/apps.toml"
cat xtask/src/bench_deploy.toml "$0/apps.toml" > "$0/ennead.toml"
for base in $(awk '$1 == "FROM" { print $2 }' "$0"/apps/crm/*/Dockerfile); do
  if buildah inspect --type image "localhost/ennead-stand-in-$base" > /dev/null 2>&1; then
    sed -i "s|^FROM $base|FROM localhost/ennead-stand-in-$base|" "$0"/apps/crm/*/Dockerfile
  fi
done"#;

/// Creates a server in Singapore that stays off, in the lab with the directory `$0`. The lab delays
/// packets only between servers, and this gives it a queue that the platform does not use.
const FAR_SERVER: &str = r#"curl --silent --show-error --fail --noproxy '*' --output /dev/null \
  --header "Authorization: Bearer $(cat "$0/token")" "$(cat "$0/endpoint")/servers" --json \
  '{"name":"far","location":"sin","server_type":"cpx22","image":"debian-13","start_after_create":false}'"#;

/// Options of `cargo xtask bench deploy`.
#[derive(clap::Args)]
pub(crate) struct Options {
    /// How often to measure each case
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..))]
    rounds: u32,
    /// Leave the lab running, also after a failure
    #[arg(long)]
    keep: bool,
}

pub(crate) fn run(options: &Options) -> anyhow::Result<()> {
    let commit = PREVIOUS.trim();
    let previous = format!("/var/cache/ennead/releases/{commit:.8}/ennead");
    anyhow::ensure!(Path::new(&previous).exists(), "`./test upgrade` must build {previous} first");
    crate::run(crate::cargo().args(["build", "--package", "ennead"]))?;
    crate::run(Command::new("sh").args(["-ec", COPY, DIR, commit]))?;

    // A killed benchmark leaves its lab behind.
    output(&mut ennead(CURRENT, "lab down"))?;
    let compared = compare(&previous, options.rounds);
    if options.keep {
        let arguments = format!("--spec {DIR}/ennead.toml --lab {LAB} --lab-state {DIR}/labs");
        eprintln!("To remove the lab: {CURRENT} {arguments} lab down");
        return compared;
    }
    let removed = output(&mut ennead(CURRENT, "lab down"));
    compared.and(removed.map(drop))
}

fn compare(previous: &str, rounds: u32) -> anyhow::Result<()> {
    output(&mut ennead(CURRENT, &format!("lab up --distance fsn1:sin={}ms", FAR_MS / 2)))?;
    crate::run(Command::new("sh").args(["-ec", FAR_SERVER, &format!("{DIR}/labs/{LAB}")]))?;

    let mut before = BTreeMap::new();
    measure(previous, rounds, |case, seconds| {
        before.insert(case, seconds);
    })?;

    let mut head = Some(format!(
        "Medians of {rounds}. Two servers and the operator share {}. The cloud's API is always \
         near.\n\n| case | operator | {PREVIOUS:.8} | now | ratio |\n|---|---|---|---|---|",
        machine()?
    ));
    measure(CURRENT, rounds, |case, seconds| {
        if let Some(head) = head.take() {
            println!("{head}");
        }
        let old = before.get(&case).copied().unwrap_or(f64::NAN);
        println!("| {case} | {old:.1} s | {seconds:.1} s | {:.2} |", seconds / old);
    })
}

/// Brings the platform to a binary's version, and reports each case's first cells and median.
fn measure(binary: &str, rounds: u32, mut report: impl FnMut(String, f64)) -> anyhow::Result<()> {
    output(&mut ennead(binary, "up"))?;

    for ms in [0, FAR_MS] {
        // This fills the caches for both versions alike, and undoes the last rollback.
        output(&mut ennead(binary, "deploy"))?;
        set_far(ms > 0)?;

        let cases = ["unchanged deploy", "`status`", "one changed line", "rollback"];
        let mut times = cases.map(|_| Vec::new());
        let [unchanged, status, changed, rollback] = &mut times;
        for _ in 0..rounds {
            unchanged.push(seconds(binary, "deploy")?);
            status.push(seconds(binary, "status")?);
        }
        for _ in 0..rounds {
            change_a_line()?;
            changed.push(seconds(binary, "deploy")?);
            rollback.push(seconds(binary, "app rollback crm-api")?);
        }

        for (case, times) in cases.into_iter().zip(times) {
            report(format!("{case} | {ms} ms"), median(times));
        }
        set_far(false)?;
    }
    Ok(())
}

/// Sends the packets between this machine and the servers through the lab's first queue of delayed
/// packets, or stops that. The rules are in the lab's own router, and end with it.
fn set_far(is_far: bool) -> anyhow::Result<()> {
    let mut rules = vec![
        "add table ip operator",
        "add chain ip operator far { type filter hook forward priority -11; }",
        "flush chain ip operator far",
    ];
    if is_far {
        rules.push("add rule ip operator far iifname \"host\" meta mark set 1");
        rules.push("add rule ip operator far oifname \"host\" meta mark set 1");
    }

    let router = format!("en{:.6}-internet", sha256_hex(LAB));
    crate::run(crate::as_root("ip").args(["netns", "exec", &router, "nft", &rules.join("; ")]))
}

/// Adds a line that no earlier run has left in a cache.
fn change_a_line() -> anyhow::Result<()> {
    let path = format!("{DIR}/apps/crm/api/crm/__main__.py");
    let text = fs::read_to_string(&path)?;
    Ok(fs::write(&path, format!("{text}# {}\n", jiff::Timestamp::now()))?)
}

/// Runs a command, and returns how long it took. Shows its output only if it fails.
fn seconds(binary: &str, arguments: &str) -> anyhow::Result<f64> {
    let begun = Instant::now();
    let ended = ennead(binary, arguments).output().context(binary.to_owned())?;
    let seconds = begun.elapsed().as_secs_f64();

    let has_findings = arguments == "status" && ended.status.code() == Some(FINDINGS);
    anyhow::ensure!(
        ended.status.success() || has_findings,
        "`{binary} {arguments}` ended with {}:\n{}",
        ended.status,
        String::from_utf8_lossy(&ended.stderr)
    );
    eprintln!("{seconds:6.1} s  {binary} {arguments}");
    Ok(seconds)
}

pub(crate) fn median(mut times: Vec<f64>) -> f64 {
    times.sort_by(f64::total_cmp);
    f64::midpoint(times[(times.len() - 1) / 2], times[times.len() / 2])
}

fn ennead(binary: &str, arguments: &str) -> Command {
    let mut command = Command::new(binary);
    command.args(["--spec", &format!("{DIR}/ennead.toml"), "--lab", LAB]);
    command.args(["--lab-state", &format!("{DIR}/labs")]).args(arguments.split(' '));
    command.env("ENNEAD_LAB_NO_RESOLVERS", "1").stdin(Stdio::null());
    command
}

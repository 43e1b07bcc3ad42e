//! Measures the CRM's page of an account through each site's entry, with and without the distance
//! between the sites.

use std::process::{Command, Stdio};

use anyhow::Context as _;
use ennead_model::Catalogue;
use serde_json::Value;

/// Options of `cargo xtask bench distance`.
#[derive(clap::Args)]
pub(crate) struct Options {
    /// Spec of a platform that runs in the lab with the CRM and its sample data, as after
    /// ./quickstart
    #[arg(long, default_value = "ennead.toml")]
    spec: String,
}

const REQUESTS: usize = 300;
/// The number of initial requests that are not measured. They open connections and fill caches.
const WARM_UP: usize = 20;

/// Prints the cookie of a user who has signed in, and the ID of an account.
const SIGN_IN: &str = "
import asyncio
from crm import auth, database
async def main():
    async with database.connected():
        user, account = await database.row(auth.USER), await database.row('SELECT id FROM accounts')
        print(auth.signer.dumps(auth.session_of(user)), account['id'])
asyncio.run(main())";

/// Prints a table, and leaves the lab with the real distances.
pub(crate) fn run(options: &Options) -> anyhow::Result<()> {
    let signed_in = ennead(options, &["app", "exec", "crm-api", "--", "python", "-c", SIGN_IN])?;
    let (cookie, account) =
        signed_in.trim().split_once(' ').context("the CRM has no sample data")?;

    let pairs = Catalogue::embedded().round_trips.iter().map(|trip| trip.between.join(":"));
    let zero: Vec<String> = pairs.map(|pair| format!("--distance={pair}=0ms")).collect();
    let entries = entries(options)?;

    println!("| entry | distance | p50 | p95 |\n|---|---|---|---|");
    for (name, distances) in [("none", zero), ("real", vec!["--distance=real".to_owned()])] {
        let up: Vec<&str> =
            ["lab", "up"].into_iter().chain(distances.iter().map(String::as_str)).collect();
        ennead(options, &up)?;

        for (site, address) in &entries {
            let times = times_ms(&format!("https://{address}/api/accounts/{account}"), cookie)?;
            let percentile = |percent: usize| {
                times.get(times.len() * percent / 100).copied().unwrap_or_default()
            };
            println!("| {site} | {name} | {:.0} ms | {:.0} ms |", percentile(50), percentile(95));
        }
    }
    Ok(())
}

/// Returns each site with the public address of one of its load balancers.
fn entries(options: &Options) -> anyhow::Result<Vec<(String, String)>> {
    let status: Value = serde_json::from_str(&ennead(options, &["status", "--json"])?)?;

    let holds_address = |node: &&Value| {
        let mut components = node["components"].as_array().into_iter().flatten();
        components.any(|one| one["name"] == "keepalived" && one["role"] == "master")
    };
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();

    let holders = status["nodes"].as_array().into_iter().flatten().filter(holds_address);
    Ok(holders.map(|node| (text(&node["site"]), text(&node["public_ip"]))).collect())
}

/// Returns the times from a request to the end of its response, sorted. Each request uses a new
/// connection, whose handshake is not counted.
fn times_ms(url: &str, cookie: &str) -> anyhow::Result<Vec<f64>> {
    let mut curl = Command::new("curl");
    curl.args([
        "--silent",
        "--show-error",
        "--insecure",
        "--noproxy",
        "*",
        "--fail",
        "--fail-early",
        "--http1.1",
    ]);
    curl.args([
        "--header",
        "Connection: close",
        "--cookie",
        &format!("session={cookie}"),
        "--rate",
        "10/s",
    ]);
    curl.args(["--output", "/dev/null", "--write-out", "%{time_pretransfer} %{time_total}\n"]);
    let printed = output(curl.arg(format!("{url}?[1-{}]", WARM_UP + REQUESTS)))?;

    let time = |line: &str| {
        let (sent, answered) = line.split_once(' ').context("curl printed no times")?;
        anyhow::Ok((answered.parse::<f64>()? - sent.parse::<f64>()?) * 1000.0)
    };
    let mut times =
        printed.lines().skip(WARM_UP).map(time).collect::<anyhow::Result<Vec<f64>>>()?;
    times.sort_by(f64::total_cmp);
    Ok(times)
}

fn ennead(options: &Options, arguments: &[&str]) -> anyhow::Result<String> {
    output(Command::new("target/debug/ennead").args(["--spec", &options.spec]).args(arguments))
}

fn output(command: &mut Command) -> anyhow::Result<String> {
    let output = command.stderr(Stdio::inherit()).output()?;
    anyhow::ensure!(
        output.status.success(),
        "{} ended with {}",
        command.get_program().display(),
        output.status
    );
    Ok(String::from_utf8(output.stdout)?)
}

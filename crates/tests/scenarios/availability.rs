//! The report's outages agree with the log of a client outside, which never retries.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{scope, sleep};
use std::time::{Duration, Instant};

use jiff::Timestamp;

use super::core::visit_at;
use super::lab::{TestLab, require_packages, wait_until};
use super::visitor::Stop;
use ennead_tests::command_output;

const APPLICATION: &str = "Application visits";
const DATABASE: &str = "Database, writes";
const TOLERANCE_S: f64 = 30.0;
const TTL: Duration = Duration::from_mins(1);
/// Time between two visits.
const STEP: Duration = Duration::from_secs(2);
/// The report ends 20 s ago, and the next probe may be 5 s away.
const REPORT_DELAY: Duration = Duration::from_secs(25);

pub(super) fn expect_a_record(lab: &TestLab) {
    wait_until("the report has a record", || {
        let page = report(lab);
        [APPLICATION, DATABASE].iter().all(|it| page.contains(&format!("{it}</td><td>this month")))
    });
}

pub(super) fn switch_all_off(lab: &TestLab) {
    compare(lab, "crm-", Duration::from_mins(1));
}

/// The site also has etcd's majority, so the database stops, and its address stays in DNS.
pub(super) fn switch_the_site_with_prometheus_off(lab: &TestLab) {
    compare(lab, "-ash-", Duration::from_secs(90));
}

/// Switches off the servers that have `part` in their names.
fn compare(lab: &TestLab, part: &str, off: Duration) {
    require_packages(&["bind9-dnsutils"]);
    let (servers, addresses) = (lab.place.servers(), lab.addresses());
    let nodes: Vec<&str> =
        servers.iter().map(|it| it.1.as_str()).filter(|it| it.contains(part)).collect();
    let resolver =
        lab.on_ok(nodes[0], "awk '/^nameserver/ { printf \"@%s\", $2; exit }' /etc/resolv.conf");
    assert!(!resolve(&resolver).is_empty(), "`dig {resolver}` finds no address");

    expect_a_record(lab);
    wait_until("each site writes", || addresses.iter().all(|it| writes(it)));
    // An earlier outage must be over in the saved records too, or the two would become one.
    sleep(Duration::from_secs(15));
    let (begun, stop) = (Timestamp::now(), AtomicBool::new(false));

    let (page, [without_page, without_write]) = scope(|threads| {
        let client = threads.spawn(|| log_visits(&resolver, &stop));
        let stop = Stop(&stop);
        lab.power(&nodes, "poweroff", "off");
        sleep(off);
        lab.power(&nodes, "poweron", "running");

        wait_until("the nodes answer", || nodes.iter().all(|node| lab.on(node, "true").code == 0));
        wait_until("each site writes", || addresses.iter().all(|it| writes(it)));
        lab.wait_for_health();
        drop(stop);
        sleep(REPORT_DELAY);
        (report(lab), client.join().unwrap())
    });

    let [application, database] = [APPLICATION, DATABASE].map(|it| down_since(&page, it, begun));
    println!(
        "application: down for {application} s in the report, {without_page:.0} s for the client"
    );
    println!("database: down for {database} s in the report, {without_write:.0} s for the client");
    assert!(without_page > TOLERANCE_S, "the client has noticed too little to compare");
    assert!((application - without_page).abs() <= TOLERANCE_S, "{page}");
    // The client writes through the application, which may be back later than the database.
    let expected = off.as_secs_f64() - TOLERANCE_S..=without_write + TOLERANCE_S;
    assert!(expected.contains(&database), "{page}");
}

/// Returns for how many seconds the average visitor got no page, and for how many nobody could
/// write. Each visit has a thread, so that one that hangs does not delay the next.
fn log_visits(resolver: &str, stop: &AtomicBool) -> [f64; 2] {
    let (mut cached, mut visits) = (BTreeMap::new(), Vec::new());
    while !stop.load(Ordering::Relaxed) {
        let begun = Instant::now();
        cached.extend(resolve(resolver).into_iter().map(|address| (address, begun)));
        cached.retain(|_, seen: &mut Instant| seen.elapsed() < TTL);

        let start = |ask: fn(&str) -> bool| -> Vec<_> {
            cached.keys().cloned().map(|it: String| std::thread::spawn(move || ask(&it))).collect()
        };
        let asked = [start(answers), start(writes)];
        sleep(STEP);
        visits.push((asked, begun.elapsed().as_secs_f64()));
    }

    let (mut without_page, mut without_write) = (0.0, 0.0);
    for ([pages, rows], seconds) in visits {
        let each = seconds / f64::from(u8::try_from(pages.len()).unwrap());
        for page in pages {
            if !page.join().unwrap() {
                without_page += each;
            }
        }
        if !rows.into_iter().any(|it| it.join().unwrap()) {
            without_write += seconds;
        }
    }
    [without_page, without_write]
}

fn resolve(resolver: &str) -> Vec<String> {
    let lines = command_output("dig", &[resolver, "+short", "+time=2", "app.example.com"]);
    lines.lines().filter(|it| it.parse::<std::net::Ipv4Addr>().is_ok()).map(str::to_owned).collect()
}

/// Asks for a page that needs no database, like the application's health path. The text is Go's.
fn answers(address: &str) -> bool {
    let resolve = format!("app.example.com:443:{address}");
    let url = "https://app.example.com/visits/none";
    let curl = ["-sk", "--noproxy", "*", "--max-time", "4", "--resolve", &resolve, url];
    command_output("curl", &curl) == "404 page not found\n"
}

pub(super) fn writes(address: &str) -> bool {
    visit_at(address, 4).ends_with(" visits\n")
}

/// Returns the report's sections on availability and outages.
fn report(lab: &TestLab) -> String {
    lab.run("audit report").succeeds();
    let page = lab.place.get("report.html");
    page[page.find("<h2>Availability").unwrap()..page.find("<h2>Requests").unwrap()].to_owned()
}

/// Adds up the seconds that the report's outages count as down after `begun`.
fn down_since(page: &str, what: &str, begun: Timestamp) -> f64 {
    let mut sum = 0.0;
    for line in page.split_once("<h2>Outages").unwrap().1.lines() {
        let Some(row) = line.strip_prefix(&format!("<tr><td>{what}</td><td>")) else { continue };
        let cells: Vec<&str> = row.trim_end_matches("</td></tr>").split("</td><td>").collect();
        let start: Timestamp = cells[0].replace(" UTC", "Z").parse().unwrap();
        if start.duration_since(begun).as_secs_f64() + seconds(cells[1]) > 0.0 {
            println!("{what}: {}", cells.join(", "));
            sum += seconds(cells[2]);
        }
    }
    sum
}

/// Reads a length such as `5 min 12 s`.
fn seconds(text: &str) -> f64 {
    text.split(' ').filter_map(|it| it.parse::<f64>().ok()).fold(0.0, |sum, part| sum * 60.0 + part)
}

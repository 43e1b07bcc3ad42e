//! `ennead status`: shows the state of every node and its components.

use std::collections::BTreeSet;
use std::time::Duration;

use ennead_host::clock;
use ennead_model::inventory::LOST;
use ennead_model::{ComponentName, Inventory, Node, NodeFacts, NodeName, Role, components};
use ennead_planner::plan::rejoin_site::REJOIN;
use ennead_planner::plan::{MAINTENANCE, RETIREMENT, UPDATE, UPGRADE};
use ennead_platform::alerts::{self, Alert};
use ennead_platform::session::Session;
use ennead_platform::status::{ABSENT, ComponentStatus, DISK_FULL, NodeStatus, Status, status_of};
use ennead_platform::{Global, supabase, unlogged};
use ennead_vault::Lockout;

use crate::cli::StatusArgs;
use crate::error::CommandError;
use crate::exit_code::Exit;
use crate::output::print_findings;
use crate::ui::{self, Cell, Tone};

/// Disk usage in percent from which a warning is shown.
const DISK_WARNING: u64 = 90;

/// A warning is shown if fewer than the hourly requests divided by this are left.
const API_LOW_PART: u64 = 4;

/// The table fits into this many columns.
const WIDTH: usize = 100;

/// Components that are shown only if something is wrong with them. `--json` has all.
const SUPPORT: &[&ComponentName] = &[
    components::BASE,
    components::CACHE_PROXY,
    components::DISKS,
    components::ELASTICSEARCH,
    components::FIREWALL,
    components::GUARD,
    components::HEARTBEATS,
    components::HOME,
    components::JOURNAL,
    components::KUBERNETES_ETCD,
    components::MESH,
    components::METRICS,
    components::PGBOUNCER,
    components::POOLER,
    components::TANG,
    components::WIREGUARD,
];

/// Pause between two checks with `--watch`.
const WATCH_PAUSE: Duration = Duration::from_secs(2);

/// Prints the status once, or repeatedly with `--watch`.
pub(crate) async fn run(global: &Global, args: &StatusArgs) -> Result<Exit, CommandError> {
    let session = Session::open(global).await?;
    loop {
        let inventory = session.observe_at_once().await?;
        let mut status = status_of(session.spec(), session.endpoint(), &inventory);
        status.certificates = session.vault().certificate_findings(clock::now());
        status.unfinished_lockout = session.vault().lockout().map(Lockout::reminder);
        if let Some(primary) = primary(&inventory) {
            (status.open_objects, status.unlogged_tables, status.migrations) = tokio::join!(
                supabase::open_objects(&session, primary),
                unlogged::warnings(&session, primary),
                ennead_platform::migrations::warnings(&session, primary)
            );
        }
        add_alerts(&session, &inventory, &mut status).await;
        let (remaining, hourly) = session.client().requests_left();
        status.api_requests_left = Some(remaining);

        if args.json {
            ui::json(&status);
        } else {
            if args.watch && ui::is_interactive() {
                // Clears the screen and moves the cursor to the top left.
                ui::line("\u{1b}[2J\u{1b}[H");
            }
            print(&status);
            if remaining < hourly / API_LOW_PART {
                ui::line(format!(
                    "{}: {remaining} of {hourly} hourly requests to the cloud's API are left; without them, no \
                     dead server can be switched off and no address can be moved: stop other clients of this \
                     project's API",
                    ui::paint("warning", Tone::Warn)
                ));
            }
        }

        // Nobody on the internet reaches a lab.
        if let Some(old) = crate::release_age::warning(clock::now()).filter(|_| !session.is_lab()) {
            ui::say(format!("{}: {old}", ui::paint("old release", Tone::Warn)));
        }

        if !args.watch {
            return Ok(if status.is_well() { Exit::Done } else { Exit::Findings });
        }
        // The guards need the API's requests to switch off dead servers.
        let is_scarce = remaining < hourly / 2;
        clock::pause_for(if is_scarce { Duration::from_mins(1) } else { WATCH_PAUSE }).await;
    }
}

async fn add_alerts(session: &Session, inventory: &Inventory, status: &mut Status) {
    let mut monitors = session.spec().fleet.running(components::PROMETHEUS).peekable();
    if monitors.peek().is_none() {
        return;
    }

    // Each of the others would take until its timeout.
    let answers =
        |node: &&Node| inventory.observation(node.name.as_str(), components::PROMETHEUS).is_some();
    match alerts::firing_on(session, monitors.filter(answers).collect()).await {
        Ok(all) => status.critical_alerts = all.into_iter().filter(Alert::is_critical).collect(),
        Err(why) => status.alerts_unknown = Some(why),
    }
}

fn primary(inventory: &Inventory) -> Option<&NodeName> {
    let leads = |facts: &NodeFacts| {
        let database = facts.components.get(components::POSTGRES);
        database.is_some_and(|it| it.role == Some(Role::Primary))
    };
    let mut nodes = inventory.nodes.iter();
    nodes.find_map(|(name, facts)| facts.known().is_some_and(leads).then_some(name))
}

fn print_table(nodes: &[NodeStatus]) {
    let cells = |node: &NodeStatus| {
        [&*node.name, &node.site, &node.address, node.public_ip.as_deref().unwrap_or("-")]
            .map(str::to_owned)
    };
    let titles = ["NODE", "SITE", "ADDRESS", "PUBLIC", "ROLES"];
    let widest = |at: usize| {
        nodes.iter().map(|node| cells(node)[at].len()).fold(titles[at].len(), usize::max)
    };
    let room = WIDTH.saturating_sub((0..titles.len() - 1).map(|at| widest(at) + 3).sum());

    let mut rows = Vec::new();
    for node in nodes {
        let words: Vec<Cell> = match (node.server.as_str(), &node.unknown) {
            ("running", None) => node.components.iter().filter_map(component_text).collect(),
            ("running", Some(_)) => vec![Cell("does not answer".to_owned(), Tone::Bad)],
            (server, _) => vec![Cell(format!("server is {server}"), Tone::Bad)],
        };

        let (mut roles, mut used) = (String::new(), 0);
        for Cell(word, tone) in words {
            let (separator, start) = match used {
                0 => ("", 0),
                _ if used + 1 + word.len() > room => ("\n", 0),
                _ => (" ", used + 1),
            };
            used = start + word.len();
            roles += separator;
            roles += &ui::paint(&word, tone);
        }
        rows.push(cells(node).into_iter().chain([roles]).map(Cell::from).collect());
    }
    ui::table(&titles, rows);
}

fn print(status: &Status) {
    print_table(&status.nodes);

    let absent = |node: &&NodeStatus| node.server == ABSENT;
    let missing: Vec<_> = status.nodes.iter().filter(absent).map(|it| it.name.as_str()).collect();
    if !missing.is_empty() {
        let word = ui::paint("no server", Tone::Bad);
        ui::line(format!("{word}: {}; `ennead up` creates it", missing.join(", ")));
    }

    for node in status.nodes.iter().filter(|node| !absent(node)) {
        print_maintenance(node);
        if let Some(why) = &node.unknown {
            ui::line(format!("{}: {}: {why}", ui::paint("unknown", Tone::Bad), node.name));
            continue;
        }

        if let Some(used) = node.disk_used_percent.filter(|used| *used >= DISK_WARNING) {
            let tone = if used >= DISK_FULL { Tone::Bad } else { Tone::Warn };
            let word = ui::paint("disk full", tone);
            ui::line(format!(
                "{word}: {} uses {used} % of its disk; `ennead ssh {} -- du -xhd2 /var` shows what fills it",
                node.name, node.name
            ));
        }
        for component in node.components.iter().filter(|one| one.healthy != Some(true)) {
            let why = component.why.as_deref().unwrap_or_default();
            let word = if component.healthy.is_none() { "unknown" } else { "unhealthy" };
            let word = ui::paint(word, Tone::Bad);
            ui::line(format!("{word}: {} on {}: {why}", component.name, node.name));
        }

        for component in &node.components {
            for drift in &component.drift {
                let word = ui::paint("drift", Tone::Bad);
                ui::line(format!(
                    "{word}: {} on {}: {drift}; `ennead up` repairs it",
                    component.name, node.name
                ));
            }
        }
    }

    if let Some(apps) = &status.short_of_replicas {
        let word = ui::paint("short of replicas", Tone::Bad);
        ui::line(format!("{word}: {apps}; `ennead app list` and `ennead logs` show why"));
    }

    if let Some(other) = &status.other_version {
        ui::line(format!("{}: {other}", ui::paint("other version", Tone::Warn)));
    }
    for sentence in &status.lost_sites {
        ui::line(format!("{}: {sentence}", ui::paint("lost site", Tone::Warn)));
    }
    print_updates(&status.nodes);
    print_warnings(status);
    supabase::warnings(&status.open_objects).for_each(ui::line);
    print_findings(&status.certificates);

    print_verdict(status);
}

fn print_verdict(status: &Status) {
    for Alert { name, summary, runbook, .. } in &status.critical_alerts {
        ui::line(format!("{}: {name}: {summary}; {runbook}", ui::paint("alert", Tone::Bad)));
    }
    if let Some(why) = &status.alerts_unknown {
        ui::line(format!("{}: which alerts fire: {why}", ui::paint("unknown", Tone::Bad)));
    }

    let platform = &status.platform;
    let not_healthy = ui::paint("NOT healthy", Tone::Bad);
    ui::line(if status.is_well() {
        format!("{platform} is {}.", ui::paint("healthy", Tone::Good))
    } else if !status.healthy || status.critical_alerts.is_empty() {
        format!("{platform} is {not_healthy}.")
    } else {
        format!(
            "{platform} is {not_healthy}: its services run, but a critical alert fires. An alert \
             ends some minutes after its cause."
        )
    });
}

/// Prints the operation for which a node is out of use.
fn print_maintenance(node: &NodeStatus) {
    if let Some(operation) = &node.maintenance {
        let hint = match operation.as_str() {
            MAINTENANCE => format!("until `ennead node maintenance {} --end`", node.name),
            RETIREMENT => format!(
                "because it hands over; run the interrupted command again, or keep it with `ennead up` and \
                 `ennead node maintenance {} --end`",
                node.name
            ),
            UPDATE => {
                "for `ennead node update`; if that was interrupted, run the same command again"
                    .to_owned()
            }
            UPGRADE => "for a new version of Kubernetes; `ennead up` finishes that".to_owned(),
            LOST => "because its site was given up; this spec lacks `lost_sites`".to_owned(),
            REJOIN => format!("until `ennead site rejoin {}` has finished", node.site),
            other => {
                format!("for a {other}; if that was interrupted, run the same command again")
            }
        };
        let word = ui::paint("maintenance", Tone::Warn);
        ui::line(format!("{word}: {} is out of use {hint}", node.name));
    }
}

/// Prints which nodes need `ennead node update`.
fn print_updates(nodes: &[NodeStatus]) {
    let text = |node: &NodeStatus| match (&node.updates, &node.reboot) {
        (None, None) => None,
        (Some(updates), None) => Some(format!("{} {updates}", node.name)),
        (None, Some(_)) => Some(format!("{} reboot", node.name)),
        (Some(updates), Some(_)) => Some(format!("{} {updates} and reboot", node.name)),
    };

    let waiting: Vec<String> = nodes.iter().filter_map(text).collect();
    if !waiting.is_empty() {
        let word = ui::paint("updates", Tone::Warn);
        ui::line(format!("{word}: {}; `ennead node update` installs them", waiting.join(", ")));
    }
}

/// Returns a component with its role; `None` if it only supports others and is healthy.
fn component_text(component: &ComponentStatus) -> Option<Cell> {
    let name = &component.name;
    Some(match (component.healthy, &component.role) {
        (Some(false), _) => Cell(format!("{name}!"), Tone::Bad),
        (None, _) => Cell(format!("{name}?"), Tone::Bad),
        _ if SUPPORT.iter().any(|it| it.as_str() == name) => return None,
        (_, Some(role @ (Role::Primary | Role::Leader | Role::Master))) => {
            Cell(format!("{name}:{role}"), Tone::Good)
        }
        _ => name.as_str().into(),
    })
}

/// Prints the problems that do not make a component unhealthy. Several instances may report the
/// same one.
fn print_warnings(status: &Status) {
    let mut warnings: BTreeSet<String> = status.away_from_home.iter().cloned().collect();
    warnings.extend(status.unused_volumes.iter().cloned());
    warnings.extend(status.unlogged_tables.iter().chain(&status.migrations).cloned());
    warnings.extend(status.unfinished_lockout.clone());
    for node in &status.nodes {
        for instance in &node.components {
            warnings.extend(instance.warnings.iter().cloned());
        }
    }

    for warning in warnings {
        ui::line(format!("{}: {warning}", ui::paint("warning", Tone::Warn)));
    }
}

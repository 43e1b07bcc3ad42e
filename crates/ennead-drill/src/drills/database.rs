//! Drills of the database: a client writes while something fails, and its history of writes is
//! checked.

use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use camino::Utf8PathBuf;
use ennead_audit::{Tally, Verdict};
use ennead_components::PODS_ADDRESS;
use ennead_components::haproxy::{READ_PORT, WRITE_PORT};
use ennead_components::pooler;
use ennead_model::{Ref, RefKind, RefResolver};
use ennead_node::drill_client::{Login, Password};
use ennead_platform::Global;
use ennead_platform::session::{Session, nothing_yet};
use ennead_terminal::error::{CommandError, OrExit};
use ennead_terminal::exit_code::Exit;
use tokio_util::sync::CancellationToken;

use crate::catalogue::drill_of;
use crate::evidence::Evidence;
use crate::frame::require_all_in_use;
use crate::{
    DrillError, DrillOptions, DrillReport, Fault, PlatformInfo, Target, Tell, may_begin, rehearse,
};

/// A requested drill.
#[derive(Debug)]
pub struct Asked {
    pub fault: Fault,
    /// Whether the servers cannot reach the cloud's API meanwhile.
    pub without_api: bool,
    pub runs: u32,
    /// The longest acceptable interruption of writes, in seconds, if it is not the drill's own.
    pub rto_limit: Option<f64>,
    /// The directory for the reports.
    pub evidence: Utf8PathBuf,
}

impl Asked {
    /// Returns the arguments that repeat this drill.
    pub fn repeat(&self) -> String {
        let arguments = match &self.fault {
            Fault::PowerLoss { targets } => {
                let names = targets.iter().map(|target| match target {
                    Target::Primary => "primary",
                    Target::Node(node) => node.as_str(),
                });
                format!(" --target {}", names.collect::<Vec<_>>().join(","))
            }
            Fault::SiteLoss { site: Some(site) } => format!(" --site {site}"),
            Fault::ProcessKill { process } => format!(" --process {process}"),
            Fault::Partition { sites: Some((from, None)) } => format!(" --from {from}"),
            Fault::Partition { sites: Some((from, Some(to))) } => {
                format!(" --from {from} --to {to}")
            }
            _ => String::new(),
        };
        let api = if self.without_api { " --without-api" } else { "" };
        format!("{}{arguments}{api} --runs {}", self.fault.name(), self.runs)
    }
}

/// Runs a drill of the database and records it in the audit log. Returns the report, and the
/// directory with the evidence. `written` counts acknowledged writes meanwhile.
pub async fn execute(
    session: &Session,
    global: &Global,
    asked: &Asked,
    written: Arc<AtomicU64>,
    tell: Tell<'_>,
    cancel: &CancellationToken,
) -> Result<(DrillReport, Utf8PathBuf), CommandError> {
    let ground = ground(session)?;
    let mut options = DrillOptions {
        without_api: asked.without_api,
        runs: asked.runs,
        written,
        ..DrillOptions::of(asked.fault.clone())
    };
    if let Some(limit) = asked.rto_limit {
        options.rto_limit = Duration::try_from_secs_f64(limit).or_exit(Exit::Usage)?;
    }
    may_begin(session, &ground, &options).map_err(|error| drill_error(&error, global))?;

    // This also finds the nodes, which keep copies of the audit log.
    require_all_in_use(session).await?;
    let audit = session.begin_audit(&format!("drill {}", asked.repeat()), None).await?;
    let report = session
        .keeping_primaries(Box::pin(rehearse(session, &ground, &options, tell, cancel)))
        .await;
    let ended = audit.end(tally(report.as_ref().ok(), cancel.is_cancelled()), true).await;

    let report = report.map_err(|error| drill_error(&error, global))?;
    let mut evidence = Evidence::of(session, drill_of(&asked.fault), report.started);
    evidence.repeat = format!("ennead --spec {} drill {}", global.spec, asked.repeat());
    evidence.add_runs(&report, options.rto_limit);
    let dir = evidence.write(&asked.evidence).or_exit(Exit::Internal)?;
    ended?;
    Ok((report, dir))
}

/// Counts a drill's runs as steps. Each of them disrupts the platform, so it counts as a change.
fn tally(report: Option<&DrillReport>, cancelled: bool) -> Tally {
    let runs = report.map_or(0, |report| u64::try_from(report.runs.len()).unwrap_or(u64::MAX));
    let passed = report.is_some_and(|report| report.verdict.passed);
    let verdict = match (passed, cancelled) {
        (true, _) => Verdict::Done,
        (false, true) => Verdict::Cancelled,
        (false, false) => Verdict::Failed,
    };
    Tally { verdict, steps: runs, changed: runs, failed: u64::from(!passed), ..nothing_yet() }
}

/// Returns what a drill needs to know.
pub(crate) fn ground(session: &Session) -> Result<PlatformInfo, CommandError> {
    let spec = session.spec();
    let password = session.vault().resolve(&Ref::new(RefKind::Secret, "postgres-app"));
    Ok(PlatformInfo {
        fleet: spec.fleet.clone(),
        drills: session.allows_drills(),
        login: Login {
            server_name: format!("db.{}.internal", spec.platform),
            ca: "/etc/ennead/ca.pem".into(),
            user: "app".to_owned(),
            password: Password::new(password.or_exit(Exit::Usage)?),
            database: "app".to_owned(),
        },
        write_port: WRITE_PORT,
        read_port: READ_PORT,
        pooler: (
            format!("{}.{}.internal", pooler::NAME, spec.platform),
            format!("{PODS_ADDRESS}:{}", pooler::PORT).parse().or_exit(Exit::Internal)?,
        ),
    })
}

fn drill_error(error: &DrillError, global: &Global) -> CommandError {
    let (exit, hint) = match error {
        DrillError::NotAllowed { .. } => (
            Exit::DrillFailed,
            format!(
                "if drills may disrupt it, set `drills = true` under [platform] in {}",
                global.spec
            ),
        ),
        DrillError::NoNode { .. } => (Exit::Usage, "see `ennead status` for its nodes".to_owned()),
        DrillError::NoSite { .. } => (Exit::Usage, format!("{} names its sites", global.spec)),
        DrillError::OnlyInLab { .. } => {
            (Exit::Usage, "set `endpoint = \"lab\"` in a copy of the spec".to_owned())
        }
        DrillError::NoMajority { .. } | DrillError::OneSide => {
            (Exit::DrillFailed, "`ennead check --survive` shows what may be lost".to_owned())
        }
        DrillError::NoReplica { .. } => {
            (Exit::DrillFailed, "run postgres on more than one node".to_owned())
        }
        _ => (Exit::DrillFailed, "add a node that runs no part of the database".to_owned()),
    };
    CommandError::from_error(exit, error).hint(hint)
}

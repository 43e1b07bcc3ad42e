//! Divides PostgreSQL's connections among the databases.

use std::collections::BTreeMap;

use ennead_database::superuser;
use ennead_model::{App, DatabaseName, Finding, Pooling, components};

use crate::postgres::{APP, Limits, NAME, connections_max, is_reserved};
use crate::{Context, supabase};

/// A replica with fewer sessions gets a warning: SQLAlchemy and Rails keep 5 open by default.
const SESSIONS_LEAST: u32 = 5;

/// How many connections the logins of each database may have.
pub(crate) struct Shares<'a> {
    /// For the databases that the spec names.
    pub(crate) named: BTreeMap<&'a str, u32>,
    /// For each other database, unless there are too many. Then their logins get less than their
    /// pools could use, and PgBouncer lets clients wait.
    pub(crate) others: u32,
}

/// Returns how many connections the spec's databases may have together. The rest is for other
/// databases, migrations, monitoring and operators.
pub(super) fn available(context: &Context<'_>) -> u32 {
    connections_max(context) / 5 * 4
}

/// Returns the smallest share that works: one connection for each worker, and two that bypass the
/// poolers.
pub(super) fn least(context: &Context<'_>) -> u32 {
    u32::try_from(context.fleet.running(components::POOLER).count() + 2).unwrap_or(u32::MAX)
}

impl<'a> Shares<'a> {
    /// Gives each database in `connections` its number. The other databases share the rest, in
    /// proportion to the memory of their applications.
    pub(crate) fn of(context: &Context<'a>) -> Self {
        let fixed = &context.options.postgres.connections;
        let mut named: BTreeMap<&str, u32> =
            fixed.iter().map(|(it, n)| (it.as_str(), *n)).collect();

        let mut weights = BTreeMap::<&str, u64>::new();
        let memory = |app: &App| u64::from(app.replicas.max(1)) * u64::from(app.memory_mib);
        let apps = context.fleet.apps.values().map(|app| (&app.name, &app.database, memory(app)));
        let leaving = context.fleet.leaving_apps.iter().map(|app| (&app.name, &app.database, 0));
        let apps = apps.chain(leaving);
        let has_supabase = apps.clone().any(|(app, ..)| app.as_str() == supabase::REST);

        for (app, database, weight) in apps {
            // Supabase's services have logins of their own instead of `database`.
            let is_service = has_supabase && app.as_str().starts_with(supabase::PREFIX);
            let database = database.as_ref().map(DatabaseName::as_str);
            let database = database.or(is_service.then_some(supabase::DATABASE));
            if let Some(name) = database.filter(|it| !fixed.contains_key(*it)) {
                *weights.entry(name).or_default() += weight;
            }
        }

        let least = least(context);
        let taken = named.values().copied().chain(weights.values().map(|_| least));
        let rest = taken.fold(available(context), u32::saturating_sub);
        let total = weights.values().sum::<u64>().max(1);
        let share = |weight| least + u32::try_from(u64::from(rest) * weight / total).unwrap_or(0);
        named.extend(weights.iter().map(|(name, weight)| (*name, share(*weight))));

        let unused = if weights.is_empty() { rest } else { 0 };
        Self { named, others: unused.max(connections_max(context) / 10).max(least) }
    }

    /// Returns the pool of each of several poolers. A quarter of the share is left for connections
    /// that bypass them.
    pub(crate) fn pool(share: u32, poolers: usize) -> u32 {
        (share.saturating_mul(3) / 4 / u32::try_from(poolers.max(1)).unwrap_or(u32::MAX)).max(1)
    }
}

/// Returns the connection limits of each database's logins.
pub fn shares(context: &Context<'_>) -> superuser::Shares {
    let Shares { named, others } = Shares::of(context);
    // Beyond this, the firewall would refuse the sessions of databases that are within their share.
    let left = named.values().copied().fold(Limits::of(context).direct, u32::saturating_sub);

    let named = named.into_iter().map(|(name, share)| (name.to_owned(), share)).collect();
    superuser::Shares { named, others, others_together: Some(left), may_be_old: false }
}

pub(crate) fn check(context: &Context<'_>) -> Vec<Finding> {
    let place = "components.postgres.connections";
    let (shares, least, available) = (Shares::of(context), least(context), available(context));
    let mut findings = Vec::new();

    let is_name =
        |name: &str| DatabaseName::new(name).is_ok() && (name == APP || !is_reserved(name));
    for (name, share) in &context.options.postgres.connections {
        if !is_name(name) || *share < least {
            let message = format!("needs the name of a database, and at least {least} connections");
            findings.push(Finding::error("postgres-share", format!("{place}.{name}"), message));
        }
    }

    let wanted: u64 = shares.named.values().copied().map(u64::from).sum();
    if wanted > u64::from(available) && context.fleet.running(NAME).next().is_some() {
        let message = format!(
            "the databases need {wanted} connections, but PostgreSQL has {available} for them"
        );
        let hint = "lower `connections`, or raise `connections_max`; a fifth of that is kept for the platform";
        findings.push(Finding::error("postgres-connections", place, message).hint(hint));
    }

    findings
        .extend(shares.named.iter().filter_map(|(name, share)| sessions(context, name, *share)));
    findings
}

/// Says how many sessions each replica of a database's applications may open; `None` if they all
/// use the pooler.
fn sessions(context: &Context<'_>, database: &str, share: u32) -> Option<Finding> {
    let apps = context.fleet.apps.values().filter(|app| app.database_name() == Some(database));
    let (pooled, direct): (Vec<&App>, Vec<&App>) =
        apps.partition(|app| app.pooling == Pooling::Transaction);
    let place = format!("apps.{}.database", direct.first()?.name);

    let poolers = context.fleet.running(components::POOLER).count();
    let pools = Shares::pool(share, poolers) * u32::try_from(poolers).unwrap_or_default();
    let limit = if pooled.is_empty() { share } else { share.saturating_sub(pools) };

    let running = |app: &&App| if app.schedule.is_some() { 1 } else { app.replicas };
    let replicas: u32 = direct.iter().map(running).sum();
    // A database's applications are deployed one at a time. Old replicas keep their sessions while
    // they stop, except that one with a volume has stopped before the next starts.
    let quick = direct.iter().filter(|app| app.volumes.is_empty() && app.finishing_versions() == 0);
    let finishing: u32 = direct.iter().map(|app| app.replicas * app.finishing_versions()).sum();
    let new = quick.map(running).max().unwrap_or(0) + finishing;
    let (usual, in_deploy) = (limit.checked_div(replicas)?, limit / (replicas + new));

    let deploy = if new > 0 { format!(", {in_deploy} during a deploy") } else { String::new() };
    let message = format!("{database} has {limit} connections: {usual} for each replica{deploy}");
    if in_deploy >= SESSIONS_LEAST {
        return Some(Finding::note("database-sessions", place, message));
    }
    let hint = "raise `connections` of [components.postgres], or use pooling = \"transaction\"";
    Some(Finding::warning("database-sessions", place, message).hint(hint))
}

//! Finds migrations that still run, and databases that lack an application's migration.

use ennead_components::kubernetes::apps::migration_name;
use ennead_database::superuser::MIGRATED;
use ennead_model::{App, NodeName};
use serde::Deserialize;

use crate::database::query;
use crate::session::Session;

/// The sessions with which ennead watches a migration have its role too, but are short.
const DATABASES: &str = "SELECT coalesce(json_agg(it), '[]') FROM (SELECT datname AS name,
    coalesce(left(shobj_description(d.oid, 'pg_database'), 100000), '') AS comment,
    (SELECT extract(epoch FROM now() - min(backend_start))::int FROM pg_stat_activity
        WHERE usename = (d.datname || '_migrate')::name AND backend_start < now() - interval '10 s'
            AND application_name <> 'ennead-watcher') AS migrating_s
    FROM pg_database d) it";

#[derive(Deserialize)]
struct Database {
    name: String,
    comment: String,
    migrating_s: Option<u32>,
}

/// Returns a sentence for each application whose migration runs, or is missing.
pub async fn warnings(session: &Session, primary: &NodeName) -> Vec<String> {
    let apps = session.spec().fleet.apps.values();
    let apps: Vec<&App> = apps.filter(|it| it.migrate.is_some() && it.database.is_some()).collect();
    if apps.is_empty() {
        return Vec::new();
    }

    let answer = query(session, primary, DATABASES).await.map_err(|error| error.message);
    match answer.and_then(|it| serde_json::from_str::<Vec<_>>(&it).map_err(|it| it.to_string())) {
        Ok(databases) => apps.iter().filter_map(|app| warning(app, &databases)).collect(),
        Err(why) => vec![format!("it is not known whether migrations are missing: {why}")],
    }
}

fn warning(app: &App, databases: &[Database]) -> Option<String> {
    let Database { name, comment, migrating_s } =
        databases.iter().find(|it| Some(it.name.as_str()) == app.database_name())?;
    let (app, stamp) = (&app.name, format!("{MIGRATED}{} ", app.name));
    if comment.lines().any(|line| line.starts_with(&stamp)) {
        return None;
    }

    Some(match migrating_s {
        Some(seconds) => format!(
            "{app} has been migrating {name} for {seconds} s; `ennead kubectl delete job {}` ends \
             that",
            migration_name(app)
        ),
        None => format!(
            "{name} may lack the migrations of {app}, as after a restore or a failed deploy; run \
             `ennead deploy {app}`"
        ),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::spec;

    #[test]
    fn a_missing_stamp_asks_for_a_deploy_unless_the_migration_runs() {
        let spec = spec("[apps.shop]\nimage = 'shop'\ndatabase = 'shop'\nmigrate = 'migrate'");
        let say = |comment: &str, migrating_s| {
            let database = Database { name: "shop".into(), comment: comment.into(), migrating_s };
            warning(&spec.fleet.apps["shop"], &[database]).unwrap_or_default()
        };

        assert_eq!(say("ours\nennead has migrated shop 1 in 2", None), "");
        assert!(say("ennead has migrated shop-api 1 in 2", None).contains("`ennead deploy shop`"));
        assert!(say("", Some(40)).contains("delete job shop-migrate"));
    }
}

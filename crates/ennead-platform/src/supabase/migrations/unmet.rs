//! Turns the needs that a platform does not meet into findings.

use std::collections::BTreeMap;

use ennead_components::postgres::extensions::{for_supabase, is_packaged};
use ennead_components::supabase::{REST, STORAGE};
use ennead_model::Finding;
use ennead_spec::Spec;

use super::needs::{self, Need};
use super::{ExtensionStep, Migration, Migrations, PROJECT_KEY, schedules, settings};

impl Migrations {
    /// Returns findings for what these migrations need and the platform lacks. An error is certain
    /// to stop a migration.
    pub fn findings(&self, spec: &Spec, migrations: &[&Migration]) -> Vec<Finding> {
        let mut unmet = BTreeMap::<Need, (Vec<&str>, bool)>::new();
        let runs_baseline = migrations.iter().any(|migration| !migration.replaces.is_empty());
        // The files that it replaces do not run, but their settings for roles are made.
        for migration in if runs_baseline { self.replaced() } else { &[] } {
            for (need, _) in needs::of(&migration.text) {
                if matches!(need, Need::Setting(_) | Need::SecretSetting(_)) {
                    unmet.entry(need).or_default().0.push(&migration.file);
                }
            }
        }
        for migration in migrations {
            for (need, is_certain) in needs::of(&migration.text) {
                // Only the last list counts.
                if matches!(need, Need::Schemas(_)) {
                    unmet.retain(|earlier, _| !matches!(earlier, Need::Schemas(_)));
                }
                let (files, fails) = unmet.entry(need).or_default();
                files.push(&migration.file);
                *fails |= is_certain;
            }
        }
        unmet.retain(|need, _| !self.is_met(need, spec));

        let mut findings = Vec::new();
        for (need, (files, fails)) in unmet {
            let ((what, hint), first) = (need.explain(), files[0]);
            let more = if files.len() > 1 {
                format!(" ({} files in all)", files.len())
            } else {
                String::new()
            };
            let finding = if fails { Finding::error } else { Finding::warning };
            findings.push(
                finding("supabase-needs", PROJECT_KEY, format!("{first} {what}{more}")).hint(hint),
            );
        }

        if runs_baseline {
            findings.extend(self.gaps_of_baseline());
        }
        findings.extend(self.skipped.iter().map(|file| {
            let message = format!("the migration {file:?} is skipped");
            Finding::warning("supabase-skipped", PROJECT_KEY, message).hint("name it TIME_NAME.sql")
        }));
        findings
    }

    fn is_met(&self, need: &Need, spec: &Spec) -> bool {
        let is_allowed = |name: &str| for_supabase(&spec.context()).contains(name);
        match need {
            Need::Package(name) => is_allowed(name),
            Need::Enabled(name) => {
                let mut steps =
                    self.for_empty_database().into_iter().flat_map(Migration::extension_steps);
                (is_packaged(name) && is_allowed(name))
                    || spec.fleet.supabase_extensions.iter().any(|named| named == name)
                    || steps
                        .any(|it| matches!(it, ExtensionStep::Create { .. }) && it.name() == *name)
            }
            Need::Schemas(names) => {
                let rest = spec.fleet.apps.get(REST);
                let served = rest.and_then(|app| app.environment.get("PGRST_DB_SCHEMAS"));
                names.is_empty() || served.is_some_and(|list| settings::schemas(list) == *names)
            }
            Need::Storage => spec.fleet.apps.contains_key(STORAGE),
            _ => false,
        }
    }
}

impl Need {
    /// Returns what a migration does, and what to do about it.
    fn explain(&self) -> (String, String) {
        let add =
            |name: &str| format!("add {name:?} to `extensions` in [supabase], and run `ennead up`");
        let (what, hint) = match self {
            Self::Package(name) => {
                let what = format!("creates the extension {name}, which the spec does not name");
                return (what, add(name));
            }
            Self::Enabled(name) => {
                let what = format!("uses the extension {name}, which no migration creates");
                let elsewhere = "if it must be in `public`, also create it at the top of this file";
                return (what, format!("{}; {elsewhere}", add(name)));
            }
            Self::Schedule(schedule) => return explain_schedule(schedule),
            Self::DropOfSeveral => (
                "drops several extensions at once, which may need a superuser".to_owned(),
                "write one DROP EXTENSION for each",
            ),
            Self::UnknownExtension(name) => (
                format!("creates the extension {name:?}, which is not available"),
                "remove it, and what uses it",
            ),
            Self::Recreated(name) => (
                format!(
                    "drops the extension {name} and creates it again, which one migration cannot"
                ),
                "unless it is applied already, move CREATE EXTENSION, and what follows it, to a new file",
            ),
            Self::RowFilter => (
                "publishes a table with a row filter, which Supabase's database refuses".to_owned(),
                "hide the rows with a policy, and publish the table without WHERE",
            ),
            Self::AllTables => (
                "publishes ALL TABLES or TABLES IN SCHEMA, which needs a superuser".to_owned(),
                "name the tables that clients subscribe to, as in FOR TABLE deals, notes",
            ),
            Self::Setting(what) => (
                format!("changes the setting {what}, which a migration cannot do in this way"),
                "see docs/guide/supabase.md#settings-in-migrations for what it can",
            ),
            Self::Schemas(names) => (
                format!("sets pgrst.db_schemas to {names:?}, which has no effect here"),
                "list them in `schemas` of [api] in config.toml",
            ),
            Self::SecretSetting(name) => (
                format!("stores {name}, which every application with a database can read"),
                "if it is a secret, use Vault: see docs/guide/supabase.md#vault",
            ),
            Self::Superuser(statement) => (
                format!("has {statement}, which needs a superuser"),
                "remove the statement; if you need it, run it in `ennead psql`",
            ),
            Self::Functions(name) => (
                format!("uses {name}, which has no functions here"),
                "see docs/guide/supabase.md#what-is-missing",
            ),
            Self::Storage => (
                "uses the tables of storage, which does not run without a bucket".to_owned(),
                "add one to [buckets]; see docs/guide/storage.md#buckets",
            ),
            Self::CloudAddress => (
                "contains a supabase.co address, so its requests would still go there".to_owned(),
                "put your API's host there, in a later migration if this one is applied",
            ),
        };
        (what, hint.to_owned())
    }
}

fn explain_schedule(schedule: &str) -> (String, String) {
    let hint = match schedules::without_large_steps(schedule) {
        Some(equal) => format!(
            "a step cannot exceed its field's greatest value: write '{}', which is when older \
             versions ran it",
            equal.escape_debug()
        ),
        None => "write five fields, as in '*/5 0-23 * * mon', or at most '59 seconds'".to_owned(),
    };
    // With swapped arguments, this is the job's command, which may go on with a secret.
    let start: String = schedule.chars().take(40).collect();
    (format!("has the schedule '{}', which pg_cron refuses", start.escape_debug()), hint)
}

//! Asks the superuser for the extensions that a project needs. A migration cannot ask by itself.

use std::collections::BTreeSet;

use ennead_components::postgres::extensions;
use ennead_database::Text;
use ennead_database::superuser::Extension;
use ennead_terminal::error::CommandError;
use serde_json::json;

use super::{Owner, failure};
use crate::database::{ask, create_extension, identifier};
use crate::supabase::migrations::{ExtensionStep, Migration};
use crate::supabase::{database, run_as_owner};

impl Owner<'_> {
    /// Creates the extensions that the spec names and none of these migrations creates: a project
    /// may rely on one that somebody enabled in Supabase's dashboard.
    pub(super) async fn begin_extensions(
        &self,
        pending: &[&Migration],
    ) -> Result<(), CommandError> {
        let mut created = BTreeSet::new();
        for step in pending.iter().flat_map(|migration| migration.extension_steps()) {
            if let ExtensionStep::Create { name, .. } = step {
                created.insert(name);
            }
        }
        self.require_installed(&created).await?;

        for name in &self.session.spec().fleet.supabase_extensions {
            // No migration can choose the schema of `pg_cron`, and an earlier one may use it.
            if !created.contains(name) || name == extensions::CRON {
                let extension =
                    Extension { name: identifier(name)?, schema: identifier("extensions")? };
                create_extension(self.session, self.primary, &database(), extension).await?;
            }
        }
        Ok(())
    }

    /// Does the superuser's part of a migration, before it runs. An extension that the spec does
    /// not allow is left to the migration, which may have a condition for it.
    pub(super) async fn prepare_extensions(
        &self,
        migration: &Migration,
    ) -> Result<(), CommandError> {
        let allowed = extensions::for_supabase(&self.session.spec().context());
        let mut steps = migration.extension_steps();
        steps.retain(|step| allowed.contains(step.name()));
        if steps.is_empty() {
            return Ok(());
        }

        let query = "SELECT coalesce(pg_catalog.current_schema(), 'public')";
        let default = run_as_owner(self.session, self.primary, &self.role, query).await?;
        let failed = |why: String| failure::before(migration, &why);

        for step in steps {
            let request = step.request(database(), default.trim_end_matches('\n'));
            let request = request.map_err(|invalid| failed(invalid.to_string()))?;
            ask::<()>(self.session, self.primary, &request)
                .await
                .map_err(|it| failed(it.message))?;
        }
        Ok(())
    }

    /// Fails if the spec allows one of these extensions, but the primary lacks its files.
    async fn require_installed(&self, names: &BTreeSet<String>) -> Result<(), CommandError> {
        let allowed = extensions::for_supabase(&self.session.spec().context());
        let wanted: Vec<&String> =
            names.iter().filter(|it| allowed.contains(it.as_str())).collect();
        if wanted.is_empty() {
            return Ok(());
        }

        let wanted = json!(wanted).to_string();
        let missing =
            "SELECT string_agg(wanted, ', ') FROM json_array_elements_text($1::json) wanted
            WHERE wanted NOT IN (SELECT name FROM pg_catalog.pg_available_extensions)";
        let missing: Option<Text> =
            self.ask(async |it| it.value(missing, &[&wanted]).await).await?;
        let Some(names) = missing else { return Ok(()) };

        let message =
            format!("the migrations need extensions that {} lacks: {names}", self.primary);
        Err(CommandError::failed(message)
            .hint("run `ennead up`, which installs them, and deploy again"))
    }
}

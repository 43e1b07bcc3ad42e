//! Asks the superuser for the settings in a project's migrations.

use ennead_database::superuser::{Request, RoleSetting};
use ennead_terminal::error::CommandError;

use super::{Owner, failure};
use crate::database::ask;
use crate::supabase::migrations::Migration;

impl Owner<'_> {
    /// Lets a migration store its settings in `app.*`.
    pub(super) async fn allow_settings(&self, migration: &Migration) -> Result<(), CommandError> {
        for name in migration.app_settings() {
            let allowed = ask(self.session, self.primary, &Request::allow_setting(name)).await;
            allowed.map_err(|error| failure::before(migration, &error.message))?;
        }
        Ok(())
    }

    /// Gives the API's roles their settings. That follows the migrations, because a setting may
    /// name one of their functions. Each deploy repeats it, so none is lost if one is killed.
    pub(super) async fn set_for_roles(
        &self,
        settings: Vec<(&str, RoleSetting)>,
    ) -> Result<(), CommandError> {
        // One wrong value must not hold up the others: a setting may protect the new tables.
        let mut outcome = Ok(());
        for (file, setting) in settings {
            let what = format!("cannot set {} for {}, as {file} asks", setting.name, setting.role);
            let set = ask(self.session, self.primary, &Request::set_for_role(setting)).await;
            outcome = outcome.and(set.map_err(|error| {
                CommandError::failed(format!("{what}: {}", error.message)).hint(
                    "the rest of the file is applied; if the value is wrong, correct it there, then deploy again",
                )
            }));
        }
        outcome
    }
}

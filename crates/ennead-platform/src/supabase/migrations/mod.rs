//! The migrations of a project: what they need, and what runs in their place.

mod adapt;
mod baseline;
mod extension_statement;
mod extensions;
mod grants;
mod needs;
mod read;
mod schedules;
mod settings;
mod stored_settings;
mod unmet;

use std::collections::{BTreeMap, BTreeSet};

use ennead_database::superuser::{AppSetting, RoleSetting};
use ennead_spec::PROJECT_KEY;

pub use self::extensions::ExtensionStep;

/// A file in the project's `migrations`, or its baseline.
#[derive(Debug)]
pub struct Migration {
    /// `VERSION_NAME.sql`.
    pub file: String,
    pub text: String,
    /// For a baseline, the files that count as applied with it.
    pub replaces: Vec<String>,
}

/// A project's migrations.
#[derive(Debug, Default)]
pub struct Migrations {
    /// In the order of their versions, without the baseline.
    files: Vec<Migration>,
    baseline: Option<Migration>,
    /// Files of SQL whose names lack a version. Supabase's CLI skips them too.
    skipped: Vec<String>,
}

impl Migration {
    pub fn version(&self) -> &str {
        version(&self.file).unwrap_or_default()
    }

    /// Returns the text to run as the database's owner. Its lines are those of the file.
    pub fn adapted(&self) -> String {
        let made = self.extension_steps().into_iter().filter_map(ExtensionStep::schema);
        adapt::adapt(&self.text, &made.collect::<Vec<_>>()) + &baseline::records(self)
    }

    /// Returns what the superuser must do before it runs, in order.
    pub fn extension_steps(&self) -> Vec<ExtensionStep> {
        extensions::steps(&self.text)
    }

    /// Returns the extensions that it drops, and then cannot create again.
    pub fn recreated_extensions(&self) -> BTreeSet<String> {
        extensions::recreated(&self.text)
    }

    /// Returns the settings that the superuser must allow before it runs.
    pub fn app_settings(&self) -> BTreeSet<AppSetting> {
        stored_settings::of_app(&self.text)
    }
}

impl Migrations {
    pub fn is_empty(&self) -> bool {
        self.all().next().is_none()
    }

    /// Returns all files and the baseline, oldest first.
    pub fn all(&self) -> impl Iterator<Item = &Migration> {
        self.replaced().iter().chain(self.for_empty_database())
    }

    /// Returns the last value of each setting of the API's roles, with its file. The files that are
    /// still `pending` do not count. Those that a baseline has replaced do, as no dump has roles.
    pub fn role_settings(&self, pending: &[&Migration]) -> Vec<(&str, RoleSetting)> {
        let waiting: BTreeSet<&String> =
            pending.iter().flat_map(|it| it.replaces.iter().chain([&it.file])).collect();

        let mut last = BTreeMap::new();
        for migration in self.all().filter(|migration| !waiting.contains(&migration.file)) {
            for setting in stored_settings::of_roles(&migration.text) {
                let key = (setting.role.clone(), setting.is_in_database, setting.name.clone());
                last.insert(key, (migration.file.as_str(), setting));
            }
        }
        last.into_values().collect()
    }
}

/// Returns the version in a file's name; `None` if Supabase's CLI would skip the file.
fn version(file: &str) -> Option<&str> {
    let (version, _) = file.strip_suffix(".sql")?.split_once('_')?;
    let is_number = !version.is_empty() && version.bytes().all(|digit| digit.is_ascii_digit());
    (is_number && !file.contains(char::is_control)).then_some(version)
}

//! Collects the settings that a migration stores.

use std::collections::BTreeSet;

use ennead_database::superuser::{AppSetting, RoleSetting};

use super::adapt::{computed, for_each_statement};
use super::settings::{Setting, is_verb, split_name};

/// Returns the settings of the API's roles in a migration, in order.
pub(super) fn of_roles(sql: &str) -> Vec<RoleSetting> {
    let mut settings = Vec::new();
    for_each_statement(sql, |tokens| {
        if let Some(Setting::OfApi(setting)) = Setting::parse(tokens) {
            settings.push(setting);
        }
    });
    settings
}

/// Returns the names in `app.*` that a migration may store, also for a function.
pub(super) fn of_app(sql: &str) -> BTreeSet<AppSetting> {
    let mut names = BTreeSet::new();
    for_each_statement(sql, |tokens| {
        let is_stored = tokens[0].is("alter") || tokens[0].is("create");
        let computed = computed(tokens);
        for part in computed.iter().map(Vec::as_slice).chain(is_stored.then_some(tokens)) {
            let changes = part.split(is_verb).skip(1);
            names.extend(changes.filter_map(|change| AppSetting::new(split_name(change).0).ok()));
        }
    });
    names
}

//! The collations that applications ask for in the spec.

use ennead_database::{Locale, SortOrder};
use ennead_model::{App, DatabaseName, Finding, Fleet};

use crate::{Context, supabase};

/// Returns the sort order that the spec requires of a database; `None` if any will do.
pub fn required(fleet: &Fleet, database: &DatabaseName) -> Option<SortOrder> {
    let mut apps = fleet.apps.values().filter(|app| app.database.as_ref() == Some(database));
    apps.find_map(locale).map(|locale| SortOrder::libc(&locale))
}

fn locale(app: &App) -> Option<Locale> {
    Locale::new(app.collation.as_deref()?).ok().map(|locale| locale.in_utf8())
}

pub(super) fn check(context: &Context<'_>) -> Vec<Finding> {
    let apps = context.fleet.apps.values().filter(|app| app.collation.is_some());
    let finding = |app: &App| {
        let (message, hint) = mistake(context, app)?;
        let place = format!("apps.{}.collation", app.name);
        Some(Finding::error("app-collation", place, message).hint(hint))
    };

    apps.filter_map(finding).collect()
}

/// Returns what is wrong with an application's collation, and a hint.
fn mistake(context: &Context<'_>, app: &App) -> Option<(String, &'static str)> {
    let Some(database) = &app.database else {
        return Some(("needs `database`".to_owned(), "set `database`, or remove `collation`"));
    };
    if database.as_str() == supabase::DATABASE {
        return Some(("Supabase's database has a fixed collation".to_owned(), "remove it"));
    }

    let installed = &context.options.postgres.locales;
    let exists = |locale: &Locale| locale.is_built_in() || installed.contains(locale.as_str());
    let Some(locale) = locale(app).filter(exists) else {
        let hint = "write \"C\", or add a locale such as \"en_US.UTF-8\" to `locales` in \
                    [components.postgres] and run `ennead up`";
        return Some(("the database's nodes have no such locale".to_owned(), hint));
    };

    let other = required(context.fleet, database).filter(|it| *it != SortOrder::libc(&locale))?;
    let message = format!("another application asks for {} in {database}", other.name());
    Some((message, "a database has only one collation: set the same one in both places"))
}

//! The `[supabase]` table, which adds the applications of Supabase as if the spec itself had them.

mod access;
mod config;
mod keys;
mod project;
#[cfg(test)]
mod tests;

use camino::Utf8Path;
use ennead_components::haproxy::DIRECT_PORT;
use ennead_components::kubernetes::shell;
use ennead_components::leaf::CA_PATH;
use ennead_components::supabase::{AUTH, DATABASE, FUNCTIONS, REALTIME, REST, STORAGE};
use ennead_model::Finding;
use serde_json::json;
use toml::de::{DeTable, DeValue};
use toml::{Spanned, Table, Value};

pub use self::access::Access;
use self::config::{Settings, TEMPLATE_ADDRESS, TEMPLATE_DIRECTORY};
pub use self::project::Project;
use crate::entries::read_name;
use crate::text::Section;

/// The place of findings about a project.
pub const PROJECT_KEY: &str = "supabase.project";

/// The tables that `[supabase]` adds: always, with a bucket, and with Studio.
const SERVICE_TABLES: &str = include_str!("services.toml");
const STORAGE_TABLES: &str = include_str!("storage.toml");
const STUDIO_TABLES: &str = include_str!("studio.toml");

/// Returns whether `[supabase]` names this image by itself. Its tag is that of one release.
pub fn is_fixed_supabase_image(image: &str) -> bool {
    let line = format!("\nimage = \"{image}\"\n");
    [SERVICE_TABLES, STORAGE_TABLES, STUDIO_TABLES].iter().any(|tables| tables.contains(&line))
}

/// Returns the tables that `[supabase]` adds to the spec, findings about them, and what the project
/// closes; nothing without `[supabase]`.
pub(crate) fn implied(text: &str, project: &Project) -> (String, Vec<Finding>, Access) {
    let spec = read_leniently(text);
    let read = |path| lookup(&spec, path).and_then(Value::as_str);

    // Anything else is reported elsewhere, and could break the quoting here.
    let is_plain =
        |text: &&str| text.chars().all(|c| c.is_ascii_alphanumeric() || ".-".contains(c));
    let names = read("supabase.host").filter(is_plain).zip(read("platform.name").filter(is_plain));
    let Some((host, platform)) = names else { return Default::default() };

    let mut findings = Vec::from_iter(project.problem.clone());
    let dir = Utf8Path::new(read("supabase.project").unwrap_or_default());
    let settings = config::read(project, dir.file_name().unwrap_or_default(), host);
    let bucket = choose_bucket(&spec, &mut findings);

    // The applications, with variables for values that differ between platforms.
    let parts = [
        (SERVICE_TABLES, true),
        (STORAGE_TABLES, bucket.is_some()),
        (STUDIO_TABLES, lookup(&spec, "apps.supabase-studio").is_some()),
        (include_str!("functions.toml"), !settings.functions.is_empty()),
    ];
    let text: String =
        parts.iter().filter(|(_, is_wanted)| *is_wanted).map(|(text, _)| *text).collect();

    let database = format!(
        "db.{platform}.internal:{DIRECT_PORT}/{DATABASE}?sslmode=verify-full&sslrootcert={CA_PATH}&connect_timeout=5"
    );
    let text = text
        .replace("{host}", host)
        .replace("{database}", &database)
        .replace("{platform}", platform);

    let mut added = read_leniently(&text);
    set(&mut added, STORAGE, &["bucket"], bucket.unwrap_or_default());
    apply_settings(&mut added, &spec, &settings, dir);

    let schemas = format!("apps.{REST}.environment.PGRST_DB_SCHEMAS");
    if let Some(schemas) = lookup(&spec, &schemas).or(lookup(&added, &schemas)).cloned() {
        set(&mut added, "supabase-studio", &["environment", "PGRST_DB_SCHEMAS"], schemas.clone());
        set(&mut added, REALTIME, &["environment", "SCHEMAS"], schemas);
    }

    findings.extend(unsupported_note(&settings, dir));
    findings.extend(project.findings(&settings, bucket.is_some()));
    (added.to_string(), findings, access::read(project, &settings, &spec, &added))
}

/// Returns the bucket for storage: the one that the spec names for it, or else the one that nothing
/// uses.
fn choose_bucket<'s>(spec: &'s Table, findings: &mut Vec<Finding>) -> Option<&'s str> {
    let storage = lookup(spec, "apps.supabase-storage");
    if let Some(named) = storage.and_then(|app| app.get("bucket")) {
        return Some(named.as_str().unwrap_or_default());
    }

    let tables = |path| lookup(spec, path).and_then(Value::as_table).into_iter().flatten();
    let users = tables("apps").chain(tables("components"));
    let used: Vec<&str> = users.filter_map(|(_, user)| user.get("bucket")?.as_str()).collect();
    let names = tables("buckets").map(|(name, _)| name.as_str());
    let unused: Vec<&str> = names.filter(|name| !used.contains(name)).collect();

    let message = match unused[..] {
        [only] => return Some(only),
        [] if storage.is_none() => return None,
        [] => "storage needs a bucket that nothing else uses".to_owned(),
        _ => format!("storage could use any of the buckets {}", unused.join(", ")),
    };

    let hint = "name its bucket: bucket = \"NAME\" in [apps.supabase-storage]";
    findings.push(Finding::error("supabase-bucket", "supabase", message).hint(hint));
    None
}

/// Adds a project's settings to the applications, except for variables that the spec sets.
fn apply_settings(added: &mut Table, spec: &Table, settings: &Settings, dir: &Utf8Path) {
    for ((app, name), value) in &settings.variables {
        let secrets_in = |root| {
            let list = lookup(root, &format!("apps.{app}.secrets")).and_then(Value::as_array);
            list.cloned().unwrap_or_default()
        };
        let secret = Value::from(name.as_str());
        if lookup(spec, &format!("apps.{app}.environment.{name}")).is_some()
            || secrets_in(spec).contains(&secret)
        {
            continue;
        }

        if let Some(value) = value {
            set(added, app, &["environment", name], value.as_str());
        } else {
            let secrets = [secrets_in(added), vec![secret]].concat();
            set(added, app, &["secrets"], secrets);
            if let Some(defaults) = slot(added, app, &["environment"]).and_then(Value::as_table_mut)
            {
                defaults.remove(name);
            }
        }
    }

    for (target, source) in &settings.templates {
        set(added, AUTH, &["files", target], dir.join(source).as_str());
    }
    if !settings.templates.is_empty() {
        let httpd = format!("httpd -p {TEMPLATE_ADDRESS} -h {TEMPLATE_DIRECTORY}");
        let command = format!("{} {httpd} && exec auth serve", shell::IN_CONTAINER);
        set(added, AUTH, &["command"], command);
    }

    set(added, FUNCTIONS, &["source"], dir.join("functions").as_str());
    set(added, FUNCTIONS, &["build_args", "FUNCTIONS"], json!(settings.functions).to_string());
}

/// Returns a note that lists the settings of `config.toml` that have no effect, if there are any.
fn unsupported_note(settings: &Settings, dir: &Utf8Path) -> Option<Finding> {
    let shown = |name: &String| format!("{:.100}", name.escape_debug().to_string());
    let names: Vec<String> = settings.unsupported.iter().map(shown).collect();
    let message = format!("not taken over from {}: {}", dir.join("config.toml"), names.join(", "));
    let hint = "see docs/guide/supabase.md#settings";
    let finding = Finding::note("supabase-config", PROJECT_KEY, message).hint(hint);
    (!names.is_empty()).then_some(finding)
}

/// Sets a key of an application, if there is such an application.
fn set(root: &mut Table, app: &str, path: &[&str], value: impl Into<Value>) {
    if let Some(slot) = slot(root, app, path) {
        *slot = value.into();
    }
}

/// Returns the value of an application's key. Inserts an empty table if the key is missing.
fn slot<'t>(root: &'t mut Table, app: &str, path: &[&str]) -> Option<&'t mut Value> {
    path.iter().try_fold(root.get_mut("apps")?.get_mut(app)?, |table, key| {
        Some(table.as_table_mut()?.entry(*key).or_insert_with(|| Table::new().into()))
    })
}

fn lookup<'t>(root: &'t Table, path: &str) -> Option<&'t Value> {
    let mut keys = path.split('.');
    let first = root.get(keys.next()?)?;
    keys.try_fold(first, |value, key| value.get(key))
}

/// Reads as much of a text as possible. The parser reports its mistakes.
fn read_leniently(text: &str) -> Table {
    let root = toml::de::Deserializer::from(DeTable::parse_recoverable(text).0);
    serde::Deserialize::deserialize(root).unwrap_or_default()
}

/// Adds the keys of `with` that a table lacks, and appends the lists of `with` to those of the
/// table.
pub(crate) fn complete<'t>(table: &mut DeTable<'t>, with: DeTable<'t>) {
    for (key, value) in with {
        let name: &str = key.get_ref();
        let Some(existing) = table.get_mut(name).map(Spanned::get_mut) else {
            table.insert(key, value);
            continue;
        };
        match (existing, value.into_inner()) {
            (DeValue::Table(inner), DeValue::Table(more)) => complete(inner, more),
            (DeValue::Array(items), DeValue::Array(more)) => {
                for item in more {
                    items.push(item);
                }
            }
            _ => {}
        }
    }
}

/// Reads the table itself, and returns the project's directory. Reports mistakes as findings.
pub(crate) fn read_supabase(section: &Section<'_, '_>) -> Option<String> {
    if let Some(host) = section.required_text("host", "api.example.com") {
        // Only reports mistakes: the applications already have the name.
        read_name(section, "host", host);
    }
    let project = section.text("project").map(str::to_owned);
    // Only reports mistakes: `Project::read` has used it.
    section.text("remote");
    section.finish();
    project
}

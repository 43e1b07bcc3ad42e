//! What a project's `config.toml` closes. Each such setting is applied, or is an error.

use camino::Utf8Path;
use ennead_components::supabase::{AUTH, FUNCTIONS, REALTIME, REST, STORAGE};
use ennead_model::Finding;
use toml::{Table, Value};

use super::config::{Bucket, Settings};
use super::{PROJECT_KEY, Project, keys, lookup};

const EXPOSE_KEY: &str = "api.auto_expose_new_tables";
/// The tables of `config.toml` whose `enabled` turns a service off.
const SERVICES: [(&str, &str); 5] = [
    ("api", REST),
    ("auth", AUTH),
    ("storage", STORAGE),
    ("realtime", REALTIME),
    ("edge_runtime", FUNCTIONS),
];
/// Keys whose values may be left out, although the service's default can allow more.
const RESTRICTIONS: [(&str, &str); 6] = [
    ("api.schemas", REST),
    ("auth.enable_signup", AUTH),
    ("auth.password_requirements", AUTH),
    ("auth.email.enable_confirmations", AUTH),
    ("storage.file_size_limit", STORAGE),
    ("storage.s3_protocol.enabled", STORAGE),
];

/// What a Supabase project lets its clients reach. Only `check` and `deploy` report its findings,
/// so that they never keep an operator from repairing the platform.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Access {
    /// Whether clients get all privileges on new objects in `public`, if the project says so.
    pub exposes_new_tables: Option<bool>,
    /// The error for a new project that does not say.
    pub undecided: Option<Finding>,
    /// An error for each setting that would leave more open here than on Supabase.
    pub errors: Vec<Finding>,
    pub buckets: Vec<Bucket>,
}

/// Compares a project with the spec, and with the applications that are `added` for it.
pub(super) fn read(project: &Project, settings: &Settings, spec: &Table, added: &Table) -> Access {
    let dir = lookup(spec, PROJECT_KEY).and_then(Value::as_str);
    let Some(dir) = dir.filter(|_| project.problem.is_none()) else { return Access::default() };
    let (file, config) = (Utf8Path::new(dir).join("config.toml"), &project.config);

    let mut reader = Reader { config, spec, added, file: &file, errors: Vec::new() };
    reader.check_remotes();
    reader.check_switches();
    reader.check_restrictions(settings);
    let buckets = reader.buckets();

    let exposes = lookup(config, EXPOSE_KEY);
    let undecided = exposes.is_none().then(|| {
        let message = format!("{file} does not say whether clients may use new tables");
        Finding::error("supabase-grants", PROJECT_KEY, message).hint(
            "add `auto_expose_new_tables = false` to its [api] if the migrations grant what clients need, \
             or `= true` if they rely on row-level security alone; see docs/guide/supabase.md#grants",
        )
    });
    let exposes_new_tables = exposes.and_then(Value::as_bool);
    Access { exposes_new_tables, undecided, errors: reader.errors, buckets }
}

struct Reader<'a> {
    config: &'a Table,
    spec: &'a Table,
    added: &'a Table,
    file: &'a Utf8Path,
    errors: Vec<Finding>,
}

impl Reader<'_> {
    fn refuse(&mut self, problem: &str, hint: impl Into<String>) {
        let message = format!("{} {}", self.file, problem.escape_debug());
        self.errors.push(Finding::error("supabase-closed", PROJECT_KEY, message).hint(hint));
    }

    fn runs(&self, app: &str) -> bool {
        let replicas = lookup(self.spec, &format!("apps.{app}.replicas"));
        lookup(self.added, &format!("apps.{app}")).is_some()
            && replicas.and_then(Value::as_integer) != Some(0)
    }

    /// The strict settings of a hosted project may be in its `[remotes.NAME]` only.
    fn check_remotes(&mut self) {
        let names: Vec<&str> = entries(self.config, "remotes").map(|(name, _)| &**name).collect();
        let problem = match lookup(self.spec, "supabase.remote").and_then(Value::as_str) {
            None if !names.is_empty() => format!("has settings for remotes: {}", names.join(", ")),
            Some(name) if !name.is_empty() && !names.contains(&name) => {
                format!("has no [remotes.{name}]")
            }
            _ => return,
        };
        let hint = "name the one that applies here: remote = \"NAME\" in [supabase], or remote = \"\" for none";
        self.refuse(&problem, hint);
    }

    /// A service is not stopped unasked: many projects turn it off only for developers' machines.
    fn check_switches(&mut self) {
        for (table, app) in SERVICES {
            let enabled = lookup(self.config, &format!("{table}.enabled"));
            if enabled.is_some_and(|it| it.as_bool() != Some(true)) && self.runs(app) {
                self.refuse(
                    &format!("does not enable [{table}], but {app} would run"),
                    format!("set replicas = 0 in [apps.{app}] of the spec; if you need it, set enabled = true in [{table}]"),
                );
            }
        }

        let functions = entries(self.config, "functions");
        let functions = functions.map(|(name, _)| format!("functions.{name}.enabled"));
        for key in functions.chain([EXPOSE_KEY.to_owned()]) {
            if lookup(self.config, &key).is_some_and(|value| !value.is_bool()) {
                self.refuse(&unreadable(&key), "write true or false, without quotes");
            }
        }
    }

    fn check_restrictions(&mut self, settings: &Settings) {
        for (key, app) in RESTRICTIONS {
            let path: Vec<&str> = key.split('.').collect();
            let Some((variable, _)) = keys::variable(&path) else { continue };
            let is_given = lookup(self.config, key).is_some_and(|it| it.as_str() != Some(""));
            let is_set = settings.variables.contains_key(&(app, variable.clone()))
                || lookup(self.spec, &format!("apps.{app}.environment.{variable}")).is_some();
            if !is_given || is_set || !self.runs(app) {
                continue;
            }

            if key == "api.schemas" {
                self.refuse(
                    "has no schema in api.schemas that the API can serve, so it would serve public",
                    format!("name a schema of the project, or set replicas = 0 in [apps.{app}] of the spec"),
                );
            } else {
                let hint = format!(
                    "write a valid value without env(), or set {variable} in [apps.{app}.environment]"
                );
                self.refuse(&unreadable(key), hint);
            }
        }
    }

    fn buckets(&mut self) -> Vec<Bucket> {
        let mut buckets = Vec::new();
        for (name, table) in entries(self.config, "storage.buckets") {
            match Bucket::read(name, table) {
                Some(bucket) => buckets.push(bucket),
                None => self.refuse(
                    &unreadable(&format!("storage.buckets.{name}")),
                    "write values such as public = false and file_size_limit = \"50MiB\", without env()",
                ),
            }
        }
        buckets
    }
}

fn unreadable(key: &str) -> String {
    format!("has a value in {key} that ennead cannot apply")
}

fn entries<'t>(
    root: &'t Table,
    path: &str,
) -> impl Iterator<Item = (&'t String, &'t Value)> + use<'t> {
    lookup(root, path).and_then(Value::as_table).into_iter().flatten()
}

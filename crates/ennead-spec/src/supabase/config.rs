//! From a project's `config.toml` to the settings of Supabase's services.
//!
//! The file comes from the project's author, not the operator, so no value may refer to the vault,
//! or to a file outside the project.

use std::collections::BTreeMap;

use camino::{Utf8Component, Utf8Path};
use ennead_components::supabase::{AUTH, REST, STORAGE};
use serde_json::json;
use toml::{Table, Value};

use super::keys::{self, Kind};
use super::lookup;
use super::project::{Project, is_function};

/// Auth reads mail templates only over HTTP, so its replicas serve them to themselves here.
pub(super) const TEMPLATE_ADDRESS: &str = "127.0.0.1:9998";
pub(super) const TEMPLATE_DIRECTORY: &str = "/templates";
/// Hosts that exist only on a developer's machine.
const LOCAL_HOSTS: [&str; 5] =
    ["localhost", "127.0.0.1", "0.0.0.0", "[::1]", "host.docker.internal"];
/// Schemas that the API does not serve: the platform has no GraphQL, the tables of storage and auth
/// are private to those services, and the last two would let anyone send requests from inside the
/// platform.
const HIDDEN_SCHEMAS: [&str; 5] = ["graphql_public", "storage", "auth", "net", "extensions"];

const BUCKET_KEYS: [&str; 3] = ["public", "file_size_limit", "allowed_mime_types"];

/// A table in `[storage.buckets]`. `None` leaves a setting as it is.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
pub struct Bucket {
    name: String,
    public: Option<bool>,
    /// In bytes.
    file_size_limit: Option<u64>,
    allowed_mime_types: Option<Vec<String>>,
}

/// What the services get from a project.
#[derive(Debug, Default)]
pub(super) struct Settings {
    /// By application and name. `None` if the value belongs in the vault.
    pub(super) variables: BTreeMap<(&'static str, String), Option<String>>,
    /// Mail templates: from the path in a replica to the path in the project.
    pub(super) templates: BTreeMap<String, String>,
    /// The enabled functions, each with those of its keys that the image's `build.js` reads.
    pub(super) functions: BTreeMap<String, serde_json::Value>,
    /// The keys, and items of lists, that have no effect. A table stands for all of its keys.
    pub(super) unsupported: Vec<String>,
    /// Functions that `config.toml` names, but that have no file.
    pub(super) missing_functions: Vec<String>,
}

/// Reads the settings of a project whose directory has the name `dir`, for an API at `host`.
pub(super) fn read(project: &Project, dir: &str, host: &str) -> Settings {
    let functions = project.functions.iter().map(|name| (name.clone(), json!({}))).collect();
    let settings = Settings { functions, ..Settings::default() };
    let has_smtp = lookup(&project.config, "auth.email.smtp").is_some_and(|smtp| !is_off(smtp));
    let mut reader = Reader { settings, dir, host, has_smtp };
    reader.table(&[], &project.config);

    let mut settings = reader.settings;
    let is_missing = |name: &String, keys: &mut serde_json::Value| {
        !project.functions.contains(name) && keys["entrypoint"].is_null()
    };
    settings.missing_functions =
        settings.functions.extract_if(.., is_missing).map(|(name, _)| name).collect();
    settings
}

impl Bucket {
    /// Returns `None` if a value is wrong.
    pub(super) fn read(name: &str, table: &Value) -> Option<Self> {
        /// Reads a key that may be missing.
        fn optional<T>(
            value: Option<&Value>,
            read: fn(&Value) -> Option<T>,
        ) -> Result<Option<T>, ()> {
            value.map(|value| read(value).ok_or(())).transpose()
        }

        let [public, size, types] = BUCKET_KEYS.map(|key| table.get(key));
        Some(Self {
            name: name.to_owned(),
            public: optional(public, Value::as_bool).ok()?,
            file_size_limit: optional(size, |it| bytes(&text_of(it)?)).ok()?,
            allowed_mime_types: optional(types, |it| it.as_array()?.iter().map(text_of).collect())
                .ok()?,
        })
    }
}

struct Reader<'a> {
    settings: Settings,
    dir: &'a str,
    host: &'a str,
    has_smtp: bool,
}

impl Reader<'_> {
    /// Reads the keys of a table. Returns whether any of them is supported.
    fn table(&mut self, path: &[&str], table: &Table) -> bool {
        let mut has_supported = false;
        for (key, value) in table {
            let path = [path, &[key.as_str()]].concat();
            let before = self.settings.unsupported.len();
            let is_supported = match (path.as_slice(), value) {
                (["functions", name], _) if is_off(value) => {
                    self.settings.functions.remove(*name);
                    true
                }
                // `access.rs` reads these, the buckets, and whether a service is enabled.
                (["remotes"] | ["api", "auto_expose_new_tables"], _) => true,
                (
                    ["api" | "auth" | "storage"] | ["storage", "s3_protocol"],
                    Value::Table(inner),
                ) => self.table(&path, inner),
                (["storage", "buckets", name], Value::Table(inner)) => {
                    let others = inner.keys().filter(|key| !BUCKET_KEYS.contains(&key.as_str()));
                    let others = others.map(|key| format!("{}.{key}", path.join(".")));
                    self.settings.unsupported.extend(others);
                    Bucket::read(name, value).is_some()
                }
                _ if is_off(value) || is_empty(value) => continue,
                (_, Value::Table(inner)) => self.table(&path, inner),
                (["functions", name, key], _) => self.function(name, key, value),
                _ => self.key(&path, value).is_some(),
            };

            if !is_supported {
                self.settings.unsupported.truncate(before);
                self.settings.unsupported.push(path.join("."));
            }
            has_supported |= is_supported;
        }
        has_supported
    }

    fn function(&mut self, name: &str, key: &str, value: &Value) -> bool {
        let value = match (key, value) {
            ("enabled" | "verify_jwt", Value::Boolean(flag)) => json!(flag),
            ("entrypoint" | "import_map", Value::String(path)) => json!(path),
            // The image has all files in `functions/`.
            ("static_files", _) => return true,
            _ => return false,
        };

        if is_function(name) {
            self.settings.functions.entry(name.to_owned()).or_default()[key] = value;
        }
        is_function(name)
    }

    /// Sets the variable for one key; `None` if the key or its value is not supported.
    fn key(&mut self, path: &[&str], value: &Value) -> Option<()> {
        if keys::is_switch(path) {
            return value.as_bool()?.then_some(());
        }

        let (variable, kind) = keys::variable(path)?;
        let app = match *path.first()? {
            "api" => REST,
            "storage" => STORAGE,
            _ => AUTH,
        };

        // A value from the vault is not converted.
        let is_secret = kind == Kind::Secret
            || matches!(kind, Kind::Plain | Kind::Urls) && value.as_str().is_some_and(is_reference);
        let text = if is_secret { None } else { Some(self.convert(path, kind, &variable, value)?) };

        if text.as_ref().is_some_and(|text| text.contains("@{")) {
            return None;
        }
        self.settings.variables.insert((app, variable), text.map(|text| text.replace("${", "$${")));
        Some(())
    }

    fn convert(&mut self, path: &[&str], kind: Kind, name: &str, value: &Value) -> Option<String> {
        match kind {
            Kind::Negated => Some((!value.as_bool()?).to_string()),
            Kind::Bytes => bytes(&text_of(value)?).map(|bytes| bytes.to_string()),
            Kind::Characters => required_characters(value.as_str()?),
            Kind::Urls => self.list(path, value, |url| !is_local(url)),
            Kind::Schemas => self.list(path, value, |schema| {
                !schema.contains(',') && !HIDDEN_SCHEMAS.contains(&schema.trim())
            }),
            Kind::SearchPath => self.list(path, value, |schema| {
                !["graphql", "graphql_public"].contains(&schema.trim())
            }),
            Kind::Template => self.template(name, value.as_str()?),
            Kind::Provider => {
                let callback = format!("https://{}/auth/v1/callback", self.host);
                let name = format!("{}REDIRECT_URI", name.strip_suffix("ENABLED")?);
                self.settings.variables.insert((AUTH, name), Some(callback));
                text_of(value)
            }
            Kind::WithSmtp if !self.has_smtp => None,
            Kind::Plain | Kind::WithSmtp => self.list(path, value, |_| true),
            Kind::Secret => None,
        }
    }

    /// Joins the good items of a list, or returns a single value. `None` if none is good.
    fn list(&mut self, path: &[&str], value: &Value, is_good: fn(&str) -> bool) -> Option<String> {
        let items = value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice);
        let items: Vec<String> = items.iter().map(text_of).collect::<Option<_>>()?;
        let (good, bad): (Vec<String>, Vec<String>) =
            items.into_iter().partition(|item| is_good(item) && !is_reference(item));
        let key = path.join(".");
        self.settings.unsupported.extend(bad.iter().map(|item| format!("{item} in {key}")));
        (!good.is_empty()).then(|| good.join(","))
    }

    /// Records a template's file, and returns its URL. The CLI expects some paths to start with the
    /// project's own directory.
    fn template(&mut self, variable: &str, path: &str) -> Option<String> {
        let path = Utf8Path::new(path.trim_start_matches("./"));
        let inside = path.strip_prefix(self.dir).or_else(|_| path.strip_prefix("supabase"));
        let inside = inside.unwrap_or(path);
        let is_inside = inside.components().all(|part| matches!(part, Utf8Component::Normal(_)));

        // Auth mails the file, so it must not be one with secrets, such as `.env`.
        if !is_inside || inside.extension() != Some("html") {
            return None;
        }

        let name = variable.trim_start_matches("GOTRUE_MAILER_TEMPLATES_").to_ascii_lowercase();
        let target = format!("{TEMPLATE_DIRECTORY}/{name}.html");
        self.settings.templates.insert(target, inside.to_string());
        Some(format!("http://{TEMPLATE_ADDRESS}/{name}.html"))
    }
}

fn is_off(table: &Value) -> bool {
    table.get("enabled").and_then(Value::as_bool) == Some(false)
}

fn is_empty(value: &Value) -> bool {
    match value {
        Value::String(text) => text.is_empty(),
        Value::Array(items) => items.is_empty(),
        Value::Table(table) => table.values().all(|inner| is_off(inner) || is_empty(inner)),
        _ => false,
    }
}

/// Returns whether the CLI would take a value from its environment, or decrypt it.
fn is_reference(text: &str) -> bool {
    text.starts_with("env(") || text.starts_with("encrypted:")
}

fn is_local(url: &str) -> bool {
    let address = url.split_once("://").map_or(url, |(_, address)| address);
    let mut rests = LOCAL_HOSTS.iter().filter_map(|host| address.strip_prefix(host));
    rests.any(|rest| rest.is_empty() || rest.starts_with([':', '/']))
}

fn text_of(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => Some(text.clone()),
        Value::Integer(number) => Some(number.to_string()),
        Value::Boolean(flag) => Some(flag.to_string()),
        _ => None,
    }
}

/// Reads a size such as `50MiB`. For the CLI, `50MB` is the same.
fn bytes(size: &str) -> Option<u64> {
    let size = size.to_ascii_lowercase();
    let size = size.trim_end_matches(['i', 'b']);
    let number = size.trim_end_matches(['k', 'm', 'g']);
    let power = ["", "k", "m", "g"].iter().position(|unit| size.strip_prefix(number) == Some(unit));
    number.trim().parse::<u64>().ok()?.checked_mul(1 << (10 * power?))
}

/// Returns, in auth's notation, sets of characters. A password needs one character from each set.
fn required_characters(name: &str) -> Option<String> {
    let (lower, digits) = ("abcdefghijklmnopqrstuvwxyz", "0123456789");
    let (upper, symbols) = (lower.to_ascii_uppercase(), r#"!@#$%^&*()_+-=[]{};'\\:"|<>?,./`~"#);
    match name {
        "letters_digits" => Some(format!("{lower}{upper}:{digits}")),
        "lower_upper_letters_digits" => Some(format!("{lower}:{upper}:{digits}")),
        "lower_upper_letters_digits_symbols" => Some(format!("{lower}:{upper}:{digits}:{symbols}")),
        _ => None,
    }
}

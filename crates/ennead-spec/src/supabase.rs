//! The `[supabase]` table, which adds the applications of Supabase as if the spec itself had them.

use std::iter;

use ennead_components::haproxy::DIRECT_PORT;
use ennead_components::leaf::CA_PATH;
use ennead_components::supabase::DATABASE;
use toml::Spanned;
use toml::de::{DeTable, DeValue};

use crate::entries::read_name;
use crate::text::Section;

/// The applications, with variables for values that differ between platforms.
const APPS: &str = include_str!("supabase.toml");
/// Optional applications, for specs that have a table with that name.
const OPTIONAL: [(&str, &str); 2] = [
    ("supabase-storage", include_str!("supabase-storage.toml")),
    ("supabase-studio", include_str!("supabase-studio.toml")),
];

/// Returns the tables that `[supabase]` adds to the spec; empty without `[supabase]`.
pub(crate) fn implied(text: &str) -> String {
    let (root, _) = DeTable::parse_recoverable(text);
    let read = |table: &str, key: &str| {
        let table = root.get_ref().get(table)?.get_ref().as_table()?;
        let text = table.get(key)?.get_ref().as_str()?;
        // Anything else is reported elsewhere, and could break the quoting here.
        let is_plain = text.chars().all(|c| c.is_ascii_alphanumeric() || ".-".contains(c));
        is_plain.then(|| text.to_owned())
    };
    let Some((host, platform)) = read("supabase", "host").zip(read("platform", "name")) else {
        return String::new();
    };
    let database = format!(
        "db.{platform}.internal:{DIRECT_PORT}/{DATABASE}?sslmode=verify-full&sslrootcert={CA_PATH}"
    );
    let apps = root.get_ref().get("apps").and_then(|apps| apps.get_ref().as_table());
    let is_wanted = |name: &str| apps.is_some_and(|apps| apps.contains_key(name));
    let more = OPTIONAL.iter().filter(|(name, _)| is_wanted(name)).map(|(_, text)| *text);
    let text: String = iter::once(APPS).chain(more).collect();
    text.replace("{host}", &host).replace("{database}", &database).replace("{platform}", &platform)
}

/// Adds the missing keys to a table.
pub(crate) fn complete<'t>(table: &mut DeTable<'t>, with: DeTable<'t>) {
    for (key, value) in with {
        let name: &str = key.get_ref();
        match table.get_mut(name).map(Spanned::get_mut) {
            None => drop(table.insert(key, value)),
            Some(DeValue::Table(inner)) => {
                if let DeValue::Table(more) = value.into_inner() {
                    complete(inner, more);
                }
            }
            Some(_) => {}
        }
    }
}

/// Reads the table itself, and returns the project's folder. Reports mistakes as findings.
pub(crate) fn read_supabase(section: &Section<'_, '_>) -> Option<String> {
    if let Some(host) = section.required_text("host", "api.example.com") {
        // Only reports mistakes: the applications already have the name.
        drop(read_name(section, "host", host));
    }
    let project = section.text("project").map(str::to_owned);
    section.finish();
    project
}

#[cfg(test)]
mod tests {
    use ennead_model::Catalogue;

    use crate::parse_spec;

    #[test]
    fn a_spec_changes_single_values_of_the_applications() {
        let compact = include_str!("../../../examples/compact.toml");
        let (node, _) = compact.split_once("[nodes.").unwrap().1.split_once(']').unwrap();
        let text = "[supabase]\nhost = \"api.example.com\"\n[apps.supabase-rest]\nreplicas = 4\n\
                    environment = { PGRST_DB_SCHEMAS = \"api\" }\n[apps.supabase-storage]\nbucket = \"files\"\n\
                    [buckets.files]\n[apps.supabase-studio]\n[components.vpn]\n";
        let gateways = format!("gateways = [\"{node}\"]\n");
        let parsed = parse_spec(&[compact, text, &gateways].concat(), Catalogue::embedded());
        assert_eq!(parsed.findings, []);
        let apps = parsed.spec.unwrap().fleet.apps;
        let names: Vec<&str> = apps.keys().map(ennead_model::AppName::as_str).collect();
        assert_eq!(
            names,
            [
                "supabase-auth",
                "supabase-meta",
                "supabase-rest",
                "supabase-storage",
                "supabase-studio"
            ]
        );
        assert!(!apps["supabase-meta"].is_public() && !apps["supabase-studio"].is_public());
        let rest = &apps["supabase-rest"];
        assert_eq!((rest.replicas, rest.port), (4, Some(3000)));
        assert_eq!(rest.environment["PGRST_DB_SCHEMAS"], "api");
        assert!(rest.environment["PGRST_DB_URI"].contains("@db.crm.internal:5002/supabase?"));
        assert_eq!(rest.route.as_ref().unwrap().hosts, ["api.example.com"]);
    }
}

//! Checks for settings that are fine in a lab, but are mistakes on the real cloud.

use ennead_components::backup::repositories;
use ennead_model::entry::relative;
use ennead_model::{Finding, components};
use ennead_spec::{Drills, Spec};

/// Domains that nobody can register. Source: RFC 2606.
const RESERVED: [&str; 7] =
    ["example.com", "example.net", "example.org", "example", "invalid", "localhost", "test"];

/// Returns findings about settings that still have a preset's values.
pub(super) fn check_production(spec: &Spec) -> Vec<Finding> {
    let mut findings = Vec::from_iter(no_backups(spec));
    findings.extend(no_receiver(spec));
    if !spec.cloud.is_real() {
        return findings;
    }

    findings.extend(example_names(spec));
    if spec.drills == Drills::Anywhere {
        let message = "drills may cut power to these servers";
        let hint = "set drills = \"lab\" before the platform has users";
        findings.push(Finding::warning("drills-allowed", "platform.drills", message).hint(hint));
    }

    let has_names = spec.fleet.entries.values().any(|entry| entry.dns.is_some())
        || !spec.fleet.public_hosts().is_empty();
    if has_names && spec.options.haproxy.acme_contact.is_none() {
        let message = "no certificates are ordered from Let's Encrypt, so browsers show a warning";
        let hint = "set acme_contact to your e-mail address in [components.haproxy]";
        findings.push(Finding::warning("acme-missing", "entries", message).hint(hint));
    }

    findings
}

/// Returns a warning if the database has no backups; in a lab, a note.
fn no_backups(spec: &Spec) -> Option<Finding> {
    spec.fleet.running(components::POSTGRES).next()?;

    let finding = if spec.cloud.is_real() { Finding::warning } else { Finding::note };
    let message = "the database has no backups: replicas cannot restore deleted data";
    let hint = "set bucket in [components.backup], or add backup to a node without postgres";
    let has_none = repositories(&spec.fleet, &spec.options.backup).is_empty();
    has_none.then(|| finding("no-backups", "components.backup", message).hint(hint))
}

/// Returns a note if a lab's alerts reach nobody. Elsewhere, that is a risk.
fn no_receiver(spec: &Spec) -> Option<Finding> {
    spec.fleet.running(components::PROMETHEUS).next().filter(|_| spec.cloud.is_lab())?;

    let message = "nobody is notified of alerts";
    let hint = "set `email`, `slack`, `webhooks` or `pagerduty`; until then, only `ennead alerts` shows alerts";
    let has_none = !spec.options.prometheus.has_receiver();
    has_none.then(|| Finding::note("alerts-unheard", "components.prometheus", message).hint(hint))
}

/// Returns an error for each public name, and for the ACME contact, in a reserved domain.
fn example_names(spec: &Spec) -> Vec<Finding> {
    let fleet = &spec.fleet;
    let mut names: Vec<(String, &str)> = Vec::new();
    for entry in fleet.entries.values() {
        let place = || format!("entries.{}.dns", entry.name);
        names.extend(entry.dns.iter().map(|dns| (place(), dns.name.as_str())));
    }

    let of_apps = fleet.apps.values().filter(|app| app.is_public());
    let of_apps = of_apps.filter_map(|app| Some(("apps", app.route.as_ref()?)));
    for (table, route) in fleet.routes.values().map(|route| ("routes", route)).chain(of_apps) {
        let place = || format!("{table}.{}.host", route.name);
        names.extend(route.hosts.iter().map(|host| (place(), host.as_str())));
    }

    let contact = spec.options.haproxy.acme_contact.as_ref().and_then(|to| to.rsplit_once('@'));
    names.extend(contact.map(|(_, domain)| ("components.haproxy.acme_contact".to_owned(), domain)));

    let finding = |(place, name): (String, &str)| {
        RESERVED.iter().find(|domain| relative(name, domain).is_some())?;
        let message = format!("{name} is reserved for examples, so you cannot own it");
        let hint = "use a domain of yours; see docs/guide/production.md#your-domain";
        Some(Finding::error("example-domain", place, message).hint(hint))
    };
    names.into_iter().filter_map(finding).collect()
}

#[cfg(test)]
mod tests {
    use ennead_model::Catalogue;
    use ennead_spec::{parse_spec, preset};

    use super::*;

    fn findings_of(text: &str) -> Vec<String> {
        let spec = parse_spec(text, Catalogue::embedded()).spec.unwrap();
        let line = |finding: Finding| format!("{} {}", finding.code, finding.place);
        let findings = check_production(&spec).into_iter();
        findings.filter(|it| it.code != "alerts-unheard").map(line).collect()
    }

    #[test]
    fn a_database_without_backups_is_reported_and_a_bucket_is_enough() {
        let seed = preset("seed").unwrap().text;
        assert_eq!(findings_of(seed), ["no-backups components.backup"]);

        let text = format!("{seed}[components.backup]\nbucket = \"backup\"\n[buckets.backup]\n");
        assert_eq!(findings_of(&text), Vec::<String>::new());
        let findings = crate::check::check(&parse_spec(&text, Catalogue::embedded()));
        assert!(!crate::check::has_errors(&findings), "{findings:?}");
    }

    #[test]
    fn a_preset_with_the_real_endpoint_is_told_what_else_to_change() {
        let route = "[routes.www]\nhost = \"www.example.com\"\nnode_port = 30080\n";
        let in_lab = [preset("compact").unwrap().text, route].concat();
        assert_eq!(findings_of(&in_lab), Vec::<String>::new());

        let real = in_lab.replace("drills = \"lab\"", "drills = true");
        let real = real.replace("= \"lab\"", "= \"https://api.hetzner.cloud/v1\"");
        let expected = [
            "example-domain entries.public.dns",
            "example-domain routes.www.host",
            "drills-allowed platform.drills",
            "acme-missing entries",
        ];
        assert_eq!(findings_of(&real), expected);

        let customized =
            real.replace("example.com", "myexample.com").replace("= true ", "= false ");
        let with = |to: &str| {
            findings_of(&format!("{customized}[components.haproxy]\nacme_contact = {to:?}"))
        };
        assert_eq!(with("ops@example.com"), ["example-domain components.haproxy.acme_contact"]);
        assert_eq!(with("ops@myexample.com"), Vec::<String>::new());
    }
}

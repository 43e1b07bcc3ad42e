//! Checks that every entry has a failover path, and that cloud names are unique and short enough.

use std::collections::BTreeMap;

use ennead_components::Context;
use ennead_model::entry::TTL_S_AWAITED_MAX;
use ennead_model::names::NAME_BYTES_MAX;
use ennead_model::{Entry, Finding, SiteName};

use crate::plan::objects::{floating_ip_name, volume_name};

/// Returns findings about entries and volumes.
pub(super) fn check_entries(context: &Context<'_>) -> Vec<Finding> {
    let mut findings: Vec<_> =
        context.fleet.entries.values().flat_map(|entry| check_entry(context, entry)).collect();
    findings.extend(check_names(context));
    findings
}

fn check_entry(context: &Context<'_>, entry: &Entry) -> Vec<Finding> {
    let (name, component) = (&entry.name, &entry.component);
    let mut findings = Vec::new();
    let lacks_standby = |site: &&SiteName| context.fleet.standbys(entry, site).next().is_none();
    for site in entry.sites.iter().filter(lacks_standby) {
        let holders: Vec<_> = context.fleet.holders(entry, site).collect();
        let [holder] = holders.as_slice() else { continue };

        let place = format!("entries.{name}.sites");
        let alone = format!("only {} can hold the address of site {site}", holder.name);
        let hint = format!("let another node of site {site} run {component} too");
        let finding = if entry.dns.is_some() {
            let message =
                format!("{alone}: if it fails, users of {name} in this site wait for a DNS change");
            Finding::note("entry-single-holder", place, message)
        } else {
            let message =
                format!("{alone}: if it fails, users of {name} in this site cannot connect");
            Finding::warning("entry-single-holder", place, message)
        };
        findings.push(finding.hint(hint));
    }

    let needs_name = entry.sites.len() > 1 && entry.sites.iter().any(|site| lacks_standby(&site));
    if needs_name && entry.dns.is_none() {
        let message = format!(
            "{name} has addresses in {} sites but no DNS name: if a site is lost, its users cannot connect",
            entry.sites.len()
        );
        let hint = "add dns = \"app.example.com\" with a name in one of your DNS zones at Hetzner";
        findings
            .push(Finding::warning("entry-no-name", format!("entries.{name}"), message).hint(hint));
    }

    if entry.prefer_home && context.fleet.preferred_site(entry).is_none() {
        let message =
            "has no effect: it needs a DNS name, and addresses in the home site and in another";
        let finding =
            Finding::warning("prefer-home", format!("entries.{name}.prefer_home"), message);
        findings.push(finding.hint("remove the key, or change dns and sites"));
    }

    if !needs_name || entry.dns.is_some() {
        findings.extend(gap_in_planned_work(entry));
    }
    findings
}

/// Returns a note if users will notice when the holder of an address is taken out of use.
fn gap_in_planned_work(entry: &Entry) -> Option<Finding> {
    let name = &entry.name;
    let (cause, hint) = match &entry.dns {
        _ if entry.sites.len() == 1 => (
            "has only one address",
            "with a second site and a DNS name, DNS sends users to the other address first"
                .to_owned(),
        ),
        Some(_) if entry.steering_dns().is_none() => (
            "has a TTL that is too long to wait for",
            format!("set ttl_s to {TTL_S_AWAITED_MAX} or less"),
        ),
        Some(_) => return None,
        None => {
            ("has no DNS name", "with one, DNS sends users to another address first".to_owned())
        }
    };

    let message = format!(
        "{name} {cause}: when `node update` or `node maintenance` moves an address, new connections to it fail for a moment"
    );
    Some(Finding::note("entry-gap", format!("entries.{name}"), message).hint(hint))
}

/// Checks the names of cloud objects. They combine several names from the spec, so they may be too
/// long or not unique.
fn check_names(context: &Context<'_>) -> Vec<Finding> {
    let fleet = context.fleet;
    let addresses = fleet.entries.values().flat_map(|entry| {
        let place = format!("entries.{}", entry.name);
        let named = |site| floating_ip_name(&fleet.platform, &entry.name, site);
        entry.sites.iter().map(named).map(move |name| (place.clone(), "floating IP", name))
    });

    let of_nodes = fleet.volumes.keys().map(|name| (format!("disks.{name}"), name));
    let of_apps = fleet.app_volumes().into_keys().filter_map(|name| {
        let app = fleet.apps.values().find(|app| app.volumes.contains_key(name))?;
        Some((format!("apps.{}.volumes.{name}", app.name), name))
    });
    let for_scratch = fleet.scratch_volumes.iter();
    let for_scratch = for_scratch.map(|it| (format!("nodes.{}", it.node), &it.name));
    let volumes = for_scratch.chain(of_nodes).chain(of_apps);
    let volumes =
        volumes.map(|(place, name)| (place, "volume", volume_name(&fleet.platform, name)));

    let mut places_by_name: BTreeMap<(&str, String), String> = BTreeMap::new();
    let mut findings = Vec::new();
    for (place, kind, name) in addresses.chain(volumes) {
        if name.len() > NAME_BYTES_MAX {
            let message = format!(
                "the {kind} {name} would have a name of more than {NAME_BYTES_MAX} characters"
            );
            findings.push(
                Finding::error("name-too-long", &place, message).hint("choose a shorter name"),
            );
        }
        if let Some(other) = places_by_name.insert((kind, name.clone()), place.clone()) {
            let message = format!("the {kind} {name} would have the same name as that of {other}");
            findings
                .push(Finding::error("name-taken", place, message).hint("rename one of the two"));
        }
    }
    findings
}

#[cfg(test)]
mod tests {
    use ennead_model::Catalogue;
    use ennead_spec::{Places, parse_spec, preset};

    use crate::check::check_spec;

    fn messages(rest: &str) -> Vec<String> {
        let seed = preset("seed").unwrap().text;
        let text = format!(
            "{seed}\n[sites.far]\nlocation = \"ash\"\n\
             private_prefix = \"10.9.0.0/24\"\n[nodes.far-1]\nsite = \"far\"\ntier = \"lean\"\n\
             address = \"10.9.0.11\"\n[tiers.lean]\nserver_type = \"ccx13\"\n\
             components = [\"haproxy\"]\n{rest}"
        );

        let parsed = parse_spec(&text, Catalogue::embedded());
        assert_eq!(parsed.findings, []);
        let findings = check_spec(&parsed.spec.unwrap(), &Places::default());

        let ours =
            ["entry-single-holder", "entry-no-name", "entry-gap", "name-too-long", "name-taken"];
        let ours = findings.iter().filter(|finding| ours.contains(&finding.code.as_str()));
        ours.map(|finding| format!("{}: {}", finding.severity, finding.message)).collect()
    }

    #[test]
    fn a_single_holder_is_a_note_with_a_dns_name_and_a_warning_without() {
        let entry = "[entries.public]\ncomponent = \"haproxy\"\n";
        let expected = [
            "warning: public has addresses in 2 sites but no DNS name: if a site is lost, its users cannot connect",
            "warning: only far-1 can hold the address of site far: if it fails, users of public in \
             this site cannot connect",
        ];
        assert_eq!(messages(entry), expected);

        let expected =
            ["note: only far-1 can hold the address of site far: if it fails, users of \
                         public in this site wait for a DNS change"];
        assert_eq!(messages(&format!("{entry}dns = \"app.example.com\"\n")), expected);
        assert_eq!(messages(""), Vec::<String>::new());
    }

    #[test]
    fn a_gap_in_planned_work_is_noted_if_dns_cannot_avoid_it() {
        let entry = "[entries.public]\ncomponent = \"haproxy\"\ndns = \"app.example.com\"\n";
        for (rest, cause) in [("sites = [\"far\"]", "only one address"), ("ttl_s = 3600", "a TTL")]
        {
            let messages = messages(&format!("{entry}{rest}\n"));
            assert!(
                messages.iter().any(|finding| finding.contains(&format!("public has {cause}"))),
                "{messages:?}"
            );
        }
    }

    #[test]
    fn wildcards_need_a_zone_and_redirects_an_end() {
        let places = |routes: &str| {
            let text = [preset("compact").unwrap().text, routes].concat();
            let spec = parse_spec(&text, Catalogue::embedded()).spec.unwrap();
            let findings = check_spec(&spec, &Places::default()).into_iter();
            let ours = findings.filter(|it| it.place.starts_with("routes."));
            ours.map(|finding| format!("{} {}", finding.code, finding.place)).collect::<Vec<_>>()
        };

        let all = "[routes.all]\nhost = \"*.example.com\"\nredirect = \"www.example.com\"\n";
        assert_eq!(places(all), ["redirect-loop routes.all.redirect"]);

        let www =
            "[routes.www]\nhost = [\"www.example.com\", \"*.example.org\"]\nnode_port = 30080\n";
        assert_eq!(places(&[all, www].concat()), ["wildcard-zone routes.www.host"]);
    }

    #[test]
    fn names_in_the_cloud_are_not_too_long() {
        let long = "a".repeat(60);
        let messages = messages(&format!("[disks.{long}]\nnode = \"seed-1\"\nsize_gb = 10\n"));
        assert_eq!(messages.len(), 1);
        assert!(
            messages[0].contains("would have a name of more than 63 characters"),
            "{messages:?}"
        );
    }
}

//! The `[entries]` table: the platform's ingress, that is, its public addresses and DNS names.

use std::collections::{BTreeMap, BTreeSet};

use ennead_components::find;
use ennead_model::entry::{TTL_S_MAX, TTL_S_MIN, relative};
use ennead_model::suggest::did_you_mean;
use ennead_model::{ComponentName, Entry, EntryDns, EntryName, Finding, Fleet, SiteName};

use crate::fleet::named;
use crate::options::unknown_component;
use crate::text::Section;

/// Maximum length of a DNS name in characters. Source: RFC 1035, section 2.3.4.
const DNS_CHARS_MAX: usize = 253;
/// Maximum length of each part between the dots, in characters. Source: the same section.
const DNS_PART_CHARS_MAX: usize = 63;

/// Reads the entries of a fleet whose sites and nodes are known. Reports mistakes as findings.
pub(crate) fn read_entries(section: &Section<'_, '_>, fleet: &Fleet) -> BTreeMap<EntryName, Entry> {
    let mut entries = BTreeMap::new();
    let mut taken = BTreeMap::new();
    for (name, table) in section.sections() {
        let entry_name = named(&table, EntryName::new(name));
        let component = read_component(&table);
        let sites = component.as_ref().map(|component| read_sites(&table, fleet, component));
        let dns = read_dns(&table);
        let prefer_home = table.boolean("prefer_home").unwrap_or(false);
        table.know("sites");
        table.finish();

        if let Some(dns) = &dns
            && let Some(other) = taken.insert(dns.name.clone(), name)
        {
            let message = format!("{} is already the name of entry {other}", dns.name);
            let hint = "give each entry a name of its own";
            table.note(Finding::error("dns-taken", table.place("dns"), message).hint(hint));
        }

        if let (Some(name), Some(component), Some(sites)) = (entry_name, component, sites) {
            entries.insert(name.clone(), Entry { name, component, sites, dns, prefer_home });
        }
    }
    entries
}

fn read_component(table: &Section<'_, '_>) -> Option<ComponentName> {
    let text = table.required_text("component", "haproxy")?;
    let component = find(text).map(|found| found.name.clone());
    if component.is_none() {
        let shown: String = text.chars().take(80).collect();
        table.note(unknown_component(table.place("component"), &shown));
    }
    component
}

/// Returns the sites of an entry: those that the spec names, or all that run its component.
fn read_sites(
    table: &Section<'_, '_>,
    fleet: &Fleet,
    component: &ComponentName,
) -> BTreeSet<SiteName> {
    let possible: BTreeSet<&SiteName> = fleet.running(component).map(|node| &node.site).collect();
    let listed = table.texts("sites");

    if possible.is_empty() {
        let message = format!("no node runs {component}, so no node can hold its address");
        let hint = format!("add {component} to the components of a tier or of a node");
        table.note(Finding::error("entry-nowhere", table.path(), message).hint(hint));
    } else if listed.is_empty() && table.value("sites").is_some() {
        let message = "lists no site";
        let hint = "remove the key to use every site that can hold an address";
        table.note(Finding::error("entry-nowhere", table.place("sites"), message).hint(hint));
    }

    if table.value("sites").is_none() {
        return possible.into_iter().cloned().collect();
    }

    let mut sites = BTreeSet::new();
    for (place, text) in listed {
        let Some(site) = fleet.sites.get(text) else {
            let shown: String = text.chars().take(80).collect();
            let hint = did_you_mean(text, "sites", fleet.sites.keys().map(AsRef::as_ref));
            let message = format!("there is no site {shown:?}");
            table.note(Finding::error("unknown-site", place, message).hint(hint));
            continue;
        };

        if !possible.is_empty() && !possible.contains(&site.name) {
            let message = format!(
                "no node of site {} runs {component}, so no node there can hold its address",
                site.name
            );
            let hint = format!("add {component} to a node there, or remove the site");
            table.note(Finding::error("entry-site-empty", place, message).hint(hint));
            continue;
        }

        if !sites.insert(site.name.clone()) {
            let message = format!("{text} is in this list twice");
            table.note(Finding::warning("duplicate-site", place, message));
        }
    }
    sites
}

fn read_dns(table: &Section<'_, '_>) -> Option<EntryDns> {
    let name = table.text("dns");
    let ttl_s = table.integer_in("ttl_s", TTL_S_MIN..=TTL_S_MAX).unwrap_or(TTL_S_MIN);
    let make_zone = table.text("make_zone");
    let Some(name) = name else {
        for key in ["ttl_s", "make_zone"] {
            if table.value(key).is_some() {
                let message = "has no effect without dns";
                let hint = "add dns = \"app.example.com\", or remove the key";
                table.note(Finding::warning("dns-missing", table.place(key), message).hint(hint));
            }
        }
        return None;
    };

    let name = read_name(table, "dns", name);
    let zone = make_zone.map(|zone| read_name(table, "make_zone", zone));
    let (name, make_zone) = (name?, zone.map_or(Some(None), |zone| zone.map(Some))?);

    if let Some(zone) = make_zone.as_ref().filter(|zone| relative(&name, zone).is_none()) {
        let message = format!("{name} is not in the zone {zone}");
        let hint = "name the spare domain that contains `dns`, such as company-apps.com";
        table.note(Finding::error("dns-zone", table.place("make_zone"), message).hint(hint));
        return None;
    }
    if let Some(zone) = make_zone.as_ref().filter(|zone| is_subdomain(zone)) {
        let message =
            format!("{zone} may be a subdomain, and Hetzner has zones only for whole domains");
        let hint = "use a whole spare domain, such as company-apps.com";
        table.note(Finding::warning("dns-zone", table.place("make_zone"), message).hint(hint));
    }

    Some(EntryDns { name, ttl_s, make_zone })
}

/// Returns whether a name seems to be a subdomain. In some countries, domains that people can buy
/// have three parts, such as company.co.uk.
fn is_subdomain(zone: &str) -> bool {
    let parts: Vec<&str> = zone.rsplit('.').collect();
    let is_shared =
        matches!(parts.as_slice(), [top, second, ..] if top.len() == 2 && second.len() <= 3);
    parts.len() > if is_shared { 3 } else { 2 }
}

/// Returns whether a text is a host name. Source: RFC 1123, section 2.1.
pub(crate) fn is_name(text: &str) -> bool {
    let is_good = |part: &str| {
        (1..=DNS_PART_CHARS_MAX).contains(&part.len())
            && part.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-')
            && !part.starts_with('-')
            && !part.ends_with('-')
    };
    let is_number = |part: &str| part.chars().all(|c| c.is_ascii_digit());

    text.len() <= DNS_CHARS_MAX
        && text.contains('.')
        && text.split('.').all(is_good)
        && !text.rsplit('.').next().is_some_and(is_number)
}

/// Reads a host name.
pub(crate) fn read_name(table: &Section<'_, '_>, key: &'static str, text: &str) -> Option<String> {
    if is_name(text) {
        return Some(text.to_owned());
    }

    let shown: String = text.chars().take(80).collect();
    let message = format!("{shown:?} is not a DNS name");
    let hint = "write the whole name, such as app.example.com: parts of a-z, 0-9 and '-', joined by \
                dots, without one at the end";
    table.note(Finding::error("bad-dns-name", table.place(key), message).hint(hint));
    None
}

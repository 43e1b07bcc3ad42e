//! The key `lost_sites`, which is the only one that ennead writes into an operator's spec.

use std::collections::BTreeSet;

use ennead_model::suggest::did_you_mean;
use ennead_model::{Finding, Fleet, SiteName};
use toml::de::DeTable;

use crate::text::Section;

const KEY: &str = "lost_sites";

/// Reads the key into the fleet, if that is valid.
pub(crate) fn read_lost_sites(root: &Section<'_, '_>, fleet: Option<&mut Fleet>) {
    let names = root.texts(KEY);
    let Some(fleet) = fleet else { return };

    for (place, name) in names {
        if let Some((site, _)) = fleet.sites.get_key_value(name) {
            let message = format!("the platform runs without {site}, so promises may not hold");
            let hint = format!("`ennead status` names them; `ennead site rejoin {site}` ends that");
            root.note(Finding::warning("site-lost", place, message).hint(hint));
            fleet.lost_sites.insert(site.clone());
        } else {
            let hint = did_you_mean(name, "sites", fleet.sites.keys().map(SiteName::as_str));
            let message = format!("there is no site {name:.63}");
            root.note(Finding::error("unknown-site", place, message).hint(hint));
        }
    }

    if !fleet.lost_sites.is_empty() && fleet.without(&fleet.lost_sites).nodes.is_empty() {
        let finding = Finding::error("empty-fleet", KEY, "no node is left without these sites");
        root.note(finding.hint("remove the key; `ennead site promote` writes it"));
    }
}

/// Returns the text of a valid spec with these lost sites. All other lines stay as they are.
pub fn with_lost_sites(text: &str, lost: &BTreeSet<SiteName>) -> String {
    let root = DeTable::parse_recoverable(text).0.into_inner();
    let find = |name: &str| root.iter().find(|(key, _)| key.get_ref() == name);
    let line_start = |at: usize| text[..at].rfind('\n').map_or(0, |end| end + 1);
    let line_end = |at: usize| text[at..].find('\n').map_or(text.len(), |end| at + end + 1);

    let (start, end) = if let Some((key, value)) = find(KEY) {
        (line_start(key.span().start), line_end(value.span().end))
    } else {
        // Like this key, it must stand before the first table.
        let start = find("format_version").map_or(0, |(key, _)| line_start(key.span().start));
        (start, start)
    };

    let mut line = String::new();
    if !lost.is_empty() {
        let names: Vec<String> = lost.iter().map(|site| format!("\"{site}\"")).collect();
        let newline = if text.contains("\r\n") { "\r\n" } else { "\n" };
        line = format!("{KEY} = [{}]   # until `ennead site rejoin`{newline}", names.join(", "));
    }
    [&text[..start], &line, &text[end..]].concat()
}

#[cfg(test)]
mod tests {
    use ennead_model::Catalogue;

    use super::*;
    use crate::{parse_spec, preset};

    #[test]
    fn the_key_comes_and_goes_without_a_trace() {
        let usual = preset("default").unwrap().text;
        let ash = BTreeSet::from(["ash".parse().unwrap()]);

        for text in [usual.to_owned(), usual.replace('\n', "\r\n")] {
            let marked = with_lost_sites(&text, &ash);
            let parsed = parse_spec(&marked, Catalogue::embedded());
            assert!(!parsed.has_errors(), "{:?}", parsed.findings);
            assert_eq!(parsed.spec.unwrap().fleet.lost_sites, ash);

            assert_eq!(with_lost_sites(&marked, &ash), marked);
            assert_eq!(with_lost_sites(&marked, &BTreeSet::new()), text);
        }

        let reformatted = format!("lost_sites = [\n  'ash',\n] # since Monday\n{usual}");
        assert_eq!(with_lost_sites(&reformatted, &BTreeSet::new()), usual);
    }

    #[test]
    fn a_wrong_site_and_the_last_site_are_refused() {
        for (sites, code) in [("'ahs'", "unknown-site"), ("'ash', 'hil'", "empty-fleet")] {
            let text = format!("lost_sites = [{sites}]\n{}", preset("default").unwrap().text);
            let findings = parse_spec(&text, Catalogue::embedded()).findings;
            assert!(findings.iter().any(|it| it.code == code), "{findings:?}");
        }
    }
}

//! Chooses the home site.

use std::cmp::Reverse;

use ennead_components::{kubelet, valkey};
use ennead_model::{Finding, Fleet, Home, SiteName};

use crate::Promise;
use crate::text::{Section, did_you_mean};

/// Returns the home site: the one that the spec names, or else the one with the most database nodes; in a tie, the first
/// in the text. `None` if there is only one site.
pub(crate) fn choose_home(
    root: &Section<'_, '_>,
    named: Option<&str>,
    fleet: &Fleet,
    promises: &[Promise],
) -> Option<Home> {
    let count = |component, site: &SiteName| {
        fleet.running(component).filter(|node| node.site == *site).count()
    };
    let data = if fleet.running("postgres").next().is_some() { "postgres" } else { valkey::NAME };
    let site = if let Some(name) = named {
        named_site(root, name, fleet, data)?
    } else {
        let sites = root.section("sites")?;
        let rank = |site: &&SiteName| (count(data, site), Reverse(sites.offset_of(site.as_str())));
        fleet.sites.keys().max_by_key(rank)?
    };
    let workers = count(kubelet::NAME, site);
    let takes_all = |promise: &Promise| match promise {
        Promise::AnyOneServer => workers <= 1,
        Promise::AnyTwoServers => workers <= 2,
        Promise::AnySite => true,
        Promise::Site(lost) => lost == site,
        // The others continue alone only if they are the majority.
        Promise::Partition => count("etcd", site) * 2 < fleet.running("etcd").count(),
        // Replicas move before the work begins.
        Promise::Maintenance => false,
    };
    let needs_standby = promises.iter().any(takes_all);
    (fleet.sites.len() > 1).then(|| Home { site: site.clone(), needs_standby })
}

fn named_site<'f>(
    root: &Section<'_, '_>,
    name: &str,
    fleet: &'f Fleet,
    data: &str,
) -> Option<&'f SiteName> {
    let refuse = |message: String, hint: String| {
        root.note(Finding::error("home-site", "platform.home_site", message).hint(hint));
        None
    };
    let Some((site, _)) = fleet.sites.get_key_value(name) else {
        let hint = did_you_mean(name, "sites", fleet.sites.keys().map(SiteName::as_str));
        return refuse(format!("there is no site {name:.63}"), hint);
    };
    if fleet.running(data).next().is_some() && fleet.running(data).all(|node| node.site != *site) {
        return refuse(
            format!("no node in {site} runs {data}"),
            format!("name a site in which {data} runs"),
        );
    }
    Some(site)
}

#[cfg(test)]
mod tests {
    fn parse(text: &str) -> crate::Parsed {
        crate::parse_spec(text, ennead_model::Catalogue::embedded())
    }

    fn home(text: &str) -> (String, bool) {
        let home = parse(text).spec.unwrap().fleet.home.unwrap();
        (home.site.to_string(), home.needs_standby)
    }

    #[test]
    fn the_home_site_has_the_most_databases_and_a_standby_where_promised() {
        let crm = include_str!("../../../../examples/crm.toml");
        assert_eq!(home(crm), ("ash".to_owned(), false));
        assert_eq!(
            home(include_str!("../../../../examples/compact.toml")),
            ("ash".to_owned(), true)
        );
        let named =
            |site: &str| crm.replace("[platform]", &format!("[platform]\nhome_site = {site:?}"));
        assert_eq!(home(&named("hil")), ("hil".to_owned(), true));
        assert!(parse(&named("ahs")).findings.iter().any(|it| it.code == "home-site"));
        // One database in each site: Hillsboro comes first in the text, but not in the alphabet.
        let tie = crm.replace(
            "[nodes.crm-ctrl-ash-2]",
            "[nodes.crm-ctrl-ash-2]\nremove = [\"postgres\", \"pgbouncer\"]",
        );
        assert_eq!(home(&tie).0, "hil");
    }
}

//! Which versions of ennead a platform runs, and whether this binary may change it.
//!
//! The labels of the servers say so, because every version can read them, without the vault and
//! while nodes are off. `up` writes them: see `plan/upgrade.rs`.

use std::collections::BTreeMap;

use ennead_model::inventory::{LABEL_UPGRADE_FROM, LABEL_VERSION};
use ennead_model::{Inventory, Known, NodeFacts};
pub use semver::Version;

/// The oldest version that this one upgrades. Code for the transition from older ones can go.
pub const UPGRADES_FROM: Version = Version::new(0, 4, 0);

/// The last version that did not label servers, or name itself in a deploy key's requests.
pub const UNNAMED: Version = Version::new(0, 2, 0);

/// The version of this binary, without the digest of its code: a rebuild is the same version.
pub const OWN: &str = env!("CARGO_PKG_VERSION");

/// Returns [`OWN`] in a form that can be compared.
pub fn own() -> Version {
    OWN.parse().expect("Cargo has checked the version")
}

/// The versions that have set up a server, or a whole platform.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Versions {
    /// The last one whose `up` has finished.
    pub oldest: Version,
    /// The newest one that has changed anything.
    pub newest: Version,
}

/// How a platform differs from a binary.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Difference {
    /// A newer version has changed it.
    Newer,
    /// It is older than [`UPGRADES_FROM`].
    TooOld,
    /// `up` upgrades it, or finishes its upgrade.
    Upgradable,
}

/// A difference, as the operator reads it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Mismatch {
    pub difference: Difference,
    /// The version that can operate the platform as it is.
    pub newest: Version,
    /// A sentence without its subject, the platform.
    pub what: String,
    /// What to do next.
    pub hint: String,
}

impl Versions {
    /// Reads a server's labels, and its node's report if it has answered.
    pub fn of_server(labels: &BTreeMap<String, String>, node: Option<&NodeFacts>) -> Self {
        let label = |key: &str| labels.get(key)?.parse::<Version>().ok();
        let reported = node.and_then(|it| it.ennead.split(' ').next()?.parse::<Version>().ok());

        // A command for an emergency brings its binary, but labels nothing.
        let labelled = label(LABEL_VERSION);
        let newest = labelled.clone().max(reported.clone()).unwrap_or(UNNAMED);
        let unlabelled = reported.unwrap_or(UNNAMED).min(UNNAMED);
        Self { oldest: label(LABEL_UPGRADE_FROM).or(labelled).unwrap_or(unlabelled), newest }
    }

    /// Returns the versions of all servers together; `None` if there is no server.
    pub fn of(inventory: &Inventory) -> Option<Self> {
        Self::together(inventory.cloud.servers.iter().map(|(name, server)| {
            let node = inventory.nodes.get(name.as_str()).and_then(Known::known);
            Self::of_server(&server.labels, node)
        }))
    }

    /// Returns the oldest and the newest of all; `None` if there are none.
    pub fn together(servers: impl Iterator<Item = Self>) -> Option<Self> {
        servers.reduce(|all, one| Self {
            oldest: all.oldest.min(one.oldest),
            newest: all.newest.max(one.newest),
        })
    }

    /// Compares them with this binary; `None` if they are the same.
    pub fn mismatch(self) -> Option<Mismatch> {
        self.compare(&own(), &UPGRADES_FROM)
    }

    fn compare(self, own: &Version, upgrades_from: &Version) -> Option<Mismatch> {
        let Self { oldest, newest } = self;
        let (difference, hint) = if newest > *own {
            let hint = format!("install ennead {newest} or a newer one: a platform cannot go back");
            (Difference::Newer, hint)
        } else if oldest < *upgrades_from {
            let between = upgrades_from.max(&newest);
            let hint = format!(
                "install {between} first, and run its `ennead up` and `ennead deploy`: this \
                 version upgrades only from {upgrades_from} and newer"
            );
            (Difference::TooOld, hint)
        } else if oldest == *own {
            return None;
        } else if newest == *own {
            (Difference::Upgradable, "run `ennead up` first: it finishes the upgrade".to_owned())
        } else {
            let hint =
                format!("run `ennead up` first, which upgrades it; or install ennead {newest}");
            (Difference::Upgradable, hint)
        };

        let what = if oldest == newest {
            format!("runs ennead {newest}, and this is {own}")
        } else {
            format!(
                "has not finished its upgrade from ennead {oldest} to {newest}, and this is {own}"
            )
        };
        Some(Mismatch { difference, newest, what, hint })
    }
}

#[cfg(test)]
mod tests {
    use ennead_model::inventory::with_version;

    use super::*;

    /// Compares servers, each with its label and the one of its upgrade, with ennead 0.10.0.
    fn compare(servers: &[(&str, Option<&str>)]) -> Option<Mismatch> {
        let labels = servers.iter().map(|(now, from)| with_version(&BTreeMap::new(), now, *from));
        let versions = Versions::together(labels.map(|it| Versions::of_server(&it, None)))?;
        versions.compare(&Version::new(0, 10, 0), &Version::new(0, 8, 0))
    }

    fn difference(servers: &[(&str, Option<&str>)]) -> Option<Difference> {
        compare(servers).map(|it| it.difference)
    }

    #[test]
    fn versions_are_ordered_by_their_numbers_and_a_release_follows_its_previews() {
        assert_eq!(difference(&[]), None);
        assert_eq!(difference(&[("0.10.0", None)]), None);
        for older in ["0.8.0", "0.9.3", "0.10.0-dev"] {
            assert_eq!(difference(&[(older, None)]), Some(Difference::Upgradable), "{older}");
        }
        assert_eq!(difference(&[("0.10.1-dev", None)]), Some(Difference::Newer));
        assert_eq!(difference(&[("0.8.0-dev", None)]), Some(Difference::TooOld));
    }

    #[test]
    fn one_server_decides_for_all() {
        let done = ("0.10.0", None);
        assert_eq!(difference(&[done, ("0.10.0", Some("0.9.0"))]), Some(Difference::Upgradable));
        assert_eq!(difference(&[done, ("0.11.0", Some("0.10.0"))]), Some(Difference::Newer));
    }

    #[test]
    fn the_version_to_install_first_is_never_one_that_would_be_refused() {
        let hint = |servers: &[(&str, Option<&str>)]| compare(servers).unwrap().hint;
        assert!(hint(&[("0.5.0", None)]).contains("install 0.8.0 first"));
        assert!(hint(&[("0.9.0", Some("0.7.0"))]).contains("install 0.9.0 first"));
        assert!(hint(&[("0.5.0", None), ("0.12.0", None)]).contains("install ennead 0.12.0"));
    }
}

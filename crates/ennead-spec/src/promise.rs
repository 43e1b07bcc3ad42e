//! What a platform promises to survive: the words of `promises` under `[platform]`.

use std::fmt;

use ennead_model::suggest::did_you_mean;
use ennead_model::{Finding, Fleet, SiteName};

use crate::text::Section;

/// A failure that a platform has to survive: writes to the database resume automatically without
/// data loss, a load balancer remains, users can connect to every entry, and applications recover.
/// `check` computes from the layout whether the promise holds.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Promise {
    /// The loss of any one server.
    AnyOneServer,
    /// The loss of any two servers at the same moment.
    AnyTwoServers,
    /// The loss of any one site.
    AnySite,
    /// The loss of this site.
    Site(SiteName),
    /// Any partition of the sites into two sides.
    Partition,
    /// Planned work on every server, one at a time.
    Maintenance,
}

impl Promise {
    /// The promises that name no site.
    pub const GENERAL: [Self; 5] = [
        Self::AnyOneServer,
        Self::AnyTwoServers,
        Self::AnySite,
        Self::Partition,
        Self::Maintenance,
    ];

    /// Returns what the platform has to survive, such as `the loss of any server`.
    pub fn failure(&self) -> String {
        match self {
            Self::AnyOneServer => "the loss of any server".to_owned(),
            Self::AnyTwoServers => "the loss of any two at once".to_owned(),
            Self::AnySite => "the loss of any site".to_owned(),
            Self::Site(site) => format!("the loss of site {site}"),
            Self::Partition => "a partition into two sides".to_owned(),
            Self::Maintenance => "maintenance of each server".to_owned(),
        }
    }
}

impl fmt::Display for Promise {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::AnyOneServer => f.write_str("any-one-server"),
            Self::AnyTwoServers => f.write_str("any-two-servers"),
            Self::AnySite => f.write_str("any-site"),
            Self::Site(site) => write!(f, "site:{site}"),
            Self::Partition => f.write_str("partition"),
            Self::Maintenance => f.write_str("maintenance"),
        }
    }
}

/// Reads the words of a list, each with its place. Reports unknown words as findings and leaves
/// them out.
pub(crate) fn read_promises(
    root: &Section<'_, '_>,
    words: &[(String, &str)],
    fleet: &Fleet,
) -> Vec<Promise> {
    let of_sites = fleet.sites.keys().cloned().map(Promise::Site);
    let possible: Vec<Promise> = Promise::GENERAL.into_iter().chain(of_sites).collect();
    let names: Vec<String> = possible.iter().map(Promise::to_string).collect();

    let mut promises = Vec::new();
    for (place, word) in words {
        if let Some(promise) = possible.iter().find(|promise| promise.to_string() == *word) {
            promises.push(promise.clone());
        } else {
            let shown: String = word.chars().take(80).collect();
            let message = format!("there is no promise {shown:?}");
            let hint = did_you_mean(word, "promises", names.iter().map(String::as_str));
            root.note(Finding::error("unknown-promise", place, message).hint(hint));
        }
    }
    promises
}

//! Checks whether a layout keeps promises, and finds the smallest loss that breaks one.

use ennead_spec::{Promise, preset_that_promises};
use serde::{Serialize, Serializer};

use super::layout::Layout;
use super::loss::{lose, part};
use super::outcome::Breach;
use super::sequence::maintain;
use super::set::Servers;

/// Whether a promise is kept.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Kept {
    /// In JSON, its name as in a spec.
    #[serde(serialize_with = "by_name")]
    pub promise: Promise,
    pub kept: bool,
    /// The smallest loss that breaks it, as a sentence without a full stop; empty if it is kept.
    pub counterexample: String,
    /// The counterexample without its reason.
    #[serde(skip)]
    pub summary: String,
    /// What to change in the spec, if a small change removes the counterexample.
    #[serde(skip)]
    pub remedy: Option<&'static str>,
    /// A preset that keeps it, if this layout does not.
    pub preset: Option<&'static str>,
}

fn by_name<S: Serializer>(promise: &Promise, to: S) -> Result<S::Ok, S::Error> {
    to.collect_str(promise)
}

/// Checks all promises that a spec with this layout can make.
#[must_use]
pub fn judge_all(layout: &Layout) -> Vec<Kept> {
    let sites = layout.sites.iter().map(|(site, _)| Promise::Site(site.clone()));
    Promise::GENERAL.into_iter().chain(sites).map(|promise| judge(layout, &promise)).collect()
}

#[must_use]
pub fn judge(layout: &Layout, promise: &Promise) -> Kept {
    let broken = match promise {
        Promise::AnyOneServer => servers(layout, 1),
        Promise::AnyTwoServers => servers(layout, 2),
        Promise::AnySite => sites(layout, |_| true),
        Promise::Site(site) => sites(layout, |name| name == site),
        // Covers only partitions into two sides. If three or more sites are all separated from each
        // other, nothing is promised.
        Promise::Partition => layout.partitions().into_iter().find_map(|(name, sides)| {
            if sides.len() > 2 {
                return None;
            }
            part(layout, &sides).breach(layout, &format!("in the partition {name}"))
        }),
        Promise::Maintenance => layout.all.iter().find_map(|server| {
            let what = format!("during maintenance of {}", layout.name(server));
            maintain(layout, server).breach(layout, &what)
        }),
    };

    let preset = broken.as_ref().and_then(|_| preset_that_promises(promise, layout.all.len()));
    let counterexample = broken.as_ref().map(|it| format!("{}: {}", it.summary, it.reason));
    Kept {
        preset: preset.map(|preset| preset.name),
        remedy: broken.as_ref().and_then(|it| it.remedy),
        promise: promise.clone(),
        kept: broken.is_none(),
        counterexample: counterexample.unwrap_or_default(),
        summary: broken.map_or_default(|it| it.summary),
    }
}

/// Returns the smallest loss of at most this many servers that breaks the promise.
fn servers(layout: &Layout, most: usize) -> Option<Breach> {
    let nothing = lose(layout, Servers::NONE).breach(layout, "even when nothing is lost");
    nothing.or_else(|| {
        (1..=most).find_map(|count| {
            let mut subsets = subsets(layout.all, count).into_iter();
            subsets.find_map(|lost| {
                let what = format!("without {}", layout.list(lost));
                lose(layout, lost).breach(layout, &what)
            })
        })
    })
}

fn sites(layout: &Layout, wanted: impl Fn(&ennead_model::SiteName) -> bool) -> Option<Breach> {
    layout.sites.iter().filter(|(site, _)| wanted(site)).find_map(|(site, lost)| {
        lose(layout, *lost).breach(layout, &format!("without site {site}"))
    })
}

/// Returns all subsets of this size, in the order of the servers.
#[must_use]
pub fn subsets(of: Servers, size: usize) -> Vec<Servers> {
    let mut sets = vec![(Servers::NONE, 0)];
    for _ in 0..size {
        let longer = |(set, least): &(Servers, usize)| {
            let (set, least) = (*set, *least);
            let further = of.iter().filter(move |index| *index >= least);
            further.map(move |index| (set.or(Servers::one(index)), index + 1)).collect::<Vec<_>>()
        };
        sets = sets.iter().flat_map(longer).collect();
    }
    sets.into_iter().map(|(set, _)| set).collect()
}

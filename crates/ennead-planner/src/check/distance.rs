//! Reports the latency that the distance between sites adds.

use ennead_components::Context;
use ennead_model::{Catalogue, Finding, Fleet, SiteName, components};

/// Returns a note for each site with the time that a query and a commit take from there, without
/// the work itself.
pub(super) fn check_distance(context: &Context<'_>) -> Vec<Finding> {
    let fleet = context.fleet;
    let Some(home) =
        fleet.home.as_ref().filter(|_| fleet.running(components::POSTGRES).next().is_some())
    else {
        return Vec::new();
    };

    let commit = commit_ms(context, &home.site);
    let note = |site: &SiteName| {
        let query = round_trip_ms(fleet, site, &home.site);
        let commit = query.zip(commit).map(|(query, commit)| query + commit);
        let times = format!("a query takes {} and a commit {}", time(query), time(commit));
        let message = if *site == home.site {
            format!("the home site, with the primaries: from here, {times}")
        } else {
            format!(
                "a round trip to {} takes {}, which is added once to each request that needs \
                 data; from here, {times}",
                home.site,
                time(query)
            )
        };
        Finding::note("distance", format!("sites.{site}"), message)
    };

    fleet.sites.keys().map(note).collect()
}

/// Returns how long a primary in the home site waits for the replicas that must confirm a commit.
fn commit_ms(context: &Context<'_>, home: &SiteName) -> Option<u32> {
    let fleet = context.fleet;
    let mut times: Vec<Option<u32>> = fleet
        .running(components::POSTGRES)
        .map(|node| round_trip_ms(fleet, &node.site, home))
        .collect();
    // The primary itself comes first, and unknown distances are the longest.
    times.sort_by_key(|ms| ms.unwrap_or(u32::MAX));

    let replicas = usize::try_from(context.options.postgres.synchronous_node_count).ok()?;
    *times.get(replicas).or(times.last())?
}

fn round_trip_ms(fleet: &Fleet, one: &SiteName, other: &SiteName) -> Option<u32> {
    Catalogue::embedded()
        .round_trip_ms(&fleet.sites.get(one)?.location, &fleet.sites.get(other)?.location)
}

fn time(ms: Option<u32>) -> String {
    match ms {
        None => "an unknown time".to_owned(),
        Some(0) => "about 1 ms".to_owned(),
        Some(ms) => format!("{ms} ms"),
    }
}

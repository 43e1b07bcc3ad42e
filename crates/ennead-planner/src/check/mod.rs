//! Checks a spec, before anything is planned.
//!
//! Findings come from several sources: parsing the text, the placement of components
//! ([`placement`]), quorums ([`quorum`]), failover of entries ([`entries`]), the platform's
//! promises ([`promises`]), its cost ([`crate::cost`]), the exposure of SSH ([`exposure`]),
//! leftovers of the lab ([`production`]), server sizes ([`capacity`]), the sites' [`distance`],
//! [`risks`], [`supabase`]'s services, [`mail`], and each component's check of its own options.

mod capacity;
mod distance;
mod entries;
mod exposure;
mod mail;
mod placement;
mod production;
mod promises;
mod quorum;
mod risks;
mod supabase;

use std::cmp::Reverse;

use ennead_components::ALL;
use ennead_model::{Catalogue, Finding, Severity};
use ennead_spec::{Parsed, Places, Risk, Spec};

pub use self::risks::unaccepted_risks;
pub use self::supabase::unsafe_sign_in;
use crate::cost::{PriceList, check_budget};

/// Codes of the findings that only say that something has no second copy.
const SINGLE_COPIES: [&str; 12] = [
    "disks-few",
    "entry-gap",
    "entry-single-holder",
    "guard-too-few",
    "haproxy-single",
    "logs-single",
    "postgres-single",
    "registry-single",
    "valkey-few",
    "volumes-one-worker",
    "volumes-unguarded",
    "voters-few",
];

/// Returns all findings about a text: errors first, then sorted by place. Pure.
///
/// If the text could not be parsed as a spec, returns only the parser's findings.
pub fn check(parsed: &Parsed) -> Vec<Finding> {
    let mut findings = parsed.findings.clone();
    if let Some(spec) = &parsed.spec {
        findings.extend(check_spec(spec, &parsed.places));
    }
    sort(&mut findings);
    findings
}

/// Returns all findings about a parsed spec. `places` adds line numbers to them and may be empty.
pub fn check_spec(spec: &Spec, places: &Places) -> Vec<Finding> {
    let context = spec.context();
    let mut findings = placement::check_placement(&context, places);
    findings.extend(quorum::check_quorums(&context));
    findings.extend(entries::check_entries(&context));
    findings.extend(promises::check_promises(&context, &spec.promises));
    let prices = PriceList::from_table(Catalogue::embedded());
    findings.extend(check_budget(&spec.fleet, spec.budget_per_month, &prices));
    findings.extend(exposure::check_exposure(spec));
    findings.extend(distance::check_distance(&context));
    findings.extend(production::check_production(spec));
    findings.extend(capacity::check_room(&context));
    findings.extend(mail::check_mail(spec));
    findings.extend(supabase::check_supabase(spec));
    if !spec.cloud.is_lab() {
        findings.extend(unaccepted_risks(spec));
    }
    findings.extend(ALL.iter().flat_map(|component| component.check(&context)));

    // Without the key, the operator may not have thought about failures yet.
    if spec.promises.is_empty() && places.has("platform.promises") {
        sum_up_single_copies(&mut findings);
    }

    let mut findings: Vec<_> = findings.into_iter().map(|it| places.annotate(it)).collect();
    sort(&mut findings);
    findings
}

/// Replaces the findings about single copies with one note.
fn sum_up_single_copies(findings: &mut Vec<Finding>) {
    let count = findings.len();
    findings.retain(|it| !SINGLE_COPIES.contains(&it.code.as_str()));
    if findings.len() < count {
        let message = "nothing is promised, and some services have no second copy: they stop \
                       while their server is down";
        let note = Finding::note("nothing-promised", "platform.promises", message);
        findings.push(note.hint("`ennead check --survive` shows which"));
    }
}

/// Returns whether any finding is an error, which forbids planning.
pub fn has_errors(findings: &[Finding]) -> bool {
    findings.iter().any(|finding| finding.severity == Severity::Error)
}

/// Returns whether a finding is an error that leaves no command a spec to work with. The others
/// stop only the first `up` or a deploy: a platform that runs must stay open to repairs.
pub fn must_stop_any_command(finding: &Finding) -> bool {
    let is_risk = Risk::ALL.iter().any(|risk| risk.name() == finding.code);
    let is_sign_in = supabase::SIGN_IN_CODES.contains(&finding.code.as_str());
    finding.severity == Severity::Error && !is_risk && !is_sign_in
}

/// Sorts findings for display and removes duplicates.
fn sort(findings: &mut Vec<Finding>) {
    findings.sort_by_cached_key(|it| (Reverse(it.severity), it.place.clone(), it.clone()));
    findings.dedup();
}

#[cfg(test)]
mod tests;

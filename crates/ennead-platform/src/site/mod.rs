//! Lets one site go on alone, and brings another back. The planner's `lost_site.rs` and
//! `rejoin_site.rs` have the steps.

mod promote;
mod rejoin;

use std::collections::BTreeSet;

use ennead_audit::since_deletion;
use ennead_host::{files, input};
use ennead_model::suggest::did_you_mean;
use ennead_model::{Digest, Inventory, SiteName, sha256_hex};
use ennead_planner::plan::objects::volume_name;
use ennead_planner::survive::{Layout, judge};
use ennead_spec::{Spec, with_lost_sites};
use ennead_terminal::error::{CommandError, OrExit as _};
use ennead_terminal::exit_code::Exit;
pub use promote::{Loss, Promotion, promote};
pub use rejoin::{clear, finish};

use crate::session::Session;

fn require_site(spec: &Spec, site: &SiteName) -> Result<(), CommandError> {
    if spec.fleet.sites.len() < 2 {
        return Err(CommandError::usage("the platform has only one site")
            .hint("see docs/guide/restore.md for the loss of its servers"));
    }
    if spec.fleet.sites.contains_key(site) {
        return Ok(());
    }
    let hint = did_you_mean(site.as_str(), "sites", spec.fleet.sites.keys().map(SiteName::as_str));
    Err(CommandError::usage(format!("the spec has no site {site}")).hint(hint))
}

/// Returns the text of the session's spec with other lost sites.
fn text_with(session: &Session, lost: &BTreeSet<SiteName>) -> Result<String, CommandError> {
    let path = session.spec_path();
    let text = input::settings(path).or_exit(Exit::Usage)?.unwrap_or_default();
    if sha256_hex(&text) != session.spec_sha256() {
        return Err(CommandError::blocked(format!("{path} has changed since this command began"))
            .hint("run the same command again"));
    }
    Ok(with_lost_sites(&text, lost))
}

fn write_lost_sites(session: &Session, lost: &BTreeSet<SiteName>) -> Result<(), CommandError> {
    if *lost == session.spec().fleet.lost_sites {
        return Ok(());
    }
    // The spec may be a link into a repository.
    let path = session.spec_path();
    let path = path.canonicalize_utf8().unwrap_or_else(|_| path.to_owned());
    files::write(&path, text_with(session, lost)?).or_exit(Exit::Usage)
}

/// Refuses a spec that is older than the platform's, as `up` does, unless an interrupted run has
/// just changed its lost sites from `before`. The `up` of these commands cannot tell, because they
/// return to texts that were rolled out earlier.
async fn require_newest(
    session: &Session,
    before: &BTreeSet<SiteName>,
) -> Result<(), CommandError> {
    let runs = session.audited_runs().await?;
    let last = since_deletion(&runs).iter().rfind(|run| run.command == "up");
    let before = Digest(sha256_hex(text_with(session, before)?));
    if last.is_some_and(|run| run.spec_sha256 == before) {
        return Ok(());
    }
    session.require_newest().await
}

/// Returns sentences about what does not hold while sites are lost. The spec must leave them out.
pub fn warnings(spec: &Spec, inventory: &Inventory) -> Vec<String> {
    let fleet = &spec.fleet;
    let mut warnings = Vec::new();
    for site in &fleet.lost_sites {
        warnings
            .push(format!("the platform runs without {site}, until `ennead site rejoin {site}`"));
    }
    for volume in fleet.app_volumes().into_keys() {
        let facts = inventory.cloud.volumes.get(&volume_name(&fleet.platform, volume));
        if let Some(site) = facts.and_then(|it| fleet.lost_site_in(&it.location)) {
            warnings.push(format!(
                "the volume {volume} is in {site}, so its applications wait; or see \
                 docs/guide/storage.md#move-to-another-location"
            ));
        }
    }

    if !warnings.is_empty()
        && let Some(layout) = Layout::of(fleet, &spec.options)
    {
        let broken = spec.promises.iter().filter(|promise| !judge(&layout, promise).kept);
        let broken: Vec<String> = broken.map(ToString::to_string).collect();
        if !broken.is_empty() {
            warnings.push(format!("these promises do not hold: {}", broken.join(", ")));
        }
    }
    warnings
}

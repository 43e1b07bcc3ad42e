//! Makes commands work as if the sites that were given up did not exist.

use ennead_model::inventory::LOST;
use ennead_model::{CloudInventory, SiteName};
use ennead_planner::plan::lost_site::{hide_lost, lost_site_of};
use ennead_planner::plan::rejoin_site::REJOIN;
use ennead_terminal::error::CommandError;

use super::{Purpose, Session};
use crate::{Global, VersionRule};

impl Session {
    /// Like [`Session::open_to_plan`], but with the nodes and servers of lost sites.
    pub async fn open_with_lost_sites(
        global: &Global,
        dry_run: bool,
    ) -> Result<Self, CommandError> {
        Self::open_with(global, if dry_run { Purpose::Plan } else { Purpose::Change }).await
    }

    pub(super) fn without_lost_sites(mut self) -> Self {
        self.spec.leave_out_lost_sites();
        self
    }

    /// Fails before a change if a site is lost only according to the spec: the change would cut it
    /// off while it may serve.
    pub(super) fn hide_lost_sites(&self, cloud: &mut CloudInventory) -> Result<(), CommandError> {
        let Some(whole) = &self.spec.with_lost_sites else { return Ok(()) };

        let only_looks = self.global.version_rule == VersionRule::Any;
        for (name, server) in &cloud.servers {
            // One that rejoins is attached again when `up` adds it.
            let label = server.maintenance();
            let is_out =
                label == Some(LOST) || label == Some(REJOIN) && server.private_ips.is_empty();
            if let Some(site) = lost_site_of(&whole.lost_sites, server)
                && !(is_out || only_looks)
            {
                return Err(not_given_up(site, name));
            }
        }
        hide_lost(whole, cloud);
        Ok(())
    }
}

/// The error for a server of a lost site that no promotion has switched off and labelled.
pub(crate) fn not_given_up(site: &SiteName, server: &str) -> CommandError {
    CommandError::blocked(format!("the spec calls {site} lost, but {server} is not given up"))
        .hint("if `ennead site promote` was interrupted, run it again")
        .hint(format!("if {site} has rejoined, remove `lost_sites` from the spec"))
}

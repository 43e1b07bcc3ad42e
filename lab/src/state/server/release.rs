//! Cleans up after a deleted server.

use crate::state::State;
use crate::state::effect::Effect;

impl State {
    /// Removes a server. Its floating IPs become unassigned, and firewalls no longer apply to it.
    /// Drops effects that were queued for it during its deletion.
    pub(crate) fn remove_server(&mut self, server: u64) {
        for job in &mut self.jobs {
            job.effects.retain(|effect| configured_server(effect) != Some(server));
        }

        let floating: Vec<_> = self.floating_ips_of(server).map(|record| record.id).collect();
        for id in floating {
            if let Some(record) = self.floating_ips.get_mut(&id) {
                record.server = None;
            }
            self.queue_floating_route(id);
        }

        self.forget_filter_of(server);
        self.servers.remove(&server);
    }
}

/// Returns the server that an effect configures.
fn configured_server(effect: &Effect) -> Option<u64> {
    match effect {
        Effect::SetFilter(server, _) | Effect::RouteFloating(_, Some(server)) => Some(*server),
        _ => None,
    }
}

//! How the objects change when a job has succeeded or failed.
//!
//! Whatever must be reserved immediately (an address, a place in a group) is stored when the
//! request is answered, and released here if the job fails.

use serde::{Deserialize, Serialize};

use super::State;
use super::effect::{Effect, Ending, Job, Lane};
use super::firewall::FirewallChange;
use super::floating_ip::FloatingIpChange;
use super::moment::Moment;
use super::server::{DiskChange, ServerRecord, Status};
use super::volume::VolumeChange;
use super::zone::ZoneChange;

/// What a job changes. The variants describe success; after a failure the previous state is
/// restored.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Change {
    Nothing,
    /// The server exists.
    CreateServer(u64),
    /// The server is gone.
    DeleteServer {
        server: u64,
        before: Status,
    },
    /// The server's status is `to`.
    Power {
        server: u64,
        /// The status after success.
        to: Status,
        before: Status,
    },
    /// A server that reported a stop is off.
    Look(u64),
    /// The server is attached to the network: server, network.
    Attach(u64, u64),
    /// The server is detached from the network: server, network.
    Detach(u64, u64),
    /// The subnet exists: network, range.
    AddSubnet(u64, String),
    Firewall(FirewallChange),
    FloatingIp(FloatingIpChange),
    /// A change of a server's disk or type.
    Disk(DiskChange),
    Volume(VolumeChange),
    Zone(ZoneChange),
}

impl State {
    /// Records how a job ended: its action, the objects that it changed, and further jobs.
    /// An unknown job changes nothing.
    pub fn finish(&mut self, job: u64, ending: &Ending, moment: &Moment<'_>) {
        let Some(index) = self.jobs.iter().position(|other| other.id == job) else { return };
        let job = self.jobs.remove(index);

        self.end_action(job.action, ending, moment.now);
        match ending {
            Ending::Failed { .. } => self.roll_back(&job, ending, moment),
            Ending::Done | Ending::Runs(_) => self.commit(&job, ending),
        }
    }

    fn commit(&mut self, job: &Job, ending: &Ending) {
        match &job.change {
            Change::CreateServer(server) => {
                let starts = self.jobs.iter().any(|job| job.effects == [Effect::Start(*server)]);
                self.set_status(*server, if starts { Status::Starting } else { Status::Off });
            }
            Change::DeleteServer { server, .. } => {
                self.remove_server(*server);
                self.release_volumes_of(*server);
            }
            Change::Power { server, to, .. } => self.set_status(*server, *to),
            Change::Look(server) => self.handle_stop_check(*server, *ending == Ending::Runs(true)),
            Change::Attach(server, network) => self.with_server(*server, |record| {
                for attachment in &mut record.attachments {
                    attachment.attached |= attachment.network == *network;
                }
            }),
            Change::Detach(server, network) => self.drop_attachment(*server, *network),
            Change::Firewall(change) => change.commit(self),
            Change::FloatingIp(change) => change.commit(self),
            Change::Volume(change) => change.commit(self),
            Change::Disk(change) => change.commit(self),
            Change::Zone(change) => change.commit(self),
            Change::Nothing | Change::AddSubnet(..) => {}
        }
    }

    fn roll_back(&mut self, job: &Job, ending: &Ending, moment: &Moment<'_>) {
        self.note_failed_filters(job);

        match &job.change {
            Change::CreateServer(server) => self.forget_failed_server(*server, ending, moment),
            Change::DeleteServer { server, before } => {
                self.set_status(*server, *before);
                self.reattach_volumes_of(*server);
                // Its firewalls may have changed in the meantime.
                self.queue_filters();
            }
            Change::Power { server, before, .. } => self.set_status(*server, *before),
            Change::Attach(server, network) => self.drop_attachment(*server, *network),
            Change::AddSubnet(network, range) => self.drop_subnet(*network, range),
            Change::Firewall(change) => change.roll_back(self, job),
            Change::FloatingIp(change) => change.roll_back(self),
            Change::Volume(change) => change.roll_back(self, ending, moment),
            Change::Disk(change) => change.roll_back(self),
            Change::Zone(change) => change.roll_back(self, ending, moment),
            Change::Nothing | Change::Look(_) | Change::Detach(..) => {}
        }
    }

    /// Removes a server that could not be created, and fails everything that depends on it.
    fn forget_failed_server(&mut self, server: u64, ending: &Ending, moment: &Moment<'_>) {
        let lane = Lane::Server(server);
        self.end_followers(|job| job.lane == lane, ending, moment.now);
        self.remove_server(server);
        self.release_volumes_of(server);
        self.add_job(lane, None, vec![Effect::DeleteServer(server)], Change::Nothing);
    }

    fn handle_stop_check(&mut self, server: u64, runs: bool) {
        let Some(record) = self.servers.get_mut(&server) else { return };
        if !runs && record.status == Status::Running {
            record.status = Status::Off;
        }
    }

    /// Sets a server's status. A server whose deletion is queued stays `deleting`, and gets this
    /// status only if the deletion fails.
    fn set_status(&mut self, server: u64, status: Status) {
        let fallback = self.jobs.iter_mut().find_map(|job| match &mut job.change {
            Change::DeleteServer { server: deleted, before } if *deleted == server => Some(before),
            _ => None,
        });
        match fallback {
            Some(fallback) => *fallback = status,
            None => self.with_server(server, |record| record.status = status),
        }
    }

    pub(super) fn with_server(&mut self, server: u64, change: impl FnOnce(&mut ServerRecord)) {
        if let Some(record) = self.servers.get_mut(&server) {
            change(record);
        }
    }

    fn drop_attachment(&mut self, server: u64, network: u64) {
        self.with_server(server, |record| {
            record.attachments.retain(|attachment| attachment.network != network);
        });
    }

    fn drop_subnet(&mut self, network: u64, range: &str) {
        if let Some(record) = self.networks.get_mut(&network) {
            record.subnets.retain(|subnet| subnet.ip_range.as_deref() != Some(range));
        }
    }
}

//! Carries out one cloud action of a plan. Idempotent. See [`super`] for what it may change in
//! other people's objects.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;
use std::time::Duration;

use ennead_hcloud::types::{
    CreateFirewall, CreateNetwork, CreatePlacementGroup, CreateSshKey, FirewallRule, Labels, Subnet,
};
use ennead_hcloud::{Client, CloudError, Owner};
use ennead_model::cloud::CloudRule;
use ennead_model::reference::resolve_text;
use ennead_model::user_data::resolve_user_data;
use ennead_model::{CloudAction, Outcome, RefResolver, ResolveError};

use super::create_server::create_server;
use super::error::CloudStepError;
use super::{owner, shared_key_mark};

/// Timeout for cutting power to a server.
const POWER_OFF_MAX: Duration = Duration::from_mins(2);

/// Timeout for writing an image to a server's disk.
const REBUILD_MAX: Duration = Duration::from_mins(10);

/// Why an action failed. The caller adds which action.
pub(super) enum Cause {
    Cloud(CloudError),
    Resolve(ResolveError),
    Missing { kind: &'static str, name: String },
}

impl From<CloudError> for Cause {
    fn from(error: CloudError) -> Self {
        Self::Cloud(error)
    }
}

impl From<ResolveError> for Cause {
    fn from(error: ResolveError) -> Self {
        Self::Resolve(error)
    }
}

/// Applies the action and waits until it has taken effect. References are resolved just before they
/// are sent. Returns [`Outcome::Changed`] or [`Outcome::Unchanged`].
///
/// Can be cancelled at any time. Running it again finishes what was started.
///
/// # Errors
/// [`CloudStepError`], once the client's retries are used up.
#[expect(clippy::result_large_err, reason = "it is returned once for each step")]
pub async fn apply_cloud(
    client: &Client,
    platform: &str,
    action: &CloudAction,
    resolver: &dyn RefResolver,
) -> Result<Outcome, CloudStepError> {
    let scope = Scope { client, owner: owner(platform), mark: shared_key_mark(platform) };
    let summary = || action.summary();

    // Boxed, because the combined future of all kinds of actions is large.
    match Box::pin(scope.apply(action, resolver)).await {
        Ok(true) => Ok(Outcome::Changed),
        Ok(false) => Ok(Outcome::Unchanged),
        Err(Cause::Cloud(source)) => Err(CloudStepError::Cloud { action: summary(), source }),
        Err(Cause::Resolve(source)) => Err(CloudStepError::Resolve { action: summary(), source }),
        Err(Cause::Missing { kind, name }) => {
            Err(CloudStepError::Missing { action: summary(), kind, name })
        }
    }
}

/// The client, and what identifies the platform's objects.
pub(super) struct Scope<'a> {
    pub(super) client: &'a Client,
    pub(super) owner: Owner,
    pub(super) mark: String,
}

impl Scope<'_> {
    async fn apply(&self, action: &CloudAction, resolver: &dyn RefResolver) -> Result<bool, Cause> {
        let Self { client, owner, mark } = self;
        Ok(match action {
            CloudAction::CreateSshKey { name, public_key, labels } => {
                let body = CreateSshKey {
                    name: name.clone(),
                    public_key: resolve_text(public_key, resolver)?.trim().to_owned(),
                    labels: labels.clone(),
                };
                client.ensure_ssh_key(&body, owner, mark).await?.changed
            }
            CloudAction::CreateNetwork { name, ip_range, network_zone, labels } => {
                let body = network_body(name, ip_range, network_zone, labels);
                client.ensure_network(&body, owner).await?.changed
            }
            CloudAction::CreatePlacementGroup { name, labels } => {
                let body = CreatePlacementGroup {
                    name: name.clone(),
                    kind: "spread".to_owned(),
                    labels: labels.clone(),
                };
                client.ensure_placement_group(&body, owner).await?.changed
            }
            CloudAction::SetFirewall { name, rules, labels } => {
                let body = firewall_body(name, rules, labels);
                client.ensure_firewall(&body, owner).await?.changed
            }
            CloudAction::ApplyFirewall { firewall, server } => {
                let (firewall, server) = self.firewall_and_server_ids(firewall, server).await?;
                client.ensure_firewall_applied(firewall, server).await?
            }
            CloudAction::LiftFirewall { firewall, server } => {
                let (firewall, server) = self.firewall_and_server_ids(firewall, server).await?;
                client.ensure_firewall_lifted(firewall, server).await?
            }
            CloudAction::DeleteFirewall { name } => client.ensure_no_firewall(name, owner).await?,
            CloudAction::CreateServer { .. } => create_server(self, action, resolver).await?,
            CloudAction::RebuildServer { name, image, labels, user_data } => {
                let user_data = resolve_user_data(user_data, resolver)?;
                self.rebuild(name, image, labels, &user_data).await?
            }
            CloudAction::AttachNetwork { server, network, ip } => {
                self.attach(server, network, *ip).await?
            }
            CloudAction::DetachNetwork { server, network } => {
                let (id, network) =
                    (self.server_id(server).await?, self.network_id(network).await?);
                client.ensure_detached(id, network).await?
            }
            CloudAction::PowerOn { server } | CloudAction::AwaitMigration { server } => {
                client.ensure_running(self.server_id(server).await?).await?.changed
            }
            CloudAction::PowerOff { server } => {
                let action = client.power_off(self.server_id(server).await?).await?;
                client.wait_until_succeeded(&[action], POWER_OFF_MAX).await?;
                true
            }
            CloudAction::DeleteServer { name } => client.ensure_no_server(name, owner).await?,
            CloudAction::DeleteNetwork { name } => client.ensure_no_network(name, owner).await?,
            CloudAction::DeletePlacementGroup { name } => {
                client.ensure_no_placement_group(name, owner).await?
            }
            CloudAction::DeleteSshKey { name } => {
                client.ensure_no_ssh_key(name, owner, mark).await?
            }
            other => self.apply_beside(other).await?,
        })
    }

    async fn rebuild(
        &self,
        name: &str,
        image: &str,
        labels: &Labels,
        user_data: &str,
    ) -> Result<bool, Cause> {
        let id = self.server_id(name).await?;
        self.client.wait_until_settled(id).await?;

        // The labels tell other nodes that the disk is new. Set them first: after an interruption,
        // it is better that they learn it too early than never.
        self.client.label_server(id, labels).await?;
        let action = self.client.rebuild(id, image, user_data).await?;
        self.client.wait_until_succeeded(&[action], REBUILD_MAX).await?;
        Ok(true)
    }

    async fn attach(&self, server: &str, network: &str, ip: Ipv4Addr) -> Result<bool, Cause> {
        let (id, network) =
            futures::future::try_join(self.server_id(server), self.network_id(network)).await?;
        Ok(self.client.ensure_attached(id, network, ip).await?.changed)
    }

    async fn firewall_and_server_ids(
        &self,
        firewall: &str,
        server: &str,
    ) -> Result<(u64, u64), Cause> {
        futures::future::try_join(self.firewall_id(firewall), self.server_id(server)).await
    }

    pub(super) async fn firewall_id(&self, name: &str) -> Result<u64, Cause> {
        let found = self.client.firewall_named(name).await?;
        self.owned_id("firewall", name, found.map(|firewall| (firewall.id, firewall.labels)))
    }

    pub(super) async fn server_id(&self, name: &str) -> Result<u64, Cause> {
        let found = self.client.server_named(name).await?;
        self.owned_id("server", name, found.map(|server| (server.id, server.labels)))
    }

    async fn network_id(&self, name: &str) -> Result<u64, Cause> {
        let found = self.client.network_named(name).await?;
        self.owned_id("network", name, found.map(|network| (network.id, network.labels)))
    }

    /// Returns the ID of an object, which must exist and be ours.
    pub(super) fn owned_id(
        &self,
        kind: &'static str,
        name: &str,
        found: Option<(u64, Labels)>,
    ) -> Result<u64, Cause> {
        match found {
            Some((id, labels)) if self.owner.owns(&labels) => Ok(id),
            Some(_) => Err(Cause::Cloud(CloudError::Foreign {
                kind,
                name: name.to_owned(),
                owner: self.owner.selector(),
            })),
            None => Err(Cause::Missing { kind, name: name.to_owned() }),
        }
    }
}

fn firewall_body(name: &str, rules: &BTreeSet<CloudRule>, labels: &Labels) -> CreateFirewall {
    let rule = |rule: &CloudRule| {
        let addresses: Vec<String> = rule.addresses.iter().cloned().collect();
        let is_inbound = rule.direction == "in";
        let (source_ips, destination_ips) =
            if is_inbound { (addresses, Vec::new()) } else { (Vec::new(), addresses) };
        FirewallRule {
            description: Some(rule.description.clone()),
            direction: rule.direction.clone(),
            source_ips,
            destination_ips,
            protocol: rule.protocol.clone(),
            port: rule.port.clone(),
        }
    };

    CreateFirewall {
        name: name.to_owned(),
        labels: labels.clone(),
        rules: rules.iter().map(rule).collect(),
        apply_to: Vec::new(),
    }
}

fn network_body(name: &str, ip_range: &str, zone: &str, labels: &Labels) -> CreateNetwork {
    CreateNetwork {
        name: name.to_owned(),
        ip_range: ip_range.to_owned(),
        subnets: vec![Subnet {
            kind: "cloud".to_owned(),
            ip_range: Some(ip_range.to_owned()),
            network_zone: zone.to_owned(),
            gateway: None,
            vswitch_id: None,
        }],
        labels: labels.clone(),
        expose_routes_to_vswitch: false,
    }
}

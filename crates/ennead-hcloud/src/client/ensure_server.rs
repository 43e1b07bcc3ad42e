//! Creates, attaches, starts and changes servers idempotently.

use std::net::Ipv4Addr;
use std::time::Duration;

use super::attempts::Attempts;
use super::ensure::{Ensured, Owner};
use super::polls::Polls;
use super::resource::Resource;
use super::transport::Client;
use crate::error::CloudError;
use crate::types::{AttachToNetwork, CreateServer, Server};

/// How long a server may take to shut down before it is powered off.
const SHUTDOWN_MAX: Duration = Duration::from_mins(2);
/// Timeout for changing the type: the cloud may move the disk to another machine.
const CHANGE_TYPE_MAX: Duration = Duration::from_mins(15);

impl Client {
    /// Ensures that a server exists, and waits until no action locks it. An existing server is not
    /// changed.
    ///
    /// If the `create_server` action fails, the server is deleted and created again: it was never
    /// started, so it has no data.
    ///
    /// # Errors
    /// [`CloudError::Foreign`] if the name belongs to somebody else's object,
    /// [`CloudError::ActionFailed`] if every attempt failed, and any error of a request.
    pub async fn ensure_server(
        &self,
        body: &CreateServer,
        owner: &Owner,
    ) -> Result<Ensured<Server>, CloudError> {
        let mut attempts = Attempts::new(self.policy());
        let mut changed = false;
        loop {
            if let Some(server) = self.server_named(&body.name).await? {
                match self.wait_until_settled(owner.take(server)?.id).await {
                    Ok(object) => return Ok(Ensured { object, changed }),
                    // It was being deleted.
                    Err(error) if error.is_not_found() => attempts.once_more(error).await?,
                    Err(error) => return Err(error),
                }
            } else {
                match self.create_server_now(body).await {
                    Ok(object) => return Ok(Ensured { object, changed: true }),
                    Err(error) => attempts.after(error).await?,
                }
            }
            changed = true;
        }
    }

    async fn create_server_now(&self, body: &CreateServer) -> Result<Server, CloudError> {
        let created = self.create_server(body).await?;
        let id = created.server.id;
        let action_max = self.policy().action_max;
        let mut actions = vec![created.action];
        actions.extend(created.next_actions);

        match self.wait_until_succeeded(&actions, action_max).await {
            Ok(()) => self.wait_until_settled(id).await,
            Err(error) => {
                if matches!(&error, CloudError::ActionFailed { command, .. } if command == "create_server")
                {
                    tracing::warn!(%error, server = body.name, "deleting a server whose creation failed");
                    self.remove_server(id).await?;
                }
                Err(error)
            }
        }
    }

    /// Waits until a server is `running` or `off`, and not locked by an action.
    ///
    /// # Errors
    /// [`CloudError::Deadline`] after the policy's `action_max`, [`CloudError::NotFound`] if it no
    /// longer exists, and any error of a request.
    pub async fn wait_until_settled(&self, id: u64) -> Result<Server, CloudError> {
        let mut polls = Polls::new(self.budget(), self.policy().action_max);
        loop {
            let server = self.server(id).await?;
            if !server.locked && matches!(server.status.as_str(), "running" | "off") {
                return Ok(server);
            }

            let locked = if server.locked { ", locked" } else { "" };
            let describe =
                || (format!("changes to server {}", server.name), server.status + locked);
            polls.next(1, describe).await?;
        }
    }

    /// Ensures that a server runs.
    ///
    /// # Errors
    /// [`CloudError::ActionFailed`] if every attempt failed, and any error of a request.
    pub async fn ensure_running(&self, id: u64) -> Result<Ensured<Server>, CloudError> {
        let mut attempts = Attempts::new(self.policy());
        let mut changed = false;
        loop {
            let server = self.wait_until_settled(id).await?;
            if server.status == "running" {
                return Ok(Ensured { object: server, changed });
            }

            changed = true;
            let started = self.power_on(id).await;
            attempts.count(self.complete(started).await).await?;
        }
    }

    /// Ensures that a server is attached to a network with this address.
    ///
    /// # Errors
    /// [`CloudError::Differs`] if it is attached with another address, and any error of a request.
    pub async fn ensure_attached(
        &self,
        id: u64,
        network: u64,
        ip: Ipv4Addr,
    ) -> Result<Ensured<Server>, CloudError> {
        let mut attempts = Attempts::new(self.policy());
        let body = AttachToNetwork { network, ip: Some(ip.to_string()), ip_range: None };

        let mut changed = false;
        loop {
            let server = self.wait_until_settled(id).await?;
            if let Some(net) = server.private_net.iter().find(|net| net.network == network) {
                if net.ip == body.ip.as_deref().unwrap_or_default() {
                    return Ok(Ensured { object: server, changed });
                }
                return Err(CloudError::Differs {
                    kind: Server::KIND,
                    name: server.name,
                    what: "private address",
                    found: net.ip.clone(),
                    wanted: ip.to_string(),
                });
            }

            changed = true;
            let attached = self.attach_to_network(id, &body).await;
            attempts.count(self.complete(attached).await).await?;
        }
    }

    /// Ensures that a server is not attached to a network. Returns whether it was.
    ///
    /// # Errors
    /// [`CloudError::ActionFailed`] if every attempt failed, and any error of a request.
    pub async fn ensure_detached(&self, id: u64, network: u64) -> Result<bool, CloudError> {
        let mut attempts = Attempts::new(self.policy());
        let mut changed = false;
        while self.wait_until_settled(id).await?.private_net.iter().any(|it| it.network == network)
        {
            changed = true;
            let detached = self.detach_from_network(id, network).await;
            attempts.count(self.complete(detached).await).await?;
        }
        Ok(changed)
    }

    /// Enables or disables the cloud's backups of a server's disk. Disabling deletes the existing
    /// ones.
    ///
    /// # Errors
    /// [`CloudError::ActionFailed`] if every attempt failed, and any error of a request.
    pub async fn ensure_backups(
        &self,
        id: u64,
        enabled: bool,
    ) -> Result<Ensured<Server>, CloudError> {
        let mut attempts = Attempts::new(self.policy());
        let mut changed = false;
        loop {
            let server = self.wait_until_settled(id).await?;
            if server.backup_window.is_some() == enabled {
                return Ok(Ensured { object: server, changed });
            }

            changed = true;
            let switched = self.set_backups(id, enabled).await;
            attempts.count(self.complete(switched).await).await?;
        }
    }

    /// Ensures that a server has this type and is running. It is off while the type changes.
    ///
    /// # Errors
    /// [`CloudError::ActionFailed`] if the type could not be changed, and any error of a request.
    /// The server is started again even if the change failed.
    pub async fn ensure_type(
        &self,
        id: u64,
        server_type: &str,
    ) -> Result<Ensured<Server>, CloudError> {
        let has_type = self.wait_until_settled(id).await?.server_type.name == server_type;
        // Start the server again even if the change failed.
        let change = if has_type { Ok(()) } else { self.change_type_now(id, server_type).await };
        let running = self.ensure_running(id).await?;
        change?;
        Ok(Ensured { changed: running.changed || !has_type, ..running })
    }

    async fn change_type_now(&self, id: u64, server_type: &str) -> Result<(), CloudError> {
        let mut polls = Polls::new(self.budget(), SHUTDOWN_MAX);
        let mut server = self.server(id).await?;
        if server.status != "off" {
            self.shutdown(id).await?;
        }

        let mut attempts = Attempts::new(self.policy());
        while server.status != "off" {
            let describe = || (format!("power-off of server {}", server.name), server.status);
            if polls.next(1, describe).await.is_err() {
                // The shutdown takes too long, so cut the power.
                let cut = self.power_off(id).await;
                attempts.count(self.complete(cut).await).await?;
            }
            server = self.server(id).await?;
        }

        let action = self.change_type(id, server_type).await?;
        self.wait_until_succeeded(&[action], CHANGE_TYPE_MAX).await
    }
}

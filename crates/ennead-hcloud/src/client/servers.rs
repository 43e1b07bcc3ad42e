//! Servers.

use serde::Serialize;

use super::transport::{Client, Request, Resend};
use crate::error::CloudError;
use crate::types::{Action, AttachToNetwork, CreateServer, Labels, Server, ServerCreated};

impl Client {
    /// Returns the servers that match a label selector; an empty selector matches all.
    pub async fn servers(&self, selector: &str) -> Result<Vec<Server>, CloudError> {
        self.find(selector).await
    }

    pub async fn server_named(&self, name: &str) -> Result<Option<Server>, CloudError> {
        self.find_named(name).await
    }

    pub async fn server(&self, id: u64) -> Result<Server, CloudError> {
        self.find_id(id).await
    }

    /// Creates a server. Not retried if the response is lost; see [`Client::ensure_server`].
    pub async fn create_server(&self, body: &CreateServer) -> Result<ServerCreated, CloudError> {
        let mut answer = self.send(Request::post("/servers").body(body)?).await?;
        let body = std::mem::take(&mut answer.body);
        serde_json::from_value(body).map_err(|error| answer.unexpected(error.to_string()))
    }

    /// Replaces a server's labels.
    pub async fn label_server(&self, id: u64, labels: &Labels) -> Result<Server, CloudError> {
        let body = serde_json::json!({ "labels": labels });
        self.send(Request::put(format!("/servers/{id}")).body(&body)?).await?.part("server")
    }

    /// Deletes a server with its disk.
    pub async fn delete_server(&self, id: u64) -> Result<Action, CloudError> {
        self.send(Request::delete(format!("/servers/{id}"))).await?.part("action")
    }

    /// Powers on a server.
    pub async fn power_on(&self, id: u64) -> Result<Action, CloudError> {
        self.change(id, "poweron", Resend::Harmless).await
    }

    /// Cuts power to a server.
    pub async fn power_off(&self, id: u64) -> Result<Action, CloudError> {
        self.change(id, "poweroff", Resend::Harmless).await
    }

    /// Asks a server's operating system to shut down. The action does not wait until the server is
    /// off.
    pub async fn shutdown(&self, id: u64) -> Result<Action, CloudError> {
        self.change(id, "shutdown", Resend::Harmless).await
    }

    /// Changes the type of a server that is off, and enlarges its disk to the type's size. The
    /// server cannot return to a type with a smaller disk.
    pub async fn change_type(&self, id: u64, server_type: &str) -> Result<Action, CloudError> {
        let body = serde_json::json!({ "server_type": server_type, "upgrade_disk": true });
        self.change_with(id, "change_type", Resend::Harmless, &body).await
    }

    /// Erases a server's disk, and installs an image with new user data. A running server loses
    /// power first.
    pub async fn rebuild(
        &self,
        id: u64,
        image: &str,
        user_data: &str,
    ) -> Result<Action, CloudError> {
        let body = serde_json::json!({ "image": image, "user_data": user_data });
        self.change_with(id, "rebuild", Resend::Harmless, &body).await
    }

    /// Enables or disables the cloud's backups of a server's disk. Disabling deletes the existing
    /// ones.
    pub async fn set_backups(&self, id: u64, enabled: bool) -> Result<Action, CloudError> {
        let verb = if enabled { "enable_backup" } else { "disable_backup" };
        self.change(id, verb, Resend::Harmless).await
    }

    /// Attaches a server to a network. Not retried if the response is lost; see
    /// [`Client::ensure_attached`].
    pub async fn attach_to_network(
        &self,
        id: u64,
        body: &AttachToNetwork,
    ) -> Result<Action, CloudError> {
        self.change_with(id, "attach_to_network", Resend::Harmful, body).await
    }

    /// Detaches a server from a network. Not retried if the response is lost; see
    /// [`Client::ensure_detached`].
    pub async fn detach_from_network(&self, id: u64, network: u64) -> Result<Action, CloudError> {
        let body = serde_json::json!({ "network": network });
        self.change_with(id, "detach_from_network", Resend::Harmful, &body).await
    }

    async fn change(&self, id: u64, verb: &str, resend: Resend) -> Result<Action, CloudError> {
        let request = Request::post(format!("/servers/{id}/actions/{verb}")).resend(resend);
        self.send(request).await?.part("action")
    }

    async fn change_with(
        &self,
        id: u64,
        verb: &str,
        resend: Resend,
        body: &(impl Serialize + Sync),
    ) -> Result<Action, CloudError> {
        let request = Request::post(format!("/servers/{id}/actions/{verb}")).resend(resend);
        self.send(request.body(body)?).await?.part("action")
    }
}

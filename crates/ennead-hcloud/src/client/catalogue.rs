//! Prices, server types, and what the token may do.

use super::transport::{Client, Request};
use crate::error::CloudError;
use crate::types::{Pricing, ServerType};

impl Client {
    /// Returns all prices, in the account's currency.
    pub async fn pricing(&self) -> Result<Pricing, CloudError> {
        self.send(Request::get("/pricing")).await?.part("pricing")
    }

    /// Returns all server types, with the locations that have them in stock.
    pub async fn server_types(&self) -> Result<Vec<ServerType>, CloudError> {
        self.whole_list("/server_types", "server_types", &[]).await
    }

    /// Returns whether the token may write. Sends an invalid request, so nothing is created.
    pub async fn may_write(&self) -> Result<bool, CloudError> {
        match self.send(Request::post("/ssh_keys").body(&serde_json::json!({}))?).await {
            Ok(_) | Err(CloudError::InvalidInput { .. }) => Ok(true),
            Err(CloudError::Readonly { .. }) => Ok(false),
            Err(CloudError::Api { code, .. }) if code == "forbidden" => Ok(false),
            Err(error) => Err(error),
        }
    }
}

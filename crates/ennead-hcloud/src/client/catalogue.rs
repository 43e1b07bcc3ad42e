//! Prices, server types, images, and what the token may do.

use super::transport::{Client, Request};
use crate::error::CloudError;
use crate::types::{Image, Pricing, ServerType};

impl Client {
    /// Returns all prices, in the account's currency.
    pub async fn pricing(&self) -> Result<Pricing, CloudError> {
        self.send(Request::get("/pricing")).await?.part("pricing")
    }

    /// Returns all server types, with the locations that have them in stock.
    pub async fn server_types(&self) -> Result<Vec<ServerType>, CloudError> {
        self.whole_list("/server_types", "server_types", &[]).await
    }

    /// Returns the images with this name: one for each architecture that it is offered for.
    pub async fn images_named(&self, name: &str) -> Result<Vec<Image>, CloudError> {
        // A deprecated image can still be used for a while.
        self.whole_list("/images", "images", &[("name", name), ("include_deprecated", "true")])
            .await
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

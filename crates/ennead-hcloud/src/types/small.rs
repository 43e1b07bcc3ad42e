//! SSH keys and placement groups.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// Labels by key.
pub type Labels = BTreeMap<String, String>;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SshKey {
    pub id: u64,
    /// Its name, unique in the project.
    pub name: String,
    /// MD5 fingerprint, unique in the project.
    pub fingerprint: String,
    /// OpenSSH public key.
    pub public_key: String,
    pub labels: Labels,
    /// RFC 3339 timestamp.
    #[serde(default)]
    pub created: String,
}

/// Body of `POST /ssh_keys`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreateSshKey {
    pub name: String,
    /// OpenSSH public key.
    pub public_key: String,
    #[serde(default)]
    pub labels: Labels,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlacementGroup {
    pub id: u64,
    /// Its name, unique in the project.
    pub name: String,
    /// `spread`.
    #[serde(rename = "type", default)]
    pub kind: String,
    pub labels: Labels,
    /// RFC 3339 timestamp.
    #[serde(default)]
    pub created: String,
    /// IDs of its servers, at most ten.
    pub servers: Vec<u64>,
}

/// Body of `POST /placement_groups`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreatePlacementGroup {
    pub name: String,
    /// `spread`.
    #[serde(rename = "type")]
    pub kind: String,
    #[serde(default)]
    pub labels: Labels,
}

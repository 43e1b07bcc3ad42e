//! Actions, errors and paging, which are common to all resources.

use serde::{Deserialize, Serialize};

/// A change that continues after the response.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Action {
    pub id: u64,
    /// For example `create_server`, `start_server`, `attach_to_network`.
    pub command: String,
    /// `running`, `success` or `error`.
    pub status: String,
    /// In percent.
    pub progress: u8,
    /// RFC 3339 timestamp.
    #[serde(default)]
    pub started: String,
    /// RFC 3339 timestamp; null while running.
    pub finished: Option<String>,
    /// The objects that it changes.
    pub resources: Vec<ActionResource>,
    /// Why it failed; null unless `status` is `error`.
    pub error: Option<ActionError>,
}

/// An object that an action changes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ActionResource {
    pub id: u64,
    /// `server`, `network`, `image` and so on.
    #[serde(rename = "type")]
    pub kind: String,
}

/// Why an action failed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ActionError {
    /// For example `action_failed`.
    pub code: String,
    /// Free text.
    pub message: String,
}

/// Body of every response outside 2xx.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApiErrorBody {
    pub error: ApiError,
}

/// An error of the API. Source: the official description, section "Errors".
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApiError {
    /// For example `uniqueness_error`.
    pub code: String,
    /// Free text.
    pub message: String,
    /// `fields`, `limits` or `announcement`, or null.
    #[serde(default)]
    pub details: Option<serde_json::Value>,
}

/// Metadata of a list response.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Meta {
    /// The position of this page.
    pub pagination: Pagination,
}

/// The position of a page.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pagination {
    /// The number of this page, starting at 1.
    #[serde(default)]
    pub page: u64,
    /// Entries on a full page.
    #[serde(default)]
    pub per_page: u64,
    pub previous_page: Option<u64>,
    pub next_page: Option<u64>,
    pub last_page: Option<u64>,
    /// Entries on all pages.
    pub total_entries: Option<u64>,
}

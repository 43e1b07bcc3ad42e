//! DNS zones and their resource record sets.

use serde::{Deserialize, Serialize};

use super::Labels;

/// A DNS zone.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Zone {
    pub id: u64,
    /// For example `example.com`, unique in the project.
    pub name: String,
    /// `primary` or `secondary`.
    #[serde(default)]
    pub mode: String,
    /// `ok`, `updating` or `error`.
    #[serde(default)]
    pub status: String,
    /// Default TTL of record sets, in seconds.
    #[serde(default)]
    pub ttl: u32,
    /// Number of records.
    #[serde(default)]
    pub record_count: u64,
    pub labels: Labels,
    #[serde(default)]
    pub protection: ZoneProtection,
    /// Where a secondary zone is copied from; empty for a primary one.
    #[serde(default)]
    pub primary_nameservers: Vec<serde_json::Value>,
    /// Its authoritative name servers.
    #[serde(default)]
    pub authoritative_nameservers: AuthoritativeNameservers,
    /// `hetzner`, `other` or `unknown`.
    #[serde(default)]
    pub registrar: String,
    /// RFC 3339 timestamp.
    #[serde(default)]
    pub created: String,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ZoneProtection {
    /// Whether it cannot be deleted.
    pub delete: bool,
}

/// The authoritative name servers of a zone.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuthoritativeNameservers {
    /// The cloud's name servers for it.
    #[serde(default)]
    pub assigned: Vec<String>,
    /// The name servers to which the parent zone delegates.
    #[serde(default)]
    pub delegated: Vec<String>,
    /// RFC 3339 timestamp.
    pub delegation_last_check: Option<String>,
    /// For example `valid` or `unknown`.
    #[serde(default)]
    pub delegation_status: String,
}

/// All records of one name and type.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RrSet {
    /// Name and type, for example `www/AAAA`.
    #[serde(default)]
    pub id: String,
    /// Relative to the zone; `@` is the zone itself.
    pub name: String,
    /// For example `AAAA`.
    #[serde(rename = "type")]
    pub kind: String,
    /// TTL in seconds; the zone's default if absent.
    pub ttl: Option<u32>,
    pub labels: Labels,
    #[serde(default)]
    pub protection: RrSetProtection,
    pub records: Vec<ResourceRecord>,
    /// The zone's ID.
    #[serde(default)]
    pub zone: u64,
}

/// Protection of a record set.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RrSetProtection {
    /// Whether its records and TTL cannot be changed.
    pub change: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResourceRecord {
    /// In zone file syntax.
    pub value: String,
    /// Free text; omitted if empty.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub comment: String,
}

/// Body of `POST /zones`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreateZone {
    pub name: String,
    /// `primary` or `secondary`.
    pub mode: String,
    /// Default TTL in seconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ttl: Option<u32>,
    #[serde(default)]
    pub labels: Labels,
    /// Its first record sets.
    #[serde(default)]
    pub rrsets: Vec<CreateRrSet>,
}

/// Body of `POST /zones/{id}/rrsets`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreateRrSet {
    /// Relative to the zone; `@` is the zone itself.
    pub name: String,
    /// For example `A`.
    #[serde(rename = "type")]
    pub kind: String,
    /// TTL in seconds; the zone's default if absent.
    pub ttl: Option<u32>,
    pub records: Vec<ResourceRecord>,
    #[serde(default)]
    pub labels: Labels,
}

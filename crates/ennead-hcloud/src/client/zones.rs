//! DNS zones and their record sets.

use super::attempts::Attempts;
use super::ensure::{Ensured, Owner};
use super::transport::{Client, Request, Resend};
use crate::error::CloudError;
use crate::types::{CreateRrSet, CreateZone, ResourceRecord, RrSet, Zone};

/// The kind of a record set in errors.
const RECORDS: &str = "record set";

/// How to change the records of a set.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Change {
    /// Adds the records. Creates the set if it does not exist.
    Add,
    /// Removes the records. The set is deleted with its last record.
    Remove,
    /// Replaces all records.
    Set,
}

impl Client {
    /// Returns the zones that match a label selector; an empty selector matches all. A secondary
    /// zone is left out like one outside the project: its records cannot be listed or changed.
    pub async fn zones(&self, selector: &str) -> Result<Vec<Zone>, CloudError> {
        let mut zones: Vec<Zone> = self.find(selector).await?;
        zones.retain(|zone| zone.mode != "secondary");
        Ok(zones)
    }

    pub async fn zone_named(&self, name: &str) -> Result<Option<Zone>, CloudError> {
        self.find_named(name).await
    }

    /// Returns our record sets in a zone, which may be somebody else's.
    pub async fn own_rrsets(&self, zone: &Zone, owner: &Owner) -> Result<Vec<RrSet>, CloudError> {
        let (path, selector) = (format!("/zones/{}/rrsets", zone.id), owner.selector());
        match self.whole_list::<RrSet>(&path, "rrsets", &[("label_selector", &selector)]).await {
            Ok(sets) => Ok(sets.into_iter().filter(|set| owner.owns(&set.labels)).collect()),
            // Somebody has just deleted the zone.
            Err(error) if error.is_not_found() => Ok(Vec::new()),
            Err(error) => Err(error),
        }
    }

    /// Returns the record sets of all types in a zone.
    pub async fn all_rrsets(&self, zone: u64) -> Result<Vec<RrSet>, CloudError> {
        self.whole_list(&format!("/zones/{zone}/rrsets"), "rrsets", &[]).await
    }

    /// Returns a record set.
    pub async fn rrset(
        &self,
        zone: u64,
        name: &str,
        kind: &str,
    ) -> Result<Option<RrSet>, CloudError> {
        match self.send(Request::get(path(zone, name, kind))).await {
            Ok(mut answer) => answer.part("rrset").map(Some),
            Err(error) if error.is_not_found() => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Ensures that a zone exists. An existing one is not changed.
    ///
    /// # Errors
    /// [`CloudError::Foreign`] if the name belongs to somebody else's object, and any error of a
    /// request or action.
    pub async fn ensure_zone(
        &self,
        body: &CreateZone,
        owner: &Owner,
    ) -> Result<Ensured<Zone>, CloudError> {
        self.ensure_made(&body.name, body, owner).await
    }

    /// Deletes a zone, unless it has other people's records. Returns whether it was deleted.
    ///
    /// # Errors
    /// [`CloudError::Foreign`] if it belongs to somebody else, and any error of a request or
    /// action.
    pub async fn ensure_no_zone(&self, name: &str, owner: &Owner) -> Result<bool, CloudError> {
        let mut attempts = Attempts::new(self.policy());
        let mut changed = false;
        loop {
            let Some(found) = self.find_named::<Zone>(name).await? else { return Ok(changed) };
            let zone = owner.take(found)?;
            let path = format!("/zones/{}", zone.id);
            if self.all_rrsets(zone.id).await?.iter().any(is_foreign) {
                return Ok(changed);
            }

            changed = true;
            attempts.count_deletion(self.act(Request::delete(path)).await).await?;
        }
    }

    /// Ensures that a record set exists. An existing one of ours is not changed, even if its
    /// records differ.
    ///
    /// # Errors
    /// [`CloudError::Foreign`] if it belongs to somebody else, and any error of a request or
    /// action.
    pub async fn ensure_rrset(
        &self,
        zone: u64,
        body: &CreateRrSet,
        owner: &Owner,
    ) -> Result<Ensured<RrSet>, CloudError> {
        let mut attempts = Attempts::new(self.policy());
        let mut changed = false;
        loop {
            if let Some(object) = self.own_rrset(zone, &body.name, &body.kind, owner).await? {
                return Ok(Ensured { object, changed });
            }

            changed = true;
            let request = Request::post(format!("/zones/{zone}/rrsets")).body(body)?;
            attempts.count(self.act(request).await).await?;
        }
    }

    /// Sets the TTL of a record set, in seconds. Returns whether this changed anything.
    ///
    /// # Errors
    /// [`CloudError::Foreign`] if it belongs to somebody else, [`CloudError::Differs`] if it does
    /// not exist, and any error of a request or action.
    pub async fn ensure_rrset_ttl(
        &self,
        zone: u64,
        (name, kind): (&str, &str),
        ttl_s: u32,
        owner: &Owner,
    ) -> Result<bool, CloudError> {
        let mut attempts = Attempts::new(self.policy());
        let mut changed = false;
        loop {
            let Some(rrset) = self.own_rrset(zone, name, kind, owner).await? else {
                return Err(CloudError::Differs {
                    kind: RECORDS,
                    name: format!("{name}/{kind}"),
                    what: "records",
                    found: "none".to_owned(),
                    wanted: "some".to_owned(),
                });
            };
            if rrset.ttl == Some(ttl_s) {
                return Ok(changed);
            }

            changed = true;
            let request = Request::post(format!("{}/actions/change_ttl", path(zone, name, kind)))
                .resend(Resend::Harmless)
                .body(&serde_json::json!({ "ttl": ttl_s }))?;
            attempts.count(self.act(request).await).await?;
        }
    }

    /// Changes the records of a set, and waits until the change is complete.
    pub async fn change_records(
        &self,
        zone: u64,
        (name, kind): (&str, &str),
        change: Change,
        records: &[ResourceRecord],
    ) -> Result<(), CloudError> {
        let action = match change {
            Change::Add => "add_records",
            Change::Remove => "remove_records",
            Change::Set => "set_records",
        };

        let request = Request::post(format!("{}/actions/{action}", path(zone, name, kind)))
            .body(&serde_json::json!({ "records": records }))?;
        self.act(request).await
    }

    /// Deletes a record set. Returns whether it existed.
    ///
    /// # Errors
    /// [`CloudError::Foreign`] if it belongs to somebody else, and any error of a request or
    /// action.
    pub async fn ensure_no_rrset(
        &self,
        zone: u64,
        (name, kind): (&str, &str),
        owner: &Owner,
    ) -> Result<bool, CloudError> {
        let mut attempts = Attempts::new(self.policy());
        let mut changed = false;
        while self.own_rrset(zone, name, kind, owner).await?.is_some() {
            changed = true;
            attempts
                .count_deletion(self.act(Request::delete(path(zone, name, kind))).await)
                .await?;
        }
        Ok(changed)
    }

    async fn own_rrset(
        &self,
        zone: u64,
        name: &str,
        kind: &str,
        owner: &Owner,
    ) -> Result<Option<RrSet>, CloudError> {
        match self.rrset(zone, name, kind).await? {
            Some(found) if !owner.owns(&found.labels) => {
                Err(CloudError::Foreign { kind: RECORDS, name: found.id, owner: owner.selector() })
            }
            found => Ok(found),
        }
    }
}

/// Returns whether a record set belongs to somebody else, which is any set except the cloud's SOA
/// and NS records and ACME challenges. The platform's own sets have already been deleted at this
/// point.
fn is_foreign(set: &RrSet) -> bool {
    let is_builtin = set.name == "@" && matches!(set.kind.as_str(), "SOA" | "NS");
    !is_builtin && !set.name.starts_with("_acme-challenge")
}

fn path(zone: u64, name: &str, kind: &str) -> String {
    format!("/zones/{zone}/rrsets/{name}/{kind}")
}

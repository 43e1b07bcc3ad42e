//! Limits a [`Blueprint`] from a backup node to what the database's owner could have asked for.
//!
//! The superuser acts on a blueprint, and root on that node can forge one. Whatever goes beyond an
//! owner's rights therefore counts only if the database in use has it too.

use std::collections::BTreeSet;

use ennead_model::DatabaseName;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::imports::LIBRARIES;
use super::privileges::Privileges;
use super::restores::describe;
use super::{Blueprint, Instance};
use crate::{Error, Identifier, Text};

const TRUST: &str = "if you did not change that, distrust the node with the backups; only if you \
    trust it and all functions in the database, add --superuser";

/// Whether any session may set `$1`. `$2` has the prefixes of libraries, which may not be loaded.
/// PostgreSQL reads a hyphen in a stored name as an underscore.
const IS_ORDINARY: &str = "SELECT coalesce(
        (SELECT context = 'user' FROM pg_settings WHERE lower(name) = wanted),
        wanted = 'role' OR strpos(wanted, '.') > 0 AND NOT $2::jsonb ? split_part(wanted, '.', 1))
    FROM lower(translate($1, '-', '_')) wanted";

/// A blueprint that nobody has checked.
#[derive(Debug, Serialize, Deserialize)]
pub struct Unvetted {
    /// The database that it claims to describe.
    pub original: DatabaseName,
    /// The extensions that the spec allows there.
    pub allowed: BTreeSet<String>,
    pub blueprint: Blueprint,
}

impl Unvetted {
    /// Returns the blueprint to act on, and a line for each setting that is left out.
    pub(super) async fn vet(
        &self,
        instance: &Instance<'_>,
    ) -> Result<(Blueprint, Vec<Text>), Error> {
        let (original, mut blueprint) = (&self.original, self.blueprint.clone());
        let exists = instance.has(original).await?;
        let live = if exists { Some(describe(instance, original).await?) } else { None };
        let live = live.as_ref();

        let owner = &blueprint.owner;
        if owner.as_str() != original.as_str() && live.is_none_or(|it| it.owner != *owner) {
            return Err(Error::new(format!(
                "in the backup, {original} belongs to {owner}, which does not own it now: {TRUST}"
            )));
        }

        for extension in &blueprint.extensions {
            let name = &extension.name;
            let is_live = live.is_some_and(|it| it.extensions.contains(extension));
            if !is_live && !self.allowed.contains(name.as_str()) {
                return Err(Error::new(format!(
                    "the backup has the extension {name}, but neither the spec nor {original} has \
                     it: {TRUST}"
                )));
            }
        }

        // A grant can lead to the superuser, such as one on dblink_connect_u, or for a trigger.
        for privileges in &mut blueprint.privileges {
            privileges.only_revokes = live.is_none_or(|it| !it.privileges.contains(privileges));
        }

        let mut gaps = vet_settings(instance, &mut blueprint, live).await?;
        let is_new = |it: &mut _| live.is_none_or(|live| !live.defaults.contains(it));
        for defaults in blueprint.defaults.extract_if(.., is_new) {
            let schema = defaults.schema.as_ref().map_or("all schemas", Identifier::as_str);
            gaps.push(Text::lossy(format!(
                "not restored: the superuser's default privileges in {schema}, which {original} \
                 does not have now; set them in `ennead psql`"
            )));
        }
        Ok((blueprint, gaps))
    }
}

impl Blueprint {
    /// Returns a line for each object of an extension that vetting has cost a grant. `now`
    /// describes the restored database.
    pub fn lost_grants(&self, now: &Self) -> Vec<Text> {
        let lost = self.privileges.iter().filter(|it| it.has_lost_grant(&now.privileges));
        let line = |it: &Privileges| {
            let name = &it.name;
            format!("not restored: a superuser's grant on {name}; repeat it in `ennead psql`")
        };
        lost.map(line).map(Text::lossy).collect()
    }
}

/// Removes the settings that only a superuser can make, and returns a line for each.
async fn vet_settings(
    instance: &Instance<'_>,
    blueprint: &mut Blueprint,
    live: Option<&Blueprint>,
) -> Result<Vec<Text>, Error> {
    let postgres = &instance.postgres;
    let superusers = "SELECT rolname FROM pg_roles WHERE rolsuper";
    let superusers: Vec<Identifier> = postgres.column(superusers, &[]).await?;
    let live = live.map_or(&[][..], |it| &it.settings);
    let libraries = json!(LIBRARIES[..]).to_string();

    let mut gaps = Vec::new();
    for (role, settings) in &mut blueprint.settings {
        let is_for_superuser = role.as_ref().is_some_and(|it| superusers.contains(it));
        for setting in std::mem::take(settings) {
            let name = setting.split('=').next().unwrap_or_default();
            let is_live = live.iter().any(|(of, all)| of == role && all.contains(&setting));
            let is_ordinary: bool = postgres.value(IS_ORDINARY, &[name, &libraries]).await?;
            if is_live || (is_ordinary && !is_for_superuser) {
                settings.push(setting);
            } else {
                let role = role.as_ref().map_or("all roles", Identifier::as_str);
                gaps.push(Text::lossy(format!(
                    "not restored: the setting {name} for {role}, which needs the superuser; \
                     set it in `ennead psql`"
                )));
            }
        }
    }
    blueprint.settings.retain(|(_, settings)| !settings.is_empty());
    Ok(gaps)
}

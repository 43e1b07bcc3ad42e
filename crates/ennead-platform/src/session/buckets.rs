//! Buckets in the lab. Its S3 server serves them all, whichever provider the spec names.

use std::net::Ipv4Addr;

use ennead_hcloud::lab::{self, Key, LabClient, Settings};
use ennead_host::{clock, files};
use ennead_model::{Bucket, Ref, RefKind, RefResolver as _};
use ennead_spec::Spec;
use ennead_terminal::error::CommandError;
use ennead_terminal::exit_code::Exit;
use ennead_vault::Vault;
use secrecy::ExposeSecret as _;

use super::vault_error;
use crate::Global;
use crate::progress::tell_while;

/// Points the spec's buckets to the lab. Returns the address of its S3 server; `None` if the spec
/// has no buckets, or the lab only simulates servers.
pub(super) fn move_to_lab(global: &Global, spec: &mut Spec) -> Option<Ipv4Addr> {
    if spec.fleet.buckets.is_empty() {
        return None;
    }
    let address = s3_address(global)?;
    spec.fleet.buckets.values_mut().for_each(|bucket| bucket.move_to_lab(address));
    Some(address)
}

fn s3_address(global: &Global) -> Option<Ipv4Addr> {
    let directory = lab::directory(&global.lab, global.lab_state.as_deref()).ok()?;
    files::read_text(&directory.join(lab::S3_ADDRESS_FILE)).ok()??.parse().ok()
}

/// Makes the lab serve the buckets that are in use, with their keys from the vault. Its certificate
/// is from the platform's CA, which nodes and pods already trust.
pub(super) async fn serve_in_lab(
    lab: &LabClient,
    address: Ipv4Addr,
    spec: &Spec,
    vault: &Vault,
) -> Result<(), CommandError> {
    let key = |bucket: &Bucket| {
        // A bucket that nothing uses has no secret.
        let secret = vault.resolve(&Ref::new(RefKind::Secret, bucket.secret_name())).ok()?;
        let has_backups = spec.options.backup.bucket.as_ref() == Some(&bucket.name);
        let project = if has_backups { "backups" } else { "applications" }.to_owned();
        Some(Key { bucket: bucket.bucket.clone(), key: bucket.key.clone(), secret, project })
    };
    let keys: Vec<Key> = spec.fleet.buckets.values().filter_map(key).collect();
    if keys.is_empty() {
        return Ok(());
    }

    let (certificate, private_key) =
        vault.issue_for_server(address, clock::now()).map_err(|error| vault_error(&error))?;
    let private_key = private_key.expose_secret().to_owned();
    let settings = Settings { certificate, private_key, keys };

    let served =
        tell_while("installing and starting the lab's S3 server", lab.serve_s3(&settings)).await;
    served.map_err(|error| {
        CommandError::from_error(Exit::Blocked, &error).hint("see docs/guide/storage.md#in-the-lab")
    })
}

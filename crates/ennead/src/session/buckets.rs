//! Buckets in the lab. Its S3 server serves them all, whichever provider the spec names.

use std::net::Ipv4Addr;

use ennead_host::clock;
use ennead_lab::ask::LabClient;
use ennead_lab::daemon::Lab;
use ennead_lab::s3::{Key, Settings};
use ennead_model::{Bucket, Ref, RefKind, RefResolver as _};
use ennead_spec::Spec;
use ennead_spec::vault::Vault;
use secrecy::ExposeSecret as _;

use super::vault_error;
use crate::cli::Global;
use crate::error::{CommandError, OrExit as _};
use crate::exit_code::Exit;
use crate::progress::tell_while;

/// Points the spec's buckets to the lab. Returns the address of its S3 server; `None` if the spec has no buckets, or
/// the lab only simulates servers.
pub(super) fn move_to_lab(
    global: &Global,
    spec: &mut Spec,
) -> Result<Option<Ipv4Addr>, CommandError> {
    if spec.fleet.buckets.is_empty() {
        return Ok(None);
    }
    let lab = Lab::new(&global.lab, global.lab_state.as_deref()).or_exit(Exit::Internal)?;
    let Some(address) = lab.s3_address() else { return Ok(None) };
    spec.fleet.buckets.values_mut().for_each(|bucket| bucket.move_to_lab(address));
    Ok(Some(address))
}

/// Makes the lab serve the buckets that are in use, with their keys from the vault. Its certificate is from the
/// platform's authority, which nodes and pods already have.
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
        CommandError::from_error(Exit::Blocked, &error).hint("see docs/guide/files.md#in-the-lab")
    })
}

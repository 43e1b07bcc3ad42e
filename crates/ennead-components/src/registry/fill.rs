//! Copies images that this registry lacks from the others, for example if it was replaced, or down
//! during a deploy.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;
use std::time::Duration;

use ennead_host::{Command, Host};
use ennead_model::sha256_hex;
use serde::Deserialize;
use serde::de::DeserializeOwned;

use super::action::Registries;
use super::prune::{IN_USE_REPOSITORY, Kept, TAG_FORMAT};
use super::{NAME, PORT, SERVER};
use crate::component::ComponentError;
use crate::leaf::CA_PATH;

/// Where the unit links the certificates, under the names that skopeo expects.
pub(super) const LOGIN: &str = "/run/ennead-registry";
const COPY_MAX: Duration = Duration::from_mins(10);

#[derive(Deserialize)]
struct Catalog {
    repositories: Vec<String>,
}

#[derive(Deserialize)]
struct Tags {
    tags: Option<Vec<String>>,
    #[serde(default)]
    errors: Vec<Refusal>,
}

#[derive(Deserialize)]
struct Refusal {
    code: String,
}

/// Copies every image that this registry lacks. Returns whether there were any.
pub(super) async fn fill(host: &dyn Host, registries: &Registries) -> Result<bool, ComponentError> {
    let mut present = images(host, registries.own).await?;
    let (mut changed, mut failed) = (false, None);
    let kept = Kept::last(host).await?;

    for other in &registries.others {
        // Skips a registry that does not answer.
        let Ok(offered) = images(host, *other).await else { continue };
        for image in offered {
            if present.insert(image.clone()) && is_wanted(host, kept.as_ref(), *other, &image).await
            {
                let name = |address| format!("docker://{address}:{PORT}/{image}");
                let copy = Command::new("skopeo")
                    // Workers pull by digest.
                    .args(["copy", "--all", "--preserve-digests"])
                    .args(["--src-cert-dir", LOGIN, "--dest-cert-dir", LOGIN])
                    .args([name(*other), name(registries.own)])
                    .deadline(COPY_MAX);

                match host.run_ok(&copy).await {
                    Ok(_) => changed = true,
                    // Another registry may have it. One damaged image must not keep the others from
                    // being copied.
                    Err(error) => {
                        present.remove(&image);
                        failed = Some(error);
                    }
                }
            }
        }
    }
    failed.map_or(Ok(changed), |error| Err(error.into()))
}

/// Returns whether this registry would keep another one's image. Registries delete at different
/// times, and would otherwise keep handing old images back to each other.
async fn is_wanted(host: &dyn Host, kept: Option<&Kept>, other: Ipv4Addr, image: &str) -> bool {
    let Some(kept) = kept else { return true };
    let since = kept.since.strftime(TAG_FORMAT).to_string();
    if image.rsplit(':').next().is_some_and(|tag| tag >= since.as_str()) {
        return true;
    }

    let inspect = Command::new("skopeo").args(["inspect", "--raw", "--cert-dir", LOGIN]);
    let manifest = host.run_ok(&inspect.arg(format!("docker://{other}:{PORT}/{image}"))).await;
    // After a failure, the other registry has probably just deleted it.
    manifest.is_ok_and(|it| kept.digests.contains(&sha256_hex(it.stdout)))
}

/// Returns the names of a registry's images, with their tags.
async fn images(host: &dyn Host, address: Ipv4Addr) -> Result<BTreeSet<String>, ComponentError> {
    let mut images = BTreeSet::new();
    let catalog: Catalog = fetch(host, address, "_catalog?n=1000").await?;
    // Only a deploy may say which images are in use, not another registry.
    for app in catalog.repositories.into_iter().filter(|it| it != IN_USE_REPOSITORY) {
        // The list is missing if all images of the application were deleted.
        let list: Tags = fetch(host, address, &format!("{app}/tags/list")).await?;
        if let Some(Refusal { code }) = list.errors.iter().find(|it| it.code != "NAME_UNKNOWN") {
            let what = format!("the registry {address} cannot list the images of {app}: {code}");
            return Err(ComponentError::Answer { component: NAME, what });
        }
        images.extend(list.tags.into_iter().flatten().map(|tag| format!("{app}:{tag}")));
    }
    Ok(images)
}

async fn fetch<T: DeserializeOwned>(
    host: &dyn Host,
    address: Ipv4Addr,
    path: &str,
) -> Result<T, ComponentError> {
    let url = format!("https://{address}:{PORT}/v2/{path}");
    let (cert, key) = (SERVER.cert_path(), SERVER.key_path());
    let fetch = Command::new("curl")
        .args(["--silent", "--show-error", "--max-time", "10", "--cacert", CA_PATH])
        .args(["--cert", cert.as_str(), "--key", key.as_str(), &url]);

    let answer = host.run_ok(&fetch).await?.stdout_text();
    serde_json::from_str(&answer).map_err(|_| ComponentError::Answer {
        component: NAME,
        what: format!("{url} answered {}", answer.trim()),
    })
}

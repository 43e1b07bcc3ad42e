//! The gateway's requests to the registries. It passes images on without reading them, and only
//! into the repository of their application.

use ennead_components::kubernetes::deploy_keys::Gateway;
use ennead_components::registry::{PORT, TAG_FORMAT};
use ennead_host::{Command, Host as _, LocalHost, clock};
use ennead_model::AppName;
use ennead_terminal::error::CommandError;
use futures::future::join_all;

use crate::oci::digest;
use crate::registries::{curl, exist};

/// Sends its input to a registry: as the blob with a digest, or else as the manifest with a tag.
const PUT: &str = r#"set -eu; registry=$0 app=$1 digest=$2 tag=$3; shift 3
if [ "$digest" ]; then
    upload=$("$@" --fail -X POST -w '%header{location}' "$registry/v2/$app/blobs/uploads/" < /dev/null)
    # Anything else could lead the key holder's data to another path, or to another server.
    [[ $upload =~ ^/v2/$app/blobs/uploads/[0-9a-f-]+\?_state=[A-Za-z0-9_%=-]+$ ]] || { echo "the registry $registry gave no address for the upload" >&2; exit 1; }
    exec "$@" --fail-with-body -T - "$registry$upload&digest=$digest" >&2
fi
head -c 4M | "$@" --fail-with-body -X PUT -H 'Content-Type: application/vnd.oci.image.manifest.v1+json' --data-binary @- "$registry/v2/$app/manifests/$tag" >&2"#;

/// Returns for each registry the blobs that it lacks; `None` if it does not answer.
pub(super) async fn missing_blobs<'a>(
    gateway: &Gateway,
    app: &AppName,
    digests: &'a [String],
) -> Result<Vec<Option<Vec<&'a str>>>, CommandError> {
    let digests: Vec<&str> = digests.iter().map(|it| digest(it)).collect::<Result<_, _>>()?;

    let host = LocalHost::new("this node");
    let ask = async |registry| {
        // A registry deletes nothing for a while after a write, so the blobs that it has now stay
        // until the push ends.
        let uploads = format!("https://{registry}:{PORT}/v2/{app}/blobs/uploads/");
        host.run_ok(&curl().args(["--fail", "--max-time", "10", "-X", "POST", &uploads]))
            .await
            .ok()?;

        let urls =
            digests.iter().map(|blob| format!("https://{registry}:{PORT}/v2/{app}/blobs/{blob}"));
        let exist = exist(&host, urls.collect(), "*/*").await?;
        let missing = digests.iter().zip(exist).filter(|(_, exists)| !exists);
        Some(missing.map(|(digest, _)| *digest).collect())
    };
    Ok(join_all(gateway.registries.iter().map(ask)).await)
}

/// Returns the command that sends its input to a registry.
pub(super) fn put(
    gateway: &Gateway,
    app: &AppName,
    registry: usize,
    blob: Option<&str>,
) -> Result<Vec<String>, CommandError> {
    let address = gateway.registries.get(registry);
    let address = address.ok_or_else(|| CommandError::usage("there is no such registry"))?;

    let url = format!("https://{address}:{PORT}");
    let blob = blob.map(digest).transpose()?.unwrap_or_default();
    let tag = clock::now().strftime(TAG_FORMAT).to_string();
    let put = Command::new("bash").args(["-c", PUT, &url, app.as_str(), blob, &tag]);
    Ok(put.args(curl().into_argv()).into_argv())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn an_upload_goes_only_below_its_own_path() {
        // In place of curl: answers the first request with an address, and accepts the second.
        let curl = r#"if [ "$2" = -X ]; then printf %s "$0"; fi"#;
        let valid = "/v2/shop/blobs/uploads/0a-1b?_state=x%3D";
        let others = [
            "@10.0.0.1:6443/api/v1/pods?",
            "/v2/other/blobs/uploads/0a?_state=x",
            "/v2/shop/blobs/uploads/../../manifests/1?_state=x",
        ];

        for location in [valid].into_iter().chain(others) {
            let put =
                ["-c", PUT, "https://r", "shop", "sha256:1", "tag", "sh", "-c", curl, location];
            let sent = LocalHost::new("test").run(&Command::new("bash").args(put)).await.unwrap();
            assert_eq!(sent.success(), location == valid, "{location}");
        }
    }
}

//! Tries the buckets of applications before a deploy changes anything.

use std::collections::BTreeSet;
use std::time::Duration;

use ennead_components::leaf::CA_PATH;
use ennead_host::{Command, Host, clock, one_line};
use ennead_model::{App, Bucket, sha256_hex};
use ennead_platform::progress::say_with_time;
use ennead_platform::session::Session;
use ennead_terminal::error::{CommandError, OrExit as _};
use ennead_terminal::exit_code::Exit;

use super::cluster::Cluster;

/// Timeout of one request, in seconds.
const REQUEST_MAX_S: u64 = 25;

/// Writes, reads and deletes one object in each bucket of these applications. The requests come
/// from a node, because a provider may treat its address differently from the operator's.
pub(crate) async fn try_all(
    session: &Session,
    cluster: &Cluster,
    apps: &[&App],
) -> Result<(), CommandError> {
    let names: BTreeSet<_> = apps.iter().filter_map(|app| app.bucket.as_ref()).collect();
    for bucket in names.into_iter().filter_map(|name| session.spec().fleet.buckets.get(name)) {
        let secret = session.secret(&bucket.secret_name())?;
        say_with_time(&format!("bucket {}: writing, reading and deleting an object", bucket.name));
        try_one(cluster.host.as_ref(), bucket, &secret).await?;
    }
    Ok(())
}

async fn try_one(host: &dyn Host, bucket: &Bucket, secret: &str) -> Result<(), CommandError> {
    let Bucket { name, endpoint, .. } = bucket;

    // The name also serves as the object's content.
    let object = format!("ennead-check-{:.16}", sha256_hex(clock::now().to_string()));
    let url = format!("{endpoint}/{}/{object}", bucket.bucket);
    let mut curl = signed(&url, &bucket.region, &bucket.key, secret).user("nobody");
    if bucket.is_in_lab {
        curl = curl.args(["--cacert", CA_PATH]);
    }

    let write = ["--request", "PUT", "--header", "Content-Type: text/plain", "--data", &object];
    for (verb, arguments, expected) in [
        ("write", &write[..], None),
        ("read", &[], Some(&object)),
        ("delete", &["--request", "DELETE"], None),
    ] {
        let failed = |why: &str| {
            let message = format!("bucket {name}: cannot {verb} an object at {endpoint}: {why}");
            CommandError::blocked(message)
        };

        let output = host.run(&curl.clone().args(arguments.iter().copied())).await;
        let output = output.or_exit(Exit::ApplyFailed)?;
        if !output.success() {
            let hint = format!("check `endpoint` in [buckets.{name}]");
            return Err(failed(&one_line(&output.stderr_tail())).hint(hint));
        }

        let text = output.stdout_text();
        let (body, status) = text.rsplit_once('\n').unwrap_or_default();
        if !status.starts_with('2') {
            let code = error_code(body);
            return Err(failed(format!("{status} {code}").trim()).hint(hint(bucket, code)));
        }

        if expected.is_some_and(|written| written != body) {
            let hint = format!("check that `endpoint` in [buckets.{name}] is that of the S3 API");
            return Err(failed("it differs from what was written").hint(hint));
        }
    }
    Ok(())
}

/// Returns a command that requests a URL with a key, and prints the body, then the status.
pub(super) fn signed(url: &str, region: &str, key: &str, secret: &str) -> Command {
    Command::new("curl")
        .args(["--disable", "--silent", "--show-error", "--config", "-"])
        .args(["--max-time", &REQUEST_MAX_S.to_string(), "--max-filesize", "65536"])
        .args(["--aws-sigv4", &format!("aws:amz:{region}:s3"), "--write-out", "\n%{http_code}"])
        .arg(url)
        .stdin(format!("user = \"{key}:{secret}\"\n"))
        .deadline(Duration::from_secs(2 * REQUEST_MAX_S))
}

/// Returns the code in an error of S3, such as `NoSuchBucket`; empty if there is none.
pub(super) fn error_code(body: &str) -> &str {
    let rest = body.split_once("<Code>").unwrap_or_default().1;
    rest.split(|c: char| !c.is_ascii_alphanumeric()).next().unwrap_or_default()
}

fn hint(bucket: &Bucket, code: &str) -> String {
    let (name, secret) = (&bucket.name, bucket.secret_name());
    match code {
        "SignatureDoesNotMatch" => {
            format!("set the key's secret part: ennead secret set {secret}")
        }
        "InvalidAccessKeyId" => format!("check `key` in [buckets.{name}]"),
        "NoSuchBucket" => format!("create the bucket {} at your provider", bucket.bucket),
        _ => format!(
            "check [buckets.{name}], the secret {secret}, and that the key may write, read and delete objects"
        ),
    }
}

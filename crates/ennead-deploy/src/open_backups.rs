//! Refuses applications whose keys open the bucket with the backups.
//!
//! Names prove nothing: at Hetzner, a key opens every bucket of its project, at every endpoint.

use std::collections::BTreeMap;

use ennead_host::{Host, one_line};
use ennead_model::{App, Bucket, sha256_hex};
use ennead_platform::progress::say_with_time;
use ennead_platform::session::Session;
use ennead_terminal::error::{CommandError, chain};

use super::bucket::{error_code, signed};

/// The S3 errors that prove that a key has no access. Others, such as a wrong signature or a wrong
/// clock, prove nothing.
const REFUSALS: [&str; 3] = ["AccessDenied", "InvalidAccessKeyId", "Unauthorized"];
const WAY_OUT: &str = "to go on without this test, add --allow-open-backups";

/// Lists the backups' bucket from `host`, as `user` if given, with the key of each of these
/// applications. Fails unless the provider refuses them all.
pub async fn refuse(
    session: &Session,
    host: &dyn Host,
    user: Option<&str>,
    apps: &[&App],
) -> Result<(), CommandError> {
    let fleet = &session.spec().fleet;
    let backups = session.spec().options.backup.bucket_in(fleet);
    // A lab that only simulates servers has no buckets, and must not reach the provider.
    let Some(backups) = backups.filter(|it| it.is_in_lab || !session.is_lab()) else {
        return Ok(());
    };

    let with_key = |app: &&App| fleet.bucket_of(app).map(|it| (&it.name, (app.name.clone(), it)));
    let keys: BTreeMap<_, _> = apps.iter().filter_map(with_key).collect();

    for (app, bucket) in keys.into_values() {
        let name = &backups.name;
        say_with_time(&format!("bucket {name}: testing that the key of {app} is refused"));
        let secret = session.secret(&bucket.secret_name())?;
        try_key((host, user), backups, app.as_str(), bucket, &secret).await?;
    }
    Ok(())
}

async fn try_key(
    (host, user): (&dyn Host, Option<&str>),
    backups: &Bucket,
    app: &str,
    of_app: &Bucket,
    secret: &str,
) -> Result<(), CommandError> {
    let Bucket { name, endpoint, bucket, region, .. } = backups;
    let unknown = |why: &str, hint: &str| {
        let message = format!(
            "bucket {name}: cannot tell whether the key of {app} opens the backups at {endpoint}: {why}"
        );
        CommandError::blocked(message).hint(hint).hint(WAY_OUT)
    };

    let url = format!("{endpoint}/{bucket}?list-type=2&max-keys=1");
    // S3 requires this header, and older versions of curl do not send it.
    let digest = format!("x-amz-content-sha256: {}", sha256_hex(""));
    let mut curl = signed(&url, region, &of_app.key, secret).args(["--header", &digest]);
    if let Some(user) = user {
        curl = curl.user(user);
    }
    if backups.is_in_lab {
        // The lab is on the operator's machine, which has no file with the platform's CA.
        curl = curl.args(["--insecure", "--noproxy", "*"]);
    }

    let output = host.run(&curl).await;
    let output = output.map_err(|error| unknown(&chain(&error), "check that curl is installed"))?;
    let check = format!("check [buckets.{name}], then run the same command again");
    if !output.success() {
        return Err(unknown(&one_line(&output.stderr_tail()), &check));
    }

    let text = output.stdout_text();
    let (body, status) = text.rsplit_once('\n').unwrap_or_default();
    match (status, error_code(body)) {
        ("401" | "403", code) if REFUSALS.contains(&code) => Ok(()),
        ("200", _) => Err(opens(backups, app, of_app)),
        (_, code @ "SignatureDoesNotMatch") => {
            let set =
                format!("set the key's secret part: ennead secret set {}", of_app.secret_name());
            Err(unknown(code, &set))
        }
        (_, code) => Err(unknown(format!("{status} {code}").trim(), &check)),
    }
}

fn opens(backups: &Bucket, app: &str, of_app: &Bucket) -> CommandError {
    let message = format!(
        "bucket {}: the key of [buckets.{}] opens it, so an intruder in {app} could delete the backups",
        backups.name, of_app.name
    );
    let hint = "move the backups' bucket to another project, with a key from there; \
                see docs/guide/files.md#keep-backups-in-another-project";
    CommandError::blocked(message).hint(hint).hint(WAY_OUT)
}

#[cfg(test)]
mod tests {
    use ennead_host::FakeHost;

    use super::*;

    #[tokio::test]
    async fn only_a_refusal_of_the_key_counts_as_separate() {
        let bucket = |name: &str| Bucket {
            name: name.parse().unwrap(),
            endpoint: format!("https://{name}.example.com"),
            bucket: name.to_owned(),
            region: "fsn1".to_owned(),
            key: format!("key-of-{name}"),
            is_in_lab: false,
        };
        let (backups, files) = (bucket("backup"), bucket("files"));

        for (answer, refused) in [
            ("<Code>AccessDenied</Code>\n403", None),
            ("<Code>InvalidAccessKeyId</Code>\n403", None),
            ("<ListBucketResult/>\n200", Some("could delete the backups")),
            ("<Code>SignatureDoesNotMatch</Code>\n403", Some("cannot tell")),
            ("<Code>RequestTimeTooSkewed</Code>\n403", Some("cannot tell")),
            ("a proxy says no\n403", Some("cannot tell")),
            ("<Code>NoSuchBucket</Code>\n404", Some("cannot tell")),
            ("<Code>SlowDown</Code>\n503", Some("cannot tell")),
        ] {
            let host = FakeHost::new("node").answer("curl", 0, answer);
            let tried = try_key((&host, None), &backups, "shop", &files, "very-secret").await;

            match refused {
                Some(words) => assert!(tried.unwrap_err().message.contains(words), "{answer}"),
                None => assert!(tried.is_ok(), "{answer}"),
            }
            assert!(!host.lines().concat().contains("very-secret"));
        }
    }
}

//! Tests the bucket with the backups: its own key opens it, no application's does, and it has a
//! lock.
//!
//! Names prove nothing: at Hetzner, a key opens every bucket of its project, at every endpoint.

use std::collections::BTreeMap;

use ennead_model::{App, Bucket, Finding, Fleet};
use ennead_platform::progress::say_with_time;
use ennead_platform::session::Session;

use super::request::{Cause, Failure, Key, Sender};

/// The S3 errors that prove that a key has no access. Others, such as a wrong signature or a wrong
/// clock, prove nothing.
const REFUSALS: [&str; 3] = ["AccessDenied", "InvalidAccessKeyId", "Unauthorized"];
const WAY_OUT: &str = "to go on without this test, add --allow-open-backups";
const LIST: &str = "?list-type=2&max-keys=1";
const GUIDE: &str = "see docs/guide/restore.md#lock-the-bucket";

/// Returns the bucket with the backups, unless the lab only simulates servers: it has no buckets
/// then, and must not reach the provider.
pub fn of(session: &Session) -> Option<&Bucket> {
    let backups = session.spec().options.backup.bucket_in(&session.spec().fleet);
    backups.filter(|it| it.is_in_lab || !session.is_lab())
}

/// Returns each bucket of these applications, with the name of one that uses it.
pub fn users<'a>(fleet: &'a Fleet, apps: &[&'a App]) -> Vec<(&'a str, &'a Bucket)> {
    let with_key =
        |app: &&'a App| fleet.bucket_of(app).map(|it| (&it.name, (app.name.as_str(), it)));
    apps.iter().filter_map(with_key).collect::<BTreeMap<_, _>>().into_values().collect()
}

/// Fails unless the backups' own key can list their bucket. Writes nothing, because a lock would
/// keep it.
pub async fn require_answer(sender: Sender<'_>, key: Key<'_>) -> Result<(), Failure> {
    let Bucket { name, endpoint, .. } = key.of;
    let what = format!("bucket {name}: cannot list its objects at {endpoint}");
    let answer = sender.send(&what, (key.of, key), LIST, &[]).await?;
    if answer.is_success() && answer.body.contains("<ListBucketResult") {
        return Ok(());
    }
    Err(answer.refusal(&what, key.of, key))
}

/// Lists the backups' bucket with the key of an application. Fails unless the provider refuses it.
pub async fn refuse_key(
    sender: Sender<'_>,
    backups: &Bucket,
    app: &str,
    key: Key<'_>,
) -> Result<(), Failure> {
    let Bucket { name, endpoint, .. } = backups;
    say_with_time(&format!("bucket {name}: testing that the key of {app} is refused"));
    let what = format!(
        "bucket {name}: cannot tell whether the key of {app} opens the backups at {endpoint}"
    );

    let failure = match sender.send(&what, (backups, key), LIST, &[]).await {
        Ok(it) if matches!(it.status, 401 | 403) && REFUSALS.contains(&it.element("Code")) => {
            return Ok(());
        }
        Ok(it) if it.is_success() => {
            let why = format!(
                "the key of [buckets.{}] opens it, so an intruder in {app} could delete the backups",
                key.of.name
            );
            let hint = "move the backups' bucket to another project, with a key from there; \
                        see docs/guide/restore.md#keep-backups-in-a-bucket";
            Failure::new(Cause::OpenBackups, &format!("bucket {name}"), &why, hint)
        }
        Ok(other) => other.refusal(&what, backups, key),
        Err(failure) => failure,
    };
    Err(Failure { error: failure.error.hint(WAY_OUT), ..failure })
}

/// Reads the bucket's object lock, and judges it for backups that are kept for `retention_days`.
pub async fn judge_lock(
    sender: Sender<'_>,
    key: Key<'_>,
    retention_days: u32,
) -> Result<Finding, Failure> {
    let what = format!("bucket {}: cannot read its object lock", key.of.name);
    // Older versions of curl sign a parameter without `=` wrongly.
    let answer = sender.send(&what, (key.of, key), "?object-lock=", &[]).await?;
    if !answer.is_success() && answer.element("Code") != "ObjectLockConfigurationNotFoundError" {
        return Err(answer.refusal(&what, key.of, key));
    }

    let number = |name| answer.element(name).parse::<u32>().unwrap_or(0);
    let days = number("Days").saturating_add(number("Years").saturating_mul(365));
    // A full backup is a week old when the next one is made, and is then kept for the retention.
    let needed = retention_days.saturating_add(7);

    let place = format!("buckets.{}", key.of.name);
    let problem = match answer.element("Mode") {
        "COMPLIANCE" if days >= needed => {
            let message =
                format!("its object lock keeps each file for {days} days, in compliance mode");
            return Ok(Finding::note("bucket-lock", place, message));
        }
        "COMPLIANCE" => format!("its object lock lasts {days} days, but backups need {needed}"),
        "GOVERNANCE" => {
            "its object lock is in governance mode, which the key can bypass".to_owned()
        }
        _ if answer.is_success() => "its object lock has no default retention".to_owned(),
        _ => "it has no object lock, so whoever has the key can delete the backups".to_owned(),
    };
    Ok(Finding::warning("bucket-lock", place, problem).hint(GUIDE))
}

#[cfg(test)]
mod tests {
    use ennead_host::FakeHost;

    use super::*;

    #[tokio::test(start_paused = true)]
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

        for (answer, cause) in [
            ("<Code>AccessDenied</Code>\n403", None),
            ("<Code>InvalidAccessKeyId</Code>\n403", None),
            ("<ListBucketResult/>\n200", Some(Cause::OpenBackups)),
            ("<Code>SignatureDoesNotMatch</Code>\n403", Some(Cause::Settings)),
            ("<Code>RequestTimeTooSkewed</Code>\n403", Some(Cause::Settings)),
            ("a proxy says no\n403", Some(Cause::Settings)),
            ("<Code>NoSuchBucket</Code>\n404", Some(Cause::Settings)),
            ("<Code>SlowDown</Code>\n503", Some(Cause::Unavailable)),
        ] {
            let host = FakeHost::new("node").answer("curl", 0, answer);
            let sender = Sender { host: &host, is_node: false, is_hurried: false };
            let key = Key { of: &files, secret: "very-secret" };
            let tried = refuse_key(sender, &backups, "shop", key).await;

            assert_eq!(tried.err().map(|it| it.cause), cause, "{answer}");
            assert_eq!(host.lines().len() > 1, cause == Some(Cause::Unavailable), "{answer}");
            assert!(!host.lines().concat().contains("very-secret"));
        }
    }
}

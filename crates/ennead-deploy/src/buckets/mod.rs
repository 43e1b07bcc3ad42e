//! Tests buckets before a deploy changes anything.
//!
//! A provider's outage must not block an urgent fix. So Kubernetes remembers which keys have
//! passed, and for those, a test without an answer only warns.

pub mod backups;
mod request;

use std::collections::BTreeMap;

use ennead_host::clock;
use ennead_model::{App, sha256_hex};
use ennead_platform::progress::say_with_time;
use ennead_platform::session::Session;
use ennead_terminal::error::CommandError;
use ennead_terminal::ui::{self, Tone};
use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use serde_json::json;

pub use self::request::{Cause, Failure, Key, Sender};
use super::app_objects::manifest::labelled;
use super::cluster::Cluster;
use super::objects::prelude::*;
use super::objects::{Kind, Objects};

/// The label of the Secrets that record passed tests, and the key of their digest.
const PASSED: &str = "passed-bucket-test";

/// Fails unless the keys of these applications open their own buckets and, unless
/// `allow_open_backups`, not that of the backups. The requests come from a node, because a provider
/// may treat its address differently from the operator's.
pub(crate) async fn test_all(
    session: &Session,
    cluster: &Cluster,
    apps: &[&App],
    allow_open_backups: bool,
) -> Result<(), CommandError> {
    let users = backups::users(&session.spec().fleet, apps);
    if users.is_empty() {
        return Ok(());
    }
    let record = Record { cluster, passed: cluster.get(&[Kind::Secret], PASSED).await? };

    for (app, bucket) in users {
        let secret = session.secret(&bucket.secret_name())?;
        let (name, key) = (&bucket.name, Key { of: bucket, secret: &secret });

        say_with_time(&format!("bucket {name}: writing, reading and deleting an object"));
        let own =
            record.test(format!("{name}.works"), json!([bucket, secret]), |it| use_it(it, key));
        let apart = async {
            let Some(backups) = backups::of(session).filter(|_| !allow_open_backups) else {
                return Ok(());
            };
            let test = |sender| backups::refuse_key(sender, backups, app, key);
            record.test(format!("{name}.is-apart"), json!([bucket, secret, backups]), test).await
        };
        let (own, apart) = tokio::join!(Box::pin(own), Box::pin(apart));
        own.and(apart)?;
    }
    Ok(())
}

/// The tests that have passed on this platform.
struct Record<'a> {
    cluster: &'a Cluster,
    passed: Objects,
}

impl<'a> Record<'a> {
    /// Runs the test with this name. Its result depends on `inputs`.
    async fn test<F: Future<Output = Result<(), Failure>>>(
        &self,
        name: String,
        inputs: serde_json::Value,
        test: impl FnOnce(Sender<'a>) -> F,
    ) -> Result<(), CommandError> {
        let (name, digest) = (format!("bucket.{name}"), sha256_hex(inputs.to_string()));
        let has_passed = self.passed.secret(&name).and_then(|it| it.text(PASSED)) == Some(&digest);
        let host = self.cluster.host.as_ref();

        match test(Sender { host, is_node: true, is_hurried: has_passed }).await {
            Ok(()) if has_passed => Ok(()),
            Ok(()) => {
                let labels = BTreeMap::from([(PASSED.to_owned(), String::new())]);
                let data = BTreeMap::from([(PASSED.to_owned(), ByteString(digest.into_bytes()))]);
                let metadata = labelled(&name, labels);
                let secret = Secret { metadata, data: Some(data), ..Default::default() };
                self.cluster.apply(&json!(secret)).await
            }
            Err(Failure { cause: Cause::Unavailable, error }) if has_passed => {
                let (warning, why) = (ui::paint("warning", Tone::Warn), error.message);
                ui::say(format!("{warning}: {why}; going on, because this key has passed before"));
                Ok(())
            }
            Err(Failure { error, .. }) => {
                if has_passed {
                    self.cluster.delete(Kind::Secret, &name).await?;
                }
                Err(error)
            }
        }
    }
}

/// Writes, reads and deletes one object in a key's own bucket.
async fn use_it(sender: Sender<'_>, key: Key<'_>) -> Result<(), Failure> {
    let (bucket, name) = (key.of, &key.of.name);
    // The name also serves as the object's content.
    let object = format!("ennead-check-{:.16}", sha256_hex(clock::now().to_string()));

    let write = ["--request", "PUT", "--header", "Content-Type: text/plain", "--data", &object];
    for (verb, arguments, expected) in [
        ("write", &write[..], None),
        ("read", &[], Some(&object)),
        ("delete", &["--request", "DELETE"], None),
    ] {
        let what = format!("bucket {name}: cannot {verb} an object at {}", bucket.endpoint);
        let answer = sender.send(&what, (bucket, key), &format!("/{object}"), arguments).await?;
        if !answer.is_success() {
            return Err(answer.refusal(&what, bucket, key));
        }
        if expected.is_some_and(|written| *written != answer.body) {
            let hint = format!("check that `endpoint` in [buckets.{name}] is that of the S3 API");
            let why = "it differs from what was written";
            return Err(Failure::new(Cause::Settings, &what, why, hint));
        }
    }
    Ok(())
}

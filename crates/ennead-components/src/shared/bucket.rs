//! The secret that a bucket needs, and the environment variables that applications get for it.

use std::collections::BTreeMap;

use ennead_model::Bucket;

use crate::leaf::CA_PATH;
use crate::{SecretKind, SecretRequest};

pub(crate) fn secret_request(bucket: &Bucket) -> SecretRequest {
    SecretRequest { name: bucket.secret_name(), kind: SecretKind::BucketKey }
}

/// Returns the environment variables of an application with this bucket. `secret` is the secret
/// part of its key.
pub(crate) fn variables(bucket: &Bucket, secret: &str) -> BTreeMap<String, String> {
    let mut variables = vec![
        ("AWS_ACCESS_KEY_ID", bucket.key.as_str()),
        ("AWS_SECRET_ACCESS_KEY", secret),
        ("AWS_BUCKET", &bucket.bucket),
        // Libraries differ in which of each pair they read.
        ("AWS_ENDPOINT_URL", &bucket.endpoint),
        ("AWS_ENDPOINT_URL_S3", &bucket.endpoint),
        ("AWS_REGION", &bucket.region),
        ("AWS_DEFAULT_REGION", &bucket.region),
        // By default, AWS's libraries send checksums in a form that Hetzner and Ceph have refused.
        ("AWS_REQUEST_CHECKSUM_CALCULATION", "when_required"),
        ("AWS_RESPONSE_CHECKSUM_VALIDATION", "when_required"),
    ];
    if bucket.is_in_lab {
        variables.extend([("AWS_CA_BUNDLE", CA_PATH), ("NODE_EXTRA_CA_CERTS", CA_PATH)]);
    }

    variables.into_iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
}

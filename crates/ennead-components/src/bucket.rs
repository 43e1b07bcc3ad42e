//! What a bucket needs from the vault, and what applications learn about it.

use std::collections::BTreeMap;

use ennead_model::Bucket;

use crate::SecretRequest;
use crate::leaf::CA_PATH;

/// The purpose of every bucket's secret. The provider chooses its value, which may be in Base64.
pub const SECRET_PURPOSE: &str = "secret part of a bucket's access key; to be set by you";

pub(crate) fn secret_request(bucket: &Bucket) -> SecretRequest {
    SecretRequest { name: bucket.secret_name(), purpose: SECRET_PURPOSE.to_owned() }
}

/// Returns the environment variables of an application with this bucket. `secret` is the secret part of its key.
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
    ];
    if bucket.is_in_lab {
        variables.extend([("AWS_CA_BUNDLE", CA_PATH), ("NODE_EXTRA_CA_CERTS", CA_PATH)]);
    }
    variables.into_iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_providers_secret_is_not_rotated_with_the_platforms_own() {
        assert!(super::SECRET_PURPOSE.ends_with(crate::SET_BY_YOU));
    }
}

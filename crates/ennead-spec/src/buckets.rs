//! The `[buckets]` table: buckets at S3 providers, and the keys that refer to them.

use std::collections::BTreeMap;

use ennead_model::suggest::did_you_mean;
use ennead_model::{Bucket, BucketName, Finding};

use crate::fleet::named;
use crate::text::Section;

/// Reads the buckets. With `is_lab`, all keys are optional. Reports mistakes as findings.
///
/// A bucket with mistakes is returned too, so that references to it cause no further findings.
pub(crate) fn read_buckets(
    section: &Section<'_, '_>,
    is_lab: bool,
) -> BTreeMap<BucketName, Bucket> {
    let read = |(name, table): (&str, Section<'_, '_>)| {
        let bucket = read_bucket(&table, named(&table, BucketName::new(name))?, is_lab);
        table.finish();
        Some((bucket.name.clone(), bucket))
    };
    section.sections().into_iter().filter_map(read).collect()
}

fn read_bucket(table: &Section<'_, '_>, name: BucketName, is_lab: bool) -> Bucket {
    let read = |key, example: &str, in_lab: &str, is_good: fn(&str) -> bool, form: &str| {
        let text = if is_lab { table.text(key) } else { table.required_text(key, example) };
        if text.is_some_and(|text| !is_good(text)) {
            // The value is not shown: it may be a secret in the wrong place.
            let finding = Finding::error("bad-bucket", table.place(key), format!("must {form}"));
            table.note(finding.hint(format!("for example {key} = {example:?}")));
        }
        text.unwrap_or(in_lab).trim_end_matches('/').to_owned()
    };

    let (provider, url) =
        ("https://fsn1.your-objectstorage.com", "be https://HOST, without a path");
    let word = "consist of letters, digits and . _ -";
    let in_lab = format!("lab-{name:.59}");
    Bucket {
        endpoint: read("endpoint", provider, "https://lab.invalid", is_endpoint, url),
        bucket: read("bucket", "shop-files", &in_lab, is_word, word),
        region: read("region", "fsn1", "lab", is_word, word),
        key: read("key", "ACCESSKEY", &in_lab, is_word, word),
        is_in_lab: false,
        name,
    }
}

/// Returns whether a text needs no quoting in URLs and configuration files.
fn is_word(text: &str) -> bool {
    text.starts_with(|c: char| c.is_ascii_alphanumeric())
        && text.chars().all(|c| c.is_ascii_alphanumeric() || "._-".contains(c))
}

fn is_endpoint(text: &str) -> bool {
    let Some(address) = text.trim_end_matches('/').strip_prefix("https://") else { return false };
    let (host, port) = address.split_once(':').unwrap_or((address, "443"));
    is_word(host) && port.parse::<u16>().is_ok()
}

/// Reads the key `bucket` of an application.
pub(crate) fn read_bucket_name(
    table: &Section<'_, '_>,
    buckets: &BTreeMap<BucketName, Bucket>,
) -> Option<BucketName> {
    let text = table.text("bucket")?;
    let name = buckets.get(text).map(|bucket| bucket.name.clone());
    if name.is_none() {
        let hint = if buckets.is_empty() {
            format!("add [buckets.{text:.63}]; see docs/guide/storage.md#buckets")
        } else {
            did_you_mean(text, "buckets", buckets.keys().map(AsRef::as_ref))
        };
        let message = format!("there is no bucket \"{:.63}\"", text.escape_debug().to_string());
        table.note(Finding::error("unknown-name", table.place("bucket"), message).hint(hint));
    }
    name
}

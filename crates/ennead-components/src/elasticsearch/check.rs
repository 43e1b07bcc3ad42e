//! Checks the options of the logs' destination.

use ennead_model::Finding;
use rustls::RootCertStore;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;

use super::{NAME, Options};
use crate::Context;

pub(super) fn check(context: &Context<'_>) -> Vec<Finding> {
    let options = &context.options.elasticsearch;
    let place = |key: &str| format!("components.{NAME}.{key}");
    let error = |key: &str, message: &str, hint: &str| {
        Finding::error(&format!("{NAME}-{key}"), place(key), message).hint(hint)
    };

    let Some(url) = &options.url else {
        if *options == Options::default() && context.fleet.running(NAME).next().is_none() {
            return Vec::new();
        }
        let message = "ennead runs no Elasticsearch; it sends logs to yours, and needs its address";
        return vec![error("url", message, "set `url`; no tier has to list this component")];
    };

    let mut findings = Vec::new();
    let rest = url.strip_prefix("https://").or_else(|| url.strip_prefix("http://"));
    if !rest.is_some_and(|rest| is_word(rest, "@?#{") && !rest.starts_with(['/', ':'])) {
        // The URL is not shown, because it may have a password.
        let message = "the URL must look like https://logs.example.com:9200";
        findings.push(error(
            "url",
            message,
            "put a login into `user` and the secret `elasticsearch`",
        ));
    } else if url.starts_with("http://") {
        let message = "the logs and the secret are sent without encryption";
        let finding = Finding::warning("elasticsearch-plain", place("url"), message);
        findings.push(finding.hint("use https://, and set `ca` if the certificate is private"));
    }

    if options.user.as_deref().is_some_and(|user| !is_word(user, ":{")) {
        let message = "the user is empty, or has a space, a colon or a brace";
        findings.push(error("user", message, "the password goes into the secret `elasticsearch`"));
    }
    if options.ca.as_deref().is_some_and(|pem| !has_only_certificates(pem)) {
        let hint = "paste the CA's certificate between ''' and ''', without its key";
        findings.push(error("ca", "this is not a certificate in PEM format", hint));
    }
    findings
}

fn is_word(text: &str, forbidden: &str) -> bool {
    !text.is_empty() && text.chars().all(|it| it.is_ascii_graphic() && !forbidden.contains(it))
}

fn has_only_certificates(pem: &str) -> bool {
    let mut roots = RootCertStore::empty();
    let are_valid = CertificateDer::pem_slice_iter(pem.as_bytes())
        .all(|parsed| parsed.is_ok_and(|certificate| roots.add(certificate).is_ok()));
    are_valid && !roots.is_empty() && !pem.contains("PRIVATE KEY")
}

//! When to renew a certificate: at the time that the CA suggests (RFC 9773, ARI), which is at once
//! after a revocation.

use std::collections::BTreeMap;
use std::time::Duration;

use ennead_host::clock::{Stopwatch, now, timeout};
use instant_acme::{CertificateIdentifier, Error};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;

use super::account;
use super::config::Acme;
use crate::etcd::Etcd;
use crate::problem::chain;

/// The fraction of its lifetime that a certificate has left when it is renewed without advice.
const RENEW_AT: f64 = 1.0 / 3.0;
/// The same whatever the CA advises. An alert fires at a quarter.
const RENEW_AT_LATEST: f64 = 0.28;
/// The longest pause between two questions, and the pause after an error (RFC 9773, 4.3.3).
const ASK_EVERY: Duration = Duration::from_hours(6);
const ANSWER_MAX: Duration = Duration::from_secs(20);

struct Advice {
    asked: Stopwatch,
    pause: Duration,
    /// In seconds since 1970; `None` if the CA has not said.
    renew_at: Option<i64>,
}

/// The CA's advice, by the ID of each certificate.
#[derive(Default)]
pub(super) struct Renewals(BTreeMap<String, Advice>);

impl Renewals {
    /// Asks about the next certificate whose advice is outdated, if there is one.
    pub(super) async fn refresh(&mut self, etcd: &Etcd, acme: &Acme, pems: &[&str]) {
        let ids: Vec<_> = pems.iter().filter_map(|pem| identifier(pem)).collect();
        self.0.retain(|known, _| ids.iter().any(|id| id.to_string() == *known));
        let overdue = |id: &CertificateIdentifier<'_>| match self.0.get(&id.to_string()) {
            Some(advice) => advice.asked.elapsed().checked_sub(advice.pause),
            None => Some(Duration::MAX),
        };
        let due = ids.iter().filter_map(|id| Some((overdue(id)?, id)));
        let Some((_, id)) = due.max_by_key(|(since, _)| *since) else { return };

        let answer = timeout(ANSWER_MAX, ask(etcd, acme, id)).await;
        let (pause, renew_at) = match answer.unwrap_or_else(|| Err("no answer".to_owned())) {
            Ok(advice) => advice,
            Err(why) => {
                tracing::warn!(why, "the certificate authority has not said when to renew");
                (ASK_EVERY, self.0.get(&id.to_string()).and_then(|it| it.renew_at))
            }
        };
        let pause = pause.clamp(Duration::from_secs(acme.pace.retry_s), ASK_EVERY);
        self.0.insert(id.to_string(), Advice { asked: Stopwatch::start(), pause, renew_at });
    }

    pub(super) fn is_due(&self, pem: &str) -> bool {
        match identifier(pem).and_then(|id| self.0.get(&id.to_string())?.renew_at) {
            Some(time) => time <= now().as_second() || life_left(pem) <= RENEW_AT_LATEST,
            None => life_left(pem) <= RENEW_AT,
        }
    }
}

/// Returns when to ask again, and when to renew.
async fn ask(
    etcd: &Etcd,
    acme: &Acme,
    id: &CertificateIdentifier<'_>,
) -> Result<(Duration, Option<i64>), String> {
    match account::open(etcd, acme).await?.renewal_info(id).await {
        Ok((info, pause)) => {
            let window = info.suggested_window;
            let (start, end) = (window.start.unix_timestamp(), window.end.unix_timestamp());
            // A random time spreads the CA's load.
            Ok((pause, Some(rand::random_range(start..=end.max(start)))))
        }
        Err(Error::Unsupported(_)) => Ok((ASK_EVERY, None)),
        Err(error) => Err(chain(&error)),
    }
}

pub(super) fn identifier(pem: &str) -> Option<CertificateIdentifier<'static>> {
    let der = CertificateDer::from_pem_slice(pem.as_bytes()).ok()?;
    CertificateIdentifier::try_from(&der).ok().map(CertificateIdentifier::into_owned)
}

/// Returns the remaining fraction of a certificate's lifetime: 0 if it has expired or cannot be
/// parsed.
pub(super) fn life_left(pem: &str) -> f64 {
    let Ok(der) = CertificateDer::from_pem_slice(pem.as_bytes()) else { return 0.0 };
    let Ok((_, certificate)) = x509_parser::parse_x509_certificate(&der) else { return 0.0 };
    let validity = certificate.validity();
    let (begin, end) = (validity.not_before.timestamp(), validity.not_after.timestamp());

    let seconds = |from: i64, to: i64| Duration::from_secs(u64::try_from(to - from).unwrap_or(0));
    let life = seconds(begin, end).max(Duration::from_secs(1));
    seconds(now().as_second(), end).div_duration_f64(life)
}

//! Orders a certificate from an ACME CA, with a DNS or HTTP challenge (RFC 8555).

use std::collections::BTreeMap;
use std::time::Duration;

use ennead_hcloud::client::Change;
use ennead_hcloud::types::{ResourceRecord, Zone};
use ennead_hcloud::{Client, CloudError};
use instant_acme::{
    Account, AccountCredentials, AuthorizationStatus, CertificateIdentifier, ChallengeType,
    Identifier, NewAccount, NewOrder, Order, OrderStatus, RetryPolicy,
};
use rcgen::{CertificateParams, DistinguishedName, KeyPair, PKCS_ECDSA_P256_SHA256};
use serde::{Deserialize, Serialize};
use thiserror::Error;

use super::config::Acme;
use super::dns_failover::zone_of;
use super::name_servers;

/// Timeout for the CA to check the challenges, and again to issue the certificate.
const CA_MAX: Duration = Duration::from_mins(2);
const POLL_EVERY: Duration = Duration::from_millis(500);
/// The CA's errors for an account that is deactivated, is unknown, or has another key now.
const KEY_REFUSALS: [&str; 3] = [":unauthorized", ":accountDoesNotExist", ":malformed"];

/// How the platform proves that it controls a name.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Proof {
    /// Every load balancer answers the CA's request.
    Http,
    /// A record in the name's zone, which must be in the cloud project.
    Dns,
}

/// Why a certificate could not be ordered.
#[derive(Debug, Error)]
pub(super) enum AcmeError {
    /// The CA returned an error.
    #[error("the certificate authority: {0}")]
    Ca(#[from] instant_acme::Error),
    /// The cloud, which hosts the DNS zones, returned an error.
    #[error("the challenge's DNS record: {0}")]
    Cloud(#[from] CloudError),
    /// The CA did not accept the challenges, or rejects a name.
    #[error("the certificate authority refused the order: {0}")]
    Refused(String),
    #[error("the request for the certificate: {0}")]
    Request(#[from] rcgen::Error),
    /// The CA has ignored a request to deactivate the account.
    #[error("the certificate authority has not deactivated the old account")]
    StillActive,
}

/// Returns the account that belongs to the stored credentials. Without any, creates an account and
/// also returns its credentials.
pub(super) async fn account(
    acme: &Acme,
    stored: Option<AccountCredentials>,
) -> Result<(Account, Option<AccountCredentials>), AcmeError> {
    let builder = Account::builder()?;
    if let Some(stored) = stored {
        return Ok((builder.from_credentials(stored).await?, None));
    }

    let contact = format!("mailto:{}", acme.contact);
    let new = NewAccount {
        contact: &[&contact],
        terms_of_service_agreed: true,
        only_return_existing: false,
    };
    let (account, credentials) = builder.create(&new, acme.directory.clone(), None).await?;
    Ok((account, Some(credentials)))
}

/// Deactivates an account. Succeeds if the CA refuses its key afterwards, or has done so before.
pub(super) async fn deactivate(account: Account) -> Result<(), AcmeError> {
    // `deactivate` ignores the CA's answer, so another request shows whether it has worked.
    account.clone().deactivate().await?;
    let refuses_key = |kind: &str| KEY_REFUSALS.iter().any(|end| kind.ends_with(end));

    match account.update_contacts(&[]).await {
        Err(instant_acme::Error::Api(it)) if it.r#type.as_deref().is_some_and(refuses_key) => {
            Ok(())
        }
        Err(error) => Err(error.into()),
        Ok(()) => Err(AcmeError::StillActive),
    }
}

/// Orders a certificate for a name. Returns the chain and the key, as PEM.
pub(super) async fn order(
    account: &Account,
    client: &Client,
    zones: &[Zone],
    name: &str,
    proof: Proof,
    replaces: Option<CertificateIdentifier<'_>>,
) -> Result<String, AcmeError> {
    let identifiers = [Identifier::Dns(name.to_owned())];
    // A replacement is exempt from rate limits. The CA refuses a second one for a certificate.
    let replacement = match replaces {
        Some(old) => account.new_order(&NewOrder::new(&identifiers).replaces(old)).await.ok(),
        None => None,
    };
    let mut order = match replacement {
        Some(order) => order,
        None => account.new_order(&NewOrder::new(&identifiers)).await?,
    };

    if proof == Proof::Dns {
        let records = challenges(&mut order).await?;
        let proved = prove_by_dns(&mut order, client, zones, &records).await;
        for (name, values) in &records {
            if let Err(error) = change(client, zones, name, Change::Remove, values).await {
                tracing::warn!(%error, name, "could not delete the DNS record of a challenge");
            }
        }
        proved?;
    } else {
        prove(&mut order, ChallengeType::Http01).await?;
    }

    // The library would choose P-384, whose signature takes 0.45 ms of each handshake, not 0.04.
    let key = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256)?;
    let mut request = CertificateParams::new([name.to_owned()])?;
    request.distinguished_name = DistinguishedName::new();
    order.finalize_csr(request.serialize_request(&key)?.der()).await?;
    let key = key.serialize_pem();
    let chain = order.poll_certificate(&retry_policy()).await?;

    // For HAProxy, an empty line ends the certificate.
    let lines = chain.lines().chain(key.lines()).filter(|line| !line.trim().is_empty());
    Ok(lines.flat_map(|line| [line, "\n"]).collect())
}

/// Returns the values that the TXT records of each name must have.
async fn challenges(order: &mut Order) -> Result<BTreeMap<String, Vec<String>>, AcmeError> {
    let mut records: BTreeMap<String, Vec<String>> = BTreeMap::new();
    let mut authorizations = order.authorizations();
    while let Some(authorization) = authorizations.next().await {
        let mut authorization = authorization?;
        if authorization.status == AuthorizationStatus::Valid {
            continue;
        }

        let challenge = authorization.challenge(ChallengeType::Dns01).ok_or_else(not_offered)?;
        let name = challenge.identifier().to_string();
        let name = format!("_acme-challenge.{}", name.trim_start_matches("*."));
        records.entry(name).or_default().push(challenge.key_authorization().dns_value());
    }
    Ok(records)
}

async fn prove_by_dns(
    order: &mut Order,
    client: &Client,
    zones: &[Zone],
    records: &BTreeMap<String, Vec<String>>,
) -> Result<(), AcmeError> {
    // Create all records first, because the CA checks only once.
    for (name, values) in records {
        change(client, zones, name, Change::Add, values).await?;
    }

    for (name, values) in records {
        if let Some((zone, _)) = zone_of(zones, name) {
            name_servers::wait_for_texts(zone, name, values).await;
        }
    }

    prove(order, ChallengeType::Dns01).await
}

/// Asks the CA to verify the challenges, and waits for the result.
async fn prove(order: &mut Order, challenge_type: ChallengeType) -> Result<(), AcmeError> {
    let mut authorizations = order.authorizations();
    while let Some(authorization) = authorizations.next().await {
        let mut authorization = authorization?;
        if authorization.status != AuthorizationStatus::Valid {
            let challenge = authorization.challenge(challenge_type.clone());
            challenge.ok_or_else(not_offered)?.set_ready().await?;
        }
    }

    match order.poll_ready(&retry_policy()).await? {
        OrderStatus::Ready | OrderStatus::Valid => Ok(()),
        status => Err(AcmeError::Refused(match ca_error(order).await? {
            Some(why) => why,
            None => format!("{status:?}"),
        })),
    }
}

/// Returns the CA's error, about the order or one of its challenges.
async fn ca_error(order: &mut Order) -> Result<Option<String>, AcmeError> {
    if let Some(error) = &order.state().error {
        return Ok(Some(error.to_string()));
    }

    let mut authorizations = order.authorizations();
    while let Some(authorization) = authorizations.next().await {
        let mut authorization = authorization?;
        let challenges = &authorization.refresh().await?.challenges;
        if let Some(error) = challenges.iter().find_map(|it| it.error.as_ref()) {
            return Ok(Some(error.to_string()));
        }
    }
    Ok(None)
}

fn not_offered() -> AcmeError {
    AcmeError::Refused("it does not offer this type of challenge".to_owned())
}

async fn change(
    client: &Client,
    zones: &[Zone],
    name: &str,
    change: Change,
    values: &[String],
) -> Result<(), CloudError> {
    let Some((zone, name)) = zone_of(zones, name) else { return Ok(()) };

    let record =
        |value: &String| ResourceRecord { value: format!("\"{value}\""), ..Default::default() };
    let records: Vec<_> = values.iter().map(record).collect();
    client.change_records(zone.id, (name, "TXT"), change, &records).await
}

fn retry_policy() -> RetryPolicy {
    RetryPolicy::new().initial_delay(POLL_EVERY).timeout(CA_MAX)
}

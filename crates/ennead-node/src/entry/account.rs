//! The platform's account with the CA, which is stored in etcd.
//!
//! Load balancers answer every challenge for it. So whoever has copied its key gets certificates
//! from anywhere, until the account is replaced.

use std::time::Duration;

use ennead_host::clock::pause_for;
use instant_acme::{Account, AccountCredentials};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::config::Acme;
use super::{acme, challenge};
use crate::etcd::{Etcd, Keys, Kv, Part, Txn};
use crate::problem::chain;

pub(super) const ACCOUNT_KEY: &str = "/ennead/entry/account";
/// The thumbprint of the account's key, which all load balancers need.
pub(super) const THUMBPRINT_KEY: &str = "/ennead/entry/thumbprint";

/// Time until all load balancers know a new thumbprint: they check every 10 s.
const THUMBPRINT_DELAY: Duration = Duration::from_secs(15);

/// Opens the account, or creates one.
pub(super) async fn open(etcd: &Etcd, acme: &Acme) -> Result<Account, String> {
    open_with(etcd, acme, stored(etcd, acme).await?).await
}

/// Deactivates the account, and creates another. The leader then orders all certificates again,
/// because they are older than the account. Without an account, it does all that by itself.
pub(super) async fn replace(etcd: &Etcd, acme: &Acme) -> Result<(), String> {
    let Some(old) = stored(etcd, acme).await? else { return Ok(()) };
    let old = open_with(etcd, acme, Some(old)).await?;
    acme::deactivate(old).await.map_err(|error| chain(&error))?;

    // No challenge succeeds until the leader has published the new thumbprint.
    write(etcd, THUMBPRINT_KEY, &"none").await?;
    open_with(etcd, acme, None).await.map(drop)
}

async fn stored(etcd: &Etcd, acme: &Acme) -> Result<Option<AccountCredentials>, String> {
    let stored: Option<Value> = read(etcd, ACCOUNT_KEY).await?;
    // An account is valid only with one CA.
    let stored = stored.filter(|account| account["directory"] == acme.directory.as_str());
    Ok(stored.and_then(|it| serde_json::from_value(it).ok()))
}

async fn open_with(
    etcd: &Etcd,
    acme: &Acme,
    stored: Option<AccountCredentials>,
) -> Result<Account, String> {
    let (account, new) = acme::account(acme, stored).await.map_err(|error| chain(&error))?;
    if let Some(new) = new {
        write(etcd, ACCOUNT_KEY, &new).await?;
    }
    Ok(account)
}

/// Lets all load balancers answer the CA's challenges.
pub(super) async fn publish(etcd: &Etcd, acme: &Acme, thumbprint: &str) -> Result<(), String> {
    if read::<String>(etcd, THUMBPRINT_KEY).await?.as_deref() == Some(thumbprint) {
        return challenge::set_thumbprint(&acme.socket, thumbprint).await;
    }

    write(etcd, THUMBPRINT_KEY, &thumbprint).await?;
    challenge::set_thumbprint(&acme.socket, thumbprint).await?;
    pause_for(THUMBPRINT_DELAY).await;
    Ok(())
}

pub(super) async fn read<T: for<'de> Deserialize<'de>>(
    etcd: &Etcd,
    key: &str,
) -> Result<Option<T>, String> {
    let txn = Txn::reading(vec![Part::Range(Keys::One(key.to_owned()))]);
    let answer = etcd.txn(&txn).await.map_err(|error| error.to_string())?;
    let value = answer.one(0)?.and_then(Kv::value);
    let parsed = value.map(|text| serde_json::from_str(&text)).transpose();
    parsed.map_err(|error| format!("{key} in etcd: {error}"))
}

pub(super) async fn write(etcd: &Etcd, key: &str, value: &impl Serialize) -> Result<(), String> {
    let value = serde_json::to_string(value).map_err(|error| error.to_string())?;
    let put = Part::Put { key: key.to_owned(), value, lease: None };
    let txn = Txn { then: vec![put], ..Txn::default() };
    etcd.txn(&txn).await.map(drop).map_err(|error| error.to_string())
}

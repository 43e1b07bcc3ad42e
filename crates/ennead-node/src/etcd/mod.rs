//! etcd's v3 JSON gateway over TLS. Errors distinguish "it did not happen" from "it may have
//! happened".

mod client;
pub(crate) mod gateway;
mod preference;
pub(crate) mod wire;

pub(crate) use client::{Etcd, EtcdError, Renewal};
pub(crate) use gateway::TlsFiles;
pub(crate) use wire::{Compare, Keys, Kv, Part, Txn, TxnAnswer};

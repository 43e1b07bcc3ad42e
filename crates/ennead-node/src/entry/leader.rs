//! One load balancer of the platform leads. Only the leader changes DNS records and orders
//! certificates.
//!
//! The leader holds a key in etcd with a lease. So in a partition, the side without etcd's majority
//! has no leader.

use std::sync::Arc;

use ennead_guard::LeaseId;

use crate::etcd::{Compare, Etcd, EtcdError, Keys, Part, Renewal, Txn};

const KEY: &str = "/ennead/entry/leader";

/// This node's part in the election.
pub(super) struct Election {
    etcd: Arc<Etcd>,
    node: String,
    lease_s: u64,
    lease: Option<LeaseId>,
}

impl Election {
    pub(super) fn new(etcd: Arc<Etcd>, node: &str, lease_s: u32) -> Self {
        Self { etcd, node: node.to_owned(), lease_s: lease_s.into(), lease: None }
    }

    /// Renews the lease, stands for election if nobody leads, and returns whether this node leads.
    /// If the next call comes after the lease has expired, another node may lead by then.
    pub(super) async fn round(&mut self) -> Result<bool, EtcdError> {
        let renewed = match self.lease {
            Some(lease) => self.etcd.renew(lease).await?,
            None => Renewal::Gone,
        };
        let lease = match (self.lease, renewed) {
            (Some(lease), Renewal::Lasts { .. }) => lease,
            _ => self.etcd.grant(self.lease_s).await?.0,
        };
        self.lease = Some(lease);

        let put = Part::Put { key: KEY.into(), value: self.node.clone(), lease: Some(lease.0) };
        let txn = Txn {
            compare: vec![Compare::CreatedAt(KEY.into(), 0)],
            then: vec![put],
            otherwise: vec![Part::Range(Keys::One(KEY.into()))],
        };
        let answer = self.etcd.txn(&txn).await?;

        let held = answer.one(0).ok().flatten().is_some_and(|key| key.lease.0 == lease.0);
        Ok(answer.succeeded || held)
    }

    /// Gives up the leadership at once, if this node leads.
    pub(super) async fn resign(&mut self) -> Result<(), EtcdError> {
        match self.lease.take() {
            Some(lease) => self.etcd.revoke(lease).await,
            None => Ok(()),
        }
    }
}

//! The reads and writes in etcd that the guard's commands need.

use ennead_guard::intent::{Stored, Writing};
use ennead_guard::message::{Unanswered, Written};
use ennead_guard::timing::FENCES_WINDOW_MS;
use ennead_guard::votes::Vote;
use ennead_guard::{Holder, Intent, IntentId, LeaseId, Term};
use ennead_model::NodeName;

use super::cluster::{self, Elected, Reading};
use super::keys::KeyNames;
use super::reaction::{PendingReaction, REACTION_S};
use super::switchover_request::Reason;
use crate::etcd::{Compare, Etcd, EtcdError, Keys, Kv, Part, Txn, TxnAnswer};

/// The guards' access to etcd.
#[derive(Debug)]
pub(crate) struct Store {
    pub(crate) etcd: Etcd,
    pub(crate) keys: KeyNames,
    pub(crate) own: NodeName,
}

/// The result of writing a vote.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Voting {
    /// The vote was written at this revision.
    Done(u64),
    /// The vote was not written, because the key had changed: it was last written at this revision.
    Stale(u64),
    /// The vote may have been written.
    Unknown,
}

impl Store {
    /// Reads the cluster, or returns why that failed, for the log.
    pub(crate) async fn read_cluster(&self) -> Result<Reading, String> {
        let answer = self.etcd.txn(&cluster::read_txn(&self.keys)).await;
        cluster::parse_reading(&answer.map_err(|error| error.to_string())?)
    }

    /// Reads the votes of all guards.
    pub(crate) async fn read_votes(&self) -> Result<Vec<Vote>, String> {
        let question = Txn::reading(vec![Part::Range(Keys::Prefix(self.keys.votes()))]);
        let answer = self.etcd.txn(&question).await.map_err(|error| error.to_string())?;
        self.votes(&answer, 0)
    }

    /// Reads the votes and the cluster in one request. Either may be unreadable without the other.
    pub(crate) async fn read_both(&self) -> (Result<Vec<Vote>, String>, Result<Reading, String>) {
        let mut question = cluster::read_txn(&self.keys);
        let part = question.then.len();
        question.then.push(Part::Range(Keys::Prefix(self.keys.votes())));

        match self.etcd.txn(&question).await {
            Ok(answer) => (self.votes(&answer, part), cluster::parse_reading(&answer)),
            Err(error) => (Err(error.to_string()), Err(error.to_string())),
        }
    }

    fn votes(&self, answer: &TxnAnswer, part: usize) -> Result<Vec<Vote>, String> {
        let votes = answer.range(part).ok_or("the answer has no votes")?;
        // An unreadable vote is ignored: its observer then has no opinion.
        Ok(votes.iter().filter_map(|kv| vote(kv, &self.keys)).collect())
    }

    /// Reads who holds Patroni's leader key, and the reactions for this node to carry out.
    pub(crate) async fn read_primary_and_reactions(
        &self,
    ) -> Result<(Option<NodeName>, Vec<PendingReaction>), String> {
        let question = Txn::reading(vec![
            Part::Range(Keys::One(self.keys.patroni_leader())),
            Part::Range(Keys::Prefix(self.keys.reactions(&self.own))),
        ]);
        let answer = self.etcd.txn(&question).await.map_err(|error| error.to_string())?;

        let primary = cluster::holder(answer.one(0)?)?.map(|holder| holder.member);
        let reactions = answer.range(1).ok_or("the answer has no reactions")?;
        Ok((primary, reactions.iter().filter_map(PendingReaction::parse).collect()))
    }

    /// Writes this guard's vote, but only if its previous one was written at revision `last` (0:
    /// there is none). This keeps a late, older vote from replacing a newer one.
    pub(crate) async fn write_vote(&self, vote: &Vote, lease: LeaseId, last: u64) -> Voting {
        let key = self.keys.vote(&vote.observer);
        let Ok(value) = serde_json::to_string(vote) else { return Voting::Unknown };
        let txn = Txn {
            compare: vec![Compare::WrittenAt(key.clone(), last)],
            then: vec![Part::Put { key: key.clone(), value, lease: Some(lease.0) }],
            otherwise: vec![Part::Names(Keys::One(key))],
        };

        // The nearest member may have died with the primary, and the fence waits for this vote.
        match self.etcd.hedged_txn(&txn).await {
            Ok(answer) if answer.succeeded => Voting::Done(answer.header.revision.count()),
            Ok(answer) => match answer.one(0) {
                Ok(kv) => Voting::Stale(kv.map_or(0, |kv| kv.mod_revision.count())),
                Err(_) => Voting::Unknown,
            },
            Err(error) => {
                tracing::debug!(%error, "the vote may not have been written");
                Voting::Unknown
            }
        }
    }

    /// Tries to win the election: writes the election key if there is none. Returns the store's
    /// revision and the key at that revision.
    pub(crate) async fn campaign(
        &self,
        lease: LeaseId,
    ) -> Result<(u64, Option<Elected>), EtcdError> {
        let key = self.keys.guard_election();
        let put = Part::Put {
            key: key.clone(),
            value: self.own.as_str().to_owned(),
            lease: Some(lease.0),
        };
        let txn = Txn {
            compare: vec![Compare::CreatedAt(key.clone(), 0)],
            then: vec![put],
            otherwise: vec![Part::Names(Keys::One(key))],
        };

        let answer = self.etcd.txn(&txn).await?;
        let revision = answer.header.revision.count();
        if answer.succeeded {
            return Ok((revision, Some(Elected { created: revision, lease })));
        }

        Ok((revision, answer.one(0).ok().flatten().map(cluster::elected)))
    }

    /// Gives up the leadership of a term. Returns the same as [`Self::campaign`].
    pub(crate) async fn resign(&self, term: Term) -> Result<(u64, Option<Elected>), EtcdError> {
        let key = self.keys.guard_election();
        let txn = Txn {
            compare: vec![Compare::CreatedAt(key.clone(), term.0)],
            then: vec![Part::Delete(Keys::One(key.clone()))],
            otherwise: vec![Part::Names(Keys::One(key))],
        };

        let answer = self.etcd.txn(&txn).await?;
        let elected = if answer.succeeded { None } else { answer.one(0).ok().flatten() };
        Ok((answer.header.revision.count(), elected.map(cluster::elected)))
    }

    /// Writes the record of a fence, in the transaction that `writing` describes. A new attempt is
    /// written only if nothing has changed since `latest` was read.
    pub(crate) async fn write_intent(
        &self,
        intent: &Intent,
        writing: Writing,
        latest: Option<&Reading>,
    ) -> Written {
        let id = intent.id;
        let Ok(value) = serde_json::to_string(&Stored::new(intent.clone())) else {
            return Written::No;
        };

        let put = Part::Put { key: self.keys.intent(), value, lease: None };
        match writing {
            Writing::Fence { fences } => {
                let Some(latest) = latest else { return Written::No };
                let Some(compare) = self.may_begin(intent, fences, latest) else {
                    return Written::No;
                };
                self.begin(compare, put, id).await
            }
            Writing::Note => self.change_record(id, id.term, vec![put]).await,
            Writing::Uncount => {
                let uncount = Part::Delete(Keys::One(self.keys.fence(id)));
                self.change_record(id, id.term, vec![put, uncount]).await
            }
        }
    }

    /// Returns the comparisons for the record of a new attempt; `None` if one of them already
    /// fails.
    fn may_begin(&self, intent: &Intent, fences: u32, latest: &Reading) -> Option<Vec<Compare>> {
        let open = latest.seen.intent.as_ref();
        let is_later = open.is_none_or(|open| open.node == intent.node && open.id < intent.id);
        if latest.seen.recent_fences != fences || !is_later {
            return None;
        }

        Some(vec![
            Compare::CreatedAt(self.keys.guard_election(), intent.id.term.0),
            // 0 if there was no record: there must still be none.
            Compare::WrittenAt(self.keys.intent(), latest.intent_revision),
            Compare::NoneWrittenAfter(self.keys.fences(), latest.revision),
        ])
    }

    async fn begin(&self, compare: Vec<Compare>, put: Part, id: IntentId) -> Written {
        let lease = match self.etcd.grant(FENCES_WINDOW_MS / 1_000).await {
            Ok((lease, _)) => lease,
            Err(error) => {
                tracing::warn!(%error, "cannot get a lease for the key that counts this fence");
                return Written::No;
            }
        };

        let value = self.own.as_str().to_owned();
        let count = Part::Put { key: self.keys.fence(id), value, lease: Some(lease.0) };
        let txn = Txn { compare, then: vec![put, count], otherwise: Vec::new() };
        written(self.etcd.txn(&txn).await.map(|answer| answer.succeeded))
    }

    /// Removes the record of an attempt.
    pub(crate) async fn clear_intent(&self, id: IntentId, term: Term) -> Written {
        let remove = Part::Delete(Keys::One(self.keys.intent()));
        self.change_record(id, term, vec![remove]).await
    }

    /// Changes the record if it belongs to this attempt and this guard's term has not ended.
    async fn change_record(&self, id: IntentId, term: Term, then: Vec<Part>) -> Written {
        let key = self.keys.intent();
        let question = Txn::reading(vec![Part::Range(Keys::One(key.clone()))]);
        let answer = match self.etcd.txn(&question).await {
            Ok(answer) => answer,
            Err(error) => return written(Err(error)),
        };

        let Some(kv) = answer.one(0).ok().flatten() else { return Written::No };
        match cluster::parse_intent(kv) {
            Ok(intent) if intent.id == id => {}
            Ok(_) => return Written::No,
            Err(error) => {
                tracing::warn!(%error, "the record is not changed");
                return Written::Unknown;
            }
        }

        let txn = Txn {
            compare: vec![
                Compare::CreatedAt(self.keys.guard_election(), term.0),
                Compare::WrittenAt(key, kv.mod_revision.count()),
            ],
            then,
            otherwise: Vec::new(),
        };
        written(self.etcd.txn(&txn).await.map(|answer| answer.succeeded))
    }

    /// Resets the count of fences in the last ten minutes, and the limit of one switchover.
    pub(crate) async fn reset_fence_count(&self) -> Result<(), EtcdError> {
        let keys = [
            Keys::Prefix(self.keys.fences()),
            Keys::One(self.keys.switched(Reason::BadNetwork)),
            Keys::One(self.keys.switched(Reason::FullDisk)),
        ];
        self.etcd
            .txn(&Txn { then: keys.map(Part::Delete).into(), ..Txn::default() })
            .await
            .map(drop)
    }

    /// Declares maintenance for some seconds, or with 0, ends it.
    pub(crate) async fn hold(&self, seconds: u32) -> Result<(), EtcdError> {
        let key = self.keys.hold();
        let change = if seconds == 0 {
            Part::Delete(Keys::One(key))
        } else {
            let (lease, _) = self.etcd.grant(seconds.into()).await?;
            Part::Put { key, value: self.own.as_str().to_owned(), lease: Some(lease.0) }
        };
        self.etcd.txn(&Txn { then: vec![change], ..Txn::default() }).await.map(drop)
    }

    /// Reads Patroni's leader key.
    pub(crate) async fn read_lease(&self) -> Result<Option<Holder>, Unanswered> {
        let question = Txn::reading(vec![Part::Range(Keys::One(self.keys.patroni_leader()))]);
        let read = async {
            let answer = self.etcd.txn(&question).await.map_err(|error| error.to_string())?;
            cluster::holder(answer.one(0)?)
        };
        read.await.map_err(|error: String| {
            tracing::warn!(%error, "the leader key was not read");
            Unanswered
        })
    }

    /// Revokes a dead member's lease. A request that may have succeeded is not repeated.
    pub(crate) async fn revoke(&self, lease: LeaseId) -> Written {
        match self.etcd.revoke(lease).await {
            Err(error) if error.is_not_found() => Written::No,
            answer => written(answer.map(|()| true)),
        }
    }

    /// Leaves a reaction for the guard of another node.
    pub(crate) async fn store_reaction(
        &self,
        at: &NodeName,
        name: &str,
        value: String,
    ) -> Result<(), EtcdError> {
        let (lease, _) = self.etcd.grant(REACTION_S).await?;
        let key = format!("{}{name}", self.keys.reactions(at));
        let put = Part::Put { key, value, lease: Some(lease.0) };
        let txn = Txn { then: vec![put], ..Txn::default() };
        self.etcd.txn(&txn).await.map(drop)
    }
}

fn vote(kv: &Kv, keys: &KeyNames) -> Option<Vote> {
    let vote: Vote = serde_json::from_str(&kv.value()?).ok()?;
    // A guard may only write its own vote.
    if kv.key()? == keys.vote(&vote.observer) { Some(vote) } else { None }
}

fn written(answer: Result<bool, EtcdError>) -> Written {
    match answer {
        Ok(true) => Written::Yes,
        Ok(false) => Written::No,
        Err(error) => {
            tracing::warn!(%error, "a request to etcd failed or was not answered");
            if error.may_have_happened() { Written::Unknown } else { Written::No }
        }
    }
}

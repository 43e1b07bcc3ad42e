//! Elections, records and reads.

use std::time::Duration;

use ennead_guard::intent::Writing;
use ennead_guard::message::Written;
use ennead_guard::{Intent, IntentId, LeaseId, ServerId, Term};
use ennead_host::files;
use ennead_model::NodeName;

use super::super::cluster::Elected;
use super::super::store::Store;
use super::super::switchover_request::{Reason, Request};
use super::super::testing::closed_port;
use super::server::{PATIENCE, Server, put};
use crate::etcd::{EtcdError, Keys, Part, Renewal, Txn};

async fn elect(store: &Store, ttl_s: u64) -> (LeaseId, Term) {
    let (lease, granted_s) = store.etcd.grant(ttl_s).await.unwrap();
    assert!(granted_s >= ttl_s);
    let (_, elected) = store.campaign(lease).await.unwrap();
    (lease, Term(elected.filter(|it| it.lease == lease).unwrap().created))
}

fn intent(term: Term, number: u64) -> Intent {
    let name = |text: &str| NodeName::new(text).unwrap();
    Intent {
        id: IntentId { term, number },
        node: name("n1"),
        server: ServerId(1),
        lease: LeaseId(7),
        by: name("g1"),
        action: None,
        was_off: false,
    }
}

#[tokio::test]
async fn one_of_two_guards_is_elected_and_the_other_after_its_lease() {
    let server = Server::start().await;
    let (one, two) = (server.store("g1"), server.store("g2"));
    let (lease, term) = elect(&one, 60).await;

    let (other, _) = two.etcd.grant(60).await.unwrap();
    let (revision, elected) = two.campaign(other).await.unwrap();
    assert_eq!(elected, Some(Elected { created: term.0, lease }));
    assert!(revision >= term.0);

    assert!(matches!(one.etcd.renew(lease).await, Ok(Renewal::Lasts { ttl_s: 60 })));
    let reading = two.read_cluster().await.unwrap();
    assert_eq!(reading.elected, Some(Elected { created: term.0, lease }));

    one.etcd.revoke(lease).await.unwrap();
    assert_eq!(one.etcd.renew(lease).await, Ok(Renewal::Gone));
    let (_, elected) = two.campaign(other).await.unwrap();
    let elected = elected.unwrap();
    assert_eq!(elected.lease, other);
    assert!(elected.created > term.0, "terms increase");
}

#[tokio::test]
async fn only_the_elected_guard_writes_a_record_and_each_is_counted() {
    let server = Server::start().await;
    let store = server.store("g1");
    let (lease, term) = elect(&store, 600).await;
    let first = intent(term, 1);
    let act = async |intent: &Intent, fences, latest: &_| {
        store.write_intent(intent, Writing::Fence { fences }, Some(latest)).await
    };

    let empty = store.read_cluster().await.unwrap();
    assert_eq!(store.write_intent(&first, Writing::Fence { fences: 0 }, None).await, Written::No);
    assert_eq!(act(&first, 1, &empty).await, Written::No, "another count than was read");
    assert_eq!(act(&first, 0, &empty).await, Written::Yes);

    let open = store.read_cluster().await.unwrap();
    assert_eq!((open.seen.recent_fences, open.seen.intent.as_ref()), (1, Some(&first)));
    assert_eq!(act(&intent(term, 2), 0, &empty).await, Written::No, "an outdated read");
    assert_eq!(act(&first, 1, &open).await, Written::No, "the same attempt");

    let other_node = Intent { node: NodeName::new("n2").unwrap(), ..intent(term, 2) };
    assert_eq!(act(&other_node, 1, &open).await, Written::No);
    let noted = Intent { action: Some(ennead_guard::ActionId(5)), ..first.clone() };
    assert_eq!(store.write_intent(&noted, Writing::Note, None).await, Written::Yes);
    assert_eq!(act(&intent(term, 2), 1, &open).await, Written::No, "it has changed since");
    let open = store.read_cluster().await.unwrap();
    assert_eq!(open.seen.intent, Some(noted));
    assert_eq!(act(&intent(term, 2), 1, &open).await, Written::Yes, "a later attempt");

    let late = store.write_intent(&first, Writing::Note, None).await;
    assert_eq!(late, Written::No, "another attempt's record");
    assert_eq!(store.clear_intent(first.id, term).await, Written::No);

    let second = intent(term, 2).id;
    assert_eq!(store.clear_intent(second, Term(term.0 + 1)).await, Written::No, "another term");
    assert_eq!(store.clear_intent(second, term).await, Written::Yes);
    assert_eq!(store.clear_intent(second, term).await, Written::No);
    assert_eq!(act(&first, 0, &empty).await, Written::No, "a late write brings nothing back");

    store.etcd.revoke(lease).await.unwrap();
    let last = store.read_cluster().await.unwrap();
    assert_eq!((last.seen.recent_fences, last.seen.intent.as_ref()), (2, None));
    assert_eq!(act(&intent(term, 3), 2, &last).await, Written::No, "deposed");
}

#[tokio::test]
async fn a_lease_is_revoked_once_and_then_does_not_exist() {
    let server = Server::start().await;
    let store = server.store("g1");
    let (lease, _) = store.etcd.grant(600).await.unwrap();
    put(&store, &store.keys.patroni_leader(), "n1", Some(lease)).await;

    let holder = store.read_lease().await.unwrap().unwrap();
    assert_eq!((holder.member.as_str(), holder.lease), ("n1", lease));

    assert_eq!(store.revoke(lease).await, Written::Yes);
    assert_eq!(store.read_lease().await, Ok(None));
    assert_eq!(store.revoke(lease).await, Written::No);

    put(&store, &store.keys.patroni_leader(), "n1", None).await;
    assert!(store.read_lease().await.is_err(), "a leader key without a lease is an error");
}

#[tokio::test]
async fn reads_and_then_writes_avoid_a_frozen_member() {
    let near = Server::start().await;
    let far = Server::start_with(near.tls.clone()).await;
    let etcd = near.etcd(&[&near.url, &far.url], PATIENCE);
    for (server, value) in [(&near, "near"), (&far, "far")] {
        put(&server.store("g1"), "k", value, None).await;
    }

    let question = Txn::reading(vec![Part::Range(Keys::One("k".to_owned()))]);
    let value = async || {
        etcd.txn(&question).await.unwrap().one(0).unwrap().and_then(crate::etcd::Kv::value)
    };
    assert_eq!(value().await.as_deref(), Some("near"));

    let frozen = Frozen::new(&near);
    assert_eq!(value().await.as_deref(), Some("far"));
    let (lease, _) = etcd.grant(60).await.unwrap();
    assert!(matches!(far.store("g1").etcd.renew(lease).await, Ok(Renewal::Lasts { .. })));
    drop(frozen);
}

#[tokio::test]
async fn a_write_that_did_not_happen_differs_from_an_unknown_one() {
    let server = Server::start().await;
    let short = Duration::from_millis(300);
    let refusing = format!("https://127.0.0.1:{}", closed_port());
    let put = Txn {
        then: vec![Part::Put { key: "k".into(), value: "v".into(), lease: None }],
        ..Txn::default()
    };

    let error = server.etcd(&[&refusing], short).txn(&put).await.unwrap_err();
    assert!(matches!(error, EtcdError::NotSent(_)), "{error:?}");

    let error = server.store("g1").etcd.revoke(LeaseId(4_711)).await.unwrap_err();
    assert!(error.is_not_found(), "{error:?}");

    let etcd = server.etcd(&[&server.url], Duration::from_secs(2));
    etcd.txn(&put).await.unwrap();
    let frozen = Frozen::new(&server);
    let error = etcd.txn(&put).await.unwrap_err();
    assert!(matches!(error, EtcdError::Unknown(_)), "{error:?}");
    drop(frozen);
}

/// Stops etcd's process until this is dropped.
struct Frozen(nix::unistd::Pid);

impl Frozen {
    fn new(server: &Server) -> Self {
        let pid = nix::unistd::Pid::from_raw(i32::try_from(server.pid()).unwrap());
        nix::sys::signal::kill(pid, nix::sys::signal::Signal::SIGSTOP).unwrap();

        // A thread on another CPU may still answer a request before it stops.
        let stopped = || {
            let threads = format!("/proc/{pid}/task");
            files::list(threads.as_str().into()).unwrap().iter().all(|thread| {
                let stat = files::read_text(format!("{threads}/{thread}/stat").as_str().into());
                let stat = stat.ok().flatten().unwrap_or_default();
                stat.rsplit_once(") ").is_some_and(|(_, state)| state.starts_with('T'))
            })
        };

        while !stopped() {
            std::thread::yield_now();
        }
        Self(pid)
    }
}

impl Drop for Frozen {
    fn drop(&mut self) {
        nix::sys::signal::kill(self.0, nix::sys::signal::Signal::SIGCONT).unwrap();
    }
}

#[tokio::test]
async fn a_flood_that_follows_the_primary_causes_one_switchover() {
    let server = Server::start().await;
    let store = server.store("g1");
    let ask = async |primary: &str| {
        let primary = NodeName::new(primary).unwrap();
        match Request::prepare(&store, &primary, Reason::BadNetwork).await.unwrap() {
            Some(request) => request.send(&store).await.unwrap(),
            None => false,
        }
    };
    let delete = async |key| {
        let txn = Txn { then: vec![Part::Delete(Keys::One(key))], ..Txn::default() };
        store.etcd.txn(&txn).await.unwrap();
    };

    put(&store, &store.keys.patroni_leader(), "n1", None).await;
    assert!(!ask("n2").await, "not the primary");
    assert!(ask("n1").await);
    assert!(!ask("n1").await, "a request is pending");
    put(&store, &store.keys.failover(), "{}", None).await;
    assert!(ask("n1").await, "Patroni has dropped the request");

    for (next, is_asked) in [("n1", true), ("n2", false), ("n1", false), ("n2", false)] {
        put(&store, &store.keys.failover(), "{}", None).await;
        delete(store.keys.patroni_leader()).await;
        put(&store, &store.keys.patroni_leader(), next, None).await;
        assert_eq!(ask(next).await, is_asked, "{next}");
    }
    store.reset_fence_count().await.unwrap();
    assert!(ask("n2").await);
}

//! Queries a zone's authoritative name servers. Each gets a change some time after the cloud's
//! action has ended, and a CA may query any of them, and does so only once.

use std::net::SocketAddr;
use std::time::Duration;

use ennead_hcloud::types::Zone;
use ennead_host::clock::wait_until;
use ennead_host::dns;
use futures::future::join_all;
use hickory_proto::op::Message;
use hickory_proto::rr::{Name, RData, Record, RecordType};
use tokio::net::lookup_host;

/// How long to wait for a record. The ACME client lego waits a minute for this cloud.
const RECORD_MAX: Duration = Duration::from_mins(2);
const ASK_EVERY: Duration = Duration::from_secs(2);

/// Waits until every name server of the zone has these TXT values for a name. At the deadline it
/// only warns, because the CA may reach a name server that this node cannot, or may not need that
/// server.
pub(super) async fn wait_for_texts(zone: &Zone, name: &str, values: &[String]) {
    let is_text = |record: &Record, value: &String| match &record.data {
        RData::TXT(text) => text.to_string() == *value,
        _ => false,
    };
    let has_all = |records: &[Record]| {
        values.iter().all(|value| records.iter().any(|record| is_text(record, value)))
    };

    let propagated = wait_until(RECORD_MAX, ASK_EVERY, || async {
        for (server, answer) in ask_all(zone, name, RecordType::TXT).await {
            match answer {
                Some(records) if has_all(&records) => {}
                Some(_) => return Err(format!("{server} does not have it")),
                None => return Err(format!("{server} does not answer for the zone")),
            }
        }
        Ok(())
    });

    if let Err(error) = propagated.await {
        tracing::warn!(%error, name, "the record of a challenge may not be on all name servers");
    }
}

/// Returns whether a name server of the zone says that a name has no address.
pub(super) async fn lack_address(zone: &Zone, name: &str) -> bool {
    let answers = ask_all(zone, name, RecordType::A).await;
    answers.iter().any(|(_, answer)| answer.as_ref().is_some_and(Vec::is_empty))
}

/// Returns false only if public DNS names none of the zone's name servers.
pub(super) async fn is_delegated(zone: &Zone) -> bool {
    let servers = &zone.authoritative_nameservers;
    let is_assigned = |record: &Record| match &record.data {
        RData::NS(server) => servers
            .assigned
            .iter()
            .any(|it| Name::from_ascii(it).is_ok_and(|it| it.eq_ignore_root(server))),
        _ => false,
    };
    let answer = exchange(&dns::resolvers(), &zone.name, RecordType::NS).await;
    servers.delegation_status == "valid"
        || answer.is_none_or(|it| it.answers.iter().any(is_assigned))
}

async fn ask_all<'z>(
    zone: &'z Zone,
    name: &str,
    kind: RecordType,
) -> Vec<(&'z String, Option<Vec<Record>>)> {
    let servers = zone.authoritative_nameservers.assigned.iter();
    join_all(servers.map(|server| async move { (server, ask(server, name, kind).await) })).await
}

/// Returns the records that a name server has; `None` without an authoritative answer.
async fn ask(server: &str, name: &str, kind: RecordType) -> Option<Vec<Record>> {
    let addresses = lookup_host((server, 53)).await.ok()?;
    let addresses: Vec<SocketAddr> = addresses.filter(SocketAddr::is_ipv4).collect();
    let answer = exchange(&addresses, name, kind).await?;
    answer.metadata.authoritative.then_some(answer.answers)
}

async fn exchange(servers: &[SocketAddr], name: &str, kind: RecordType) -> Option<Message> {
    dns::send(servers, &dns::query(name, kind).ok()?).await
}

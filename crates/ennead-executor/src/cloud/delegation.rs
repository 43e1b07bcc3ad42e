//! Checks whether a zone is delegated to the cloud, and what its domain would lose if it were.
//!
//! A new zone is empty, so delegating a company's domain to it takes down the company's mail and
//! website.

use std::net::SocketAddr;
use std::time::Duration;

use ennead_hcloud::types::Zone;
use ennead_hcloud::{Client, CloudError};
use ennead_host::{clock, dns};
use ennead_model::entry::relative;
use ennead_model::{Entry, Finding};
use futures::future::join_all;
use hickory_proto::op::Edns;
use hickory_proto::rr::RecordType;

/// The records that most domains in use have: the name relative to the domain, the type, and what
/// depends on it. DNS has no way to list all records of a domain.
const USUAL: [(&str, RecordType, &str); 8] = [
    ("@", RecordType::MX, "mail"),
    ("@", RecordType::TXT, "SPF, proofs of ownership"),
    ("_dmarc", RecordType::TXT, "DMARC"),
    ("mail", RecordType::A, "mail server"),
    ("@", RecordType::A, "website"),
    ("@", RecordType::AAAA, "website"),
    ("www", RecordType::A, "website"),
    ("@", RecordType::DS, "DNSSEC: no name resolves until you switch it off"),
];

/// How long all resolvers together may take for a query.
const LOOKUP_MAX: Duration = Duration::from_secs(10);

/// Returns a warning if the zone of an entry's name is not delegated. `up` succeeds without a
/// delegation, but nobody finds the platform, and it gets no public certificate.
pub(super) async fn check(
    client: &Client,
    entry: &Entry,
    zones: &[Zone],
    resolvers: &[SocketAddr],
) -> Result<Option<Finding>, CloudError> {
    let Some(dns) = &entry.dns else { return Ok(None) };
    let zones = zones.iter().filter(|zone| relative(&dns.name, &zone.name).is_some());
    let (domain, servers, sets) = match (zones.max_by_key(|zone| zone.name.len()), &dns.make_zone) {
        (Some(zone), _) if zone.authoritative_nameservers.delegation_status != "valid" => {
            let servers = zone.authoritative_nameservers.assigned.iter();
            let servers = servers.map(|it| it.trim_end_matches('.')).collect::<Vec<_>>().join(", ");
            (&zone.name, servers, client.all_rrsets(zone.id).await?)
        }
        (None, Some(name)) => {
            (name, "those that the Hetzner Console shows after `up`".to_owned(), Vec::new())
        }
        _ => return Ok(None),
    };

    let copied: Vec<_> = sets.iter().map(|set| (set.name.as_str(), set.kind.as_str())).collect();
    let lost = lost_records(domain, &copied, resolvers).await;
    let place = format!("entries.{}.dns", entry.name);
    Ok(Some(finding(place, domain, &servers, lost.as_deref())))
}

fn finding(place: String, domain: &str, servers: &str, lost: Option<&[String]>) -> Finding {
    let advice = "set dns and make_zone to a spare domain, and point your names to it with CNAME records: \
                see docs/guide/production.md#your-domain";
    if let Some(lost @ [_, ..]) = lost {
        let message = format!(
            "{domain} is in use: pointing its name servers to Hetzner would lose {}, and maybe \
             more",
            lost.join(", ")
        );
        let hint =
            format!("leave its name servers as they are, unless you need none of these; {advice}");
        return Finding::warning("domain-in-use", place, message).hint(hint);
    }

    let risk = if lost.is_some() {
        "we found no record for mail or a website that delegating it would lose, but cannot see all records"
    } else {
        "its present records could not be looked up"
    };
    let message =
        format!("{domain} is not delegated to Hetzner, so users cannot find the platform; {risk}");
    let hint = format!(
        "if it is a spare domain, set its name servers at your registrar to {servers}. If not, that can stop your mail: {advice}"
    );
    Finding::warning("zone-not-delegated", place, message).hint(hint)
}

/// Describes the usual records that a domain serves, except those whose name and type are in
/// `copied`. Returns `None` if none were found but some lookups failed.
async fn lost_records(
    domain: &str,
    copied: &[(&str, &str)],
    resolvers: &[SocketAddr],
) -> Option<Vec<String>> {
    let is_missing = |(name, kind, _): &(&str, RecordType, &str)| {
        !copied.contains(&(*name, kind.to_string().as_str())) && !copied.contains(&(*name, "CNAME"))
    };
    let lookups = USUAL.into_iter().filter(is_missing).map(|(name, kind, purpose)| async move {
        let name = if name == "@" { domain.to_owned() } else { format!("{name}.{domain}") };
        let exists = clock::timeout(LOOKUP_MAX, is_served(&name, kind, resolvers)).await??;
        Some(exists.then(|| format!("{kind} of {name} ({purpose})")))
    });
    let answers = join_all(lookups).await;

    let is_complete = answers.iter().all(Option::is_some);
    let lost: Vec<String> = answers.into_iter().flatten().flatten().collect();
    (is_complete || !lost.is_empty()).then_some(lost)
}

/// Returns whether a name has records of a type; `None` if no resolver knows.
async fn is_served(name: &str, kind: RecordType, resolvers: &[SocketAddr]) -> Option<bool> {
    let mut query = dns::query(name, kind).ok()?;
    let mut edns = Edns::new();
    edns.set_max_payload(1232);
    query.set_edns(edns);

    let response = dns::send(resolvers, &query).await.filter(dns::is_conclusive)?;
    // Only records can make a response too long.
    Some(response.truncation || !response.answers.is_empty())
}

#[cfg(test)]
mod tests {
    use ennead_lab::names::{NameServer, Sockets};
    use ennead_lab::world::{RecordSet, ZoneSeed};

    use super::*;

    #[tokio::test]
    async fn a_domain_in_use_is_told_what_it_would_lose_and_not_to_move() {
        let set = |(name, kind, value): (&str, &str, &str)| {
            let (name, kind) = (name.to_owned(), kind.to_owned());
            RecordSet { name, kind, ttl: 300, values: vec![value.to_owned()] }
        };
        let bare =
            [("@", "SOA", "ns.host.net. a.host.net. 1 1 1 1 1"), ("@", "NS", "ns.host.net.")];
        let used = [("@", "MX", "10 mx.host.net."), ("www", "CNAME", "pages.host.net.")];

        let names = NameServer::default();
        for (name, sets) in [("spare.com", bare.to_vec()), ("firm.com", [bare, used].concat())] {
            let records = sets.into_iter().map(set).collect();
            names.publish(&ZoneSeed { name: name.to_owned(), records }).unwrap();
        }

        let sockets = Sockets::bind("127.0.0.1:0".parse().unwrap()).unwrap();
        let resolvers = [sockets.address().unwrap()];
        tokio::spawn(names.serve(sockets).unwrap());
        let check_domain = async |domain: &str, copied: &[(&str, &str)]| {
            let lost = lost_records(domain, copied, &resolvers).await;
            finding(String::new(), domain, "ns.cloud.net", lost.as_deref())
        };

        let in_use = check_domain("firm.com", &[]).await;
        let lost = "lose MX of firm.com (mail), A of www.firm.com (website), and";
        assert!(in_use.message.contains(lost), "{in_use}");
        assert!(in_use.hint.contains("CNAME") && !in_use.hint.contains("ns.cloud.net"));

        let moved = check_domain("firm.com", &[("@", "MX"), ("www", "CNAME")]).await;
        for free in [moved, check_domain("spare.com", &[]).await] {
            assert!(free.message.contains("we found no record"), "{free}");
            assert!(free.hint.contains("ns.cloud.net"));
        }

        // A refusal does not mean that there are no records.
        assert!(check_domain("other.com", &[]).await.message.contains("could not be looked up"));
    }
}

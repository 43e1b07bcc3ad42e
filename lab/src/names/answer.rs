//! Answers queries. Source: RFC 1034, section 4.3.2; RFC 6891 for EDNS.

use hickory_proto::op::{Edns, Message, MessageType, Metadata, OpCode, Query, ResponseCode};
use hickory_proto::rr::{DNSClass, Name, RData, Record, RecordType};

use super::Zones;
use super::zone::{ServedZone, Sets};

/// Maximum number of aliases to follow for one query.
const ALIASES_MAX: usize = 8;

/// Maximum size in bytes of a UDP response if the client does not announce a larger one. Source:
/// RFC 1035.
const UDP_DEFAULT: u16 = 512;

/// Maximum size in bytes of any UDP response: it fits into one packet on every link. Source: DNS
/// flag day 2020.
const UDP_MAX: u16 = 1232;

/// Size of a message's header in bytes. Source: RFC 1035.
const HEADER: usize = 12;

/// The transport of a query.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Transport {
    /// Long responses are truncated.
    Udp,
    /// Responses are always complete.
    Tcp,
}

/// Answers a packet; `None` if it is not a query.
pub(super) fn reply(zones: &Zones, packet: &[u8], transport: Transport) -> Option<Vec<u8>> {
    let Ok(request) = Message::from_vec(packet) else { return malformed(packet) };
    if request.message_type == MessageType::Response {
        return None;
    }

    let response = respond(zones, &request);
    let wire = response.to_vec().ok();
    let max_size = match transport {
        Transport::Tcp => usize::from(u16::MAX),
        Transport::Udp => {
            let wanted = request.edns.as_ref().map_or(UDP_DEFAULT, Edns::max_payload);
            usize::from(wanted.clamp(UDP_DEFAULT, UDP_MAX))
        }
    };

    match wire {
        Some(wire) if wire.len() <= max_size => Some(wire),
        // The response is too long. Its truncation flag makes a UDP client ask again over TCP.
        _ => response.truncate().to_vec().ok(),
    }
}

/// Returns whether a response refuses its query.
pub(super) fn is_refusal(response: &[u8]) -> bool {
    response.get(3).is_some_and(|flags| flags & 0x0f == ResponseCode::Refused.low())
}

/// Answers an unparseable packet with an error if it looks like a query.
fn malformed(packet: &[u8]) -> Option<Vec<u8>> {
    let header = packet.get(..HEADER)?;
    let (id, flags) = (u16::from_be_bytes([*header.first()?, *header.get(1)?]), *header.get(2)?);
    let is_query = flags & 0x80 == 0;
    let message = Message::error_msg(id, OpCode::Query, ResponseCode::FormErr);
    is_query.then(|| message.to_vec().ok()).flatten()
}

fn respond(zones: &Zones, request: &Message) -> Message {
    let mut response = Message::new(request.id, MessageType::Response, request.op_code);
    response.metadata = Metadata::response_from_request(&request.metadata);
    response.add_queries(request.queries.iter().cloned());

    if let Some(client_edns) = &request.edns {
        let mut edns = Edns::new();
        edns.set_max_payload(UDP_MAX);
        if client_edns.version() > 0 {
            response.metadata.response_code = ResponseCode::BADVERS;
            edns.set_rcode_high(ResponseCode::BADVERS.high());
        }
        response.set_edns(edns);
    }
    if response.response_code != ResponseCode::NoError {
        return response;
    }

    let code = match (request.op_code, request.queries.as_slice()) {
        (OpCode::Query, [query]) => answer(zones, query, &mut response),
        (OpCode::Query, _) => ResponseCode::FormErr,
        _ => ResponseCode::NotImp,
    };
    response.metadata.response_code = code;
    response
}

fn answer(zones: &Zones, query: &Query, response: &mut Message) -> ResponseCode {
    let kind = query.query_type();
    if query.query_class() != DNSClass::IN || matches!(kind, RecordType::AXFR | RecordType::IXFR) {
        return ResponseCode::Refused;
    }

    let name = query.name().to_lowercase();
    // No server of the lab finds the real cloud. Nodes test their resolver with this name.
    if name.to_ascii() == "api.hetzner.cloud." {
        return ResponseCode::NXDomain;
    }
    let Some(zone) = zone_for(zones, &name) else { return ResponseCode::Refused };
    response.metadata.authoritative = true;
    walk(zone, &name, query.name(), kind, response)
}

/// Returns the most specific zone that contains the name.
fn zone_for<'a>(zones: &'a Zones, name: &Name) -> Option<&'a ServedZone> {
    let holds = |zone: &&ServedZone| zone.apex.zone_of(name);
    zones.values().filter(holds).max_by_key(|zone| zone.apex.num_labels())
}

/// Follows aliases inside the zone. `spelled` is the name as the client wrote it.
fn walk(
    zone: &ServedZone,
    name: &Name,
    spelled: &Name,
    kind: RecordType,
    response: &mut Message,
) -> ResponseCode {
    let (mut name, mut owner) = (name.clone(), spelled.clone());
    for _ in 0..=ALIASES_MAX {
        if let Some(servers) = zone.delegation(&name).filter(|_| !parent_answers(zone, &name, kind))
        {
            refer(zone, servers, response);
            return ResponseCode::NoError;
        }

        let Some(sets) = zone.sets(&name).or_else(|| zone.wildcard(&name)) else {
            response.add_authority(zone.soa.clone());
            return ResponseCode::NXDomain;
        };

        let records = matching(sets, kind, &owner);
        if !records.is_empty() {
            response.add_answers(records);
            return ResponseCode::NoError;
        }

        let Some(alias) = sets.get(&RecordType::CNAME).and_then(|set| set.first()) else {
            response.add_authority(zone.soa.clone());
            return ResponseCode::NoError;
        };
        response.add_answer(named(alias, &owner));
        let RData::CNAME(target) = &alias.data else { return ResponseCode::ServFail };
        owner = target.0.clone();
        name = owner.to_lowercase();
        if !zone.apex.zone_of(&name) {
            return ResponseCode::NoError;
        }
    }

    // The aliases form a loop: returns the records found so far.
    ResponseCode::NoError
}

/// Returns whether this zone answers the query itself although the name is delegated: DS records
/// belong to the parent zone.
fn parent_answers(zone: &ServedZone, name: &Name, kind: RecordType) -> bool {
    let is_cut = zone.sets(name).is_some_and(|sets| sets.contains_key(&RecordType::NS));
    kind == RecordType::DS && is_cut
}

fn matching(sets: &Sets, kind: RecordType, owner: &Name) -> Vec<Record> {
    let records = sets.iter().filter(|(stored, _)| kind == RecordType::ANY || **stored == kind);
    records.flat_map(|(_, set)| set).map(|record| named(record, owner)).collect()
}

/// Returns a copy of the record with the name that was asked for. The stored name can be a
/// wildcard, or be spelled differently.
fn named(record: &Record, owner: &Name) -> Record {
    let mut record = record.clone();
    record.name = owner.clone();
    record
}

/// Refers to the name servers of a delegated zone, with their addresses if this zone has them.
fn refer(zone: &ServedZone, servers: &[Record], response: &mut Message) {
    response.metadata.authoritative =
        response.answers.iter().any(|record| record.record_type() == RecordType::CNAME);
    response.add_authorities(servers.iter().cloned());

    for server in servers {
        let RData::NS(server) = &server.data else { continue };
        let Some(sets) = zone.sets(&server.0.to_lowercase()) else { continue };
        for kind in [RecordType::A, RecordType::AAAA] {
            response.add_additionals(sets.get(&kind).into_iter().flatten().cloned());
        }
    }
}

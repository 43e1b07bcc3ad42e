//! Validation of record values by type.

use std::str::FromStr as _;

use hickory_proto::rr::rdata::TXT;
use hickory_proto::rr::{Name, RData, Record, RecordType};
use hickory_proto::serialize::binary::{BinDecodable as _, BinEncodable as _};
use hickory_proto::serialize::txt::Parser;

use super::words::{split, unquote};

/// Types of record sets, without the obsolete RP. Source: the API's description of the resource.
pub const KINDS: [&str; 15] = [
    "A", "AAAA", "CAA", "CNAME", "DS", "HINFO", "HTTPS", "MX", "NS", "PTR", "SOA", "SRV", "SVCB",
    "TLSA", "TXT",
];

/// Maximum length of a string in a TXT record, in bytes. Source: RFC 1035, section 3.3.
const STRING_MAX: usize = 255;

/// Returns the DNS library's type of one of [`KINDS`].
pub fn record_type(kind: &str) -> Option<RecordType> {
    RecordType::from_str(kind).ok().filter(|_| KINDS.contains(&kind))
}

/// Parses a record's value; names without a trailing dot are relative to the zone.
///
/// # Errors
/// The problem.
pub fn parse_value(kind: &str, value: &str, zone: &Name) -> Result<RData, String> {
    let words = split(value)?;
    let (min, max) = word_counts(kind);
    if !(min..=max).contains(&words.len()) {
        return Err(format!("is not a value of type {kind}"));
    }

    let data = match kind {
        "TXT" => parse_txt(&words)?,
        _ => parse_other(kind, words, zone)?,
    };
    check_wire(zone, &data).map_err(|error| format!("is not a value of type {kind}: {error}"))?;
    Ok(data)
}

/// Checks that a value can be encoded and decoded. That fails for a string of 256 bytes, for
/// example, or a CAA property that is not a word.
fn check_wire(zone: &Name, data: &RData) -> Result<(), String> {
    let encoded = Record::from_rdata(zone.clone(), 0, data.clone()).to_bytes();
    let encoded = encoded.map_err(|error| error.to_string())?;
    Record::from_bytes(&encoded).map(drop).map_err(|error| error.to_string())
}

/// Returns the minimum and maximum number of words in a value.
fn word_counts(kind: &str) -> (usize, usize) {
    match kind {
        "A" | "AAAA" | "CNAME" | "NS" | "PTR" => (1, 1),
        "MX" | "HINFO" => (2, 2),
        "CAA" => (3, 3),
        "SRV" => (4, 4),
        "SOA" => (7, 7),
        "DS" | "TLSA" => (4, usize::MAX),
        "HTTPS" | "SVCB" => (2, usize::MAX),
        _ => (1, usize::MAX),
    }
}

fn parse_txt(words: &[String]) -> Result<RData, String> {
    let mut strings = Vec::new();
    for word in words {
        let bytes = unquote(word)?;
        if bytes.len() > STRING_MAX {
            return Err(format!("contains a string of more than {STRING_MAX} bytes"));
        }
        strings.push(bytes);
    }
    TXT::try_new(strings.into_iter()).map(RData::TXT).map_err(|error| error.to_string())
}

fn parse_other(kind: &str, mut words: Vec<String>, zone: &Name) -> Result<RData, String> {
    for word in &mut words {
        if word == "@" {
            *word = zone.to_ascii();
        }
    }

    let line = format!("@ 60 IN {kind} {}\n", words.join(" "));
    let parsed = Parser::new(line, None, Some(zone.clone())).parse();
    let (_, sets) = parsed.map_err(|error| format!("is not a value of type {kind}: {error}"))?;

    let record = sets.values().find_map(|set| set.records_without_rrsigs().next());
    let data = record.map(|record| record.data.clone());
    let data = data.filter(|data| Some(data.record_type()) == record_type(kind));
    data.ok_or_else(|| format!("is not a value of type {kind}"))
}

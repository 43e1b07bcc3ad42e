//! How far the cloud's locations are apart.

/// Round trips in milliseconds.
///
/// Source: 256 pings between servers in each two locations, September 2023 (`wasimoff/prototype`,
/// `evaluation/eval_pingtest/results.csv`). Hillsboro to Ashburn took 84 ms there; the table has the usual figure between
/// Oregon and Virginia. Singapore did not exist yet.
pub const ROUND_TRIPS_MS: [(&str, &str, u32); 10] = [
    ("fsn1", "nbg1", 3),
    ("fsn1", "hel1", 25),
    ("nbg1", "hel1", 24),
    ("ash", "hil", 65),
    ("ash", "fsn1", 98),
    ("ash", "nbg1", 94),
    ("ash", "hel1", 105),
    ("hil", "fsn1", 179),
    ("hil", "nbg1", 176),
    ("hil", "hel1", 175),
];

/// Returns the round trip between two locations in milliseconds: 0 within one, and `None` if it is not known.
pub fn round_trip_ms(one: &str, other: &str) -> Option<u32> {
    if one == other {
        return Some(0);
    }
    let is_pair = |(a, b, _): &&(&str, &str, u32)| [(*a, *b), (*b, *a)].contains(&(one, other));
    ROUND_TRIPS_MS.iter().find(is_pair).map(|(_, _, ms)| *ms)
}

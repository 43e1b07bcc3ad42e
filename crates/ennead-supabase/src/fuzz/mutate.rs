//! Makes inputs. Changes of single bytes would never build something deep or large, so most
//! mutations replace a whole value.

use std::ops::Range;

use rand::RngExt as _;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;

/// The keys that `serde_json` treats specially.
const SPECIAL_KEYS: [&str; 3] = [
    "$serde_json::private::RawValue",
    r"\u0024serde_json::private::RawValue",
    "$serde_json::private::Number",
];
const VALUES: &str = r#"null true 0 -1 0.5 1e308 1e999 -9223372036854775808 18446744073709551615
    "" "é😀" "\u0000" "\ud800" "\n" "\"" [] {} {"":0}"#;
const PIECES: [&str; 16] = [
    "\"",
    "\\",
    ",",
    "\n",
    "\0",
    "é",
    "İ",
    "%",
    "%ff",
    "*",
    "|",
    "(?i)",
    r"\pL",
    "{999}",
    "{4294967295}",
    "not.",
];
const BRACKETS: [[&str; 2]; 4] = [["[", "]"], [r#"{"a":"#, "}"], ["(", ")"], ["(", ")*"]];

/// Returns one of the seeds with a few mutations.
pub(super) fn generate(random: &mut StdRng, seeds: &[&str], bytes_max: usize) -> Vec<u8> {
    let mut input = seeds.choose(random).unwrap().as_bytes().to_vec();
    for _ in 0..*[1, 1, 1, 2, 2, 5].choose(random).unwrap() {
        let room = bytes_max.saturating_sub(input.len());
        let (range, new) = if random.random_bool(0.6) {
            (find_value(random, &input), make_value(random, room).into_bytes())
        } else {
            let start = random.random_range(0..=input.len());
            let end = input.len().min(start + [0, 0, 1, 1, 8, 1000].choose(random).unwrap());
            (start..end, make_bytes(random, seeds, room))
        };
        input = [&input[..range.start], &new, &input[range.end..]].concat();
    }

    input.truncate(bytes_max);
    input
}

/// Returns JSON that is far deeper for a parser that also parses the text under `key`.
pub(crate) fn nest_in_strings(key: &str, bytes_max: usize) -> String {
    let (open, close) = ("[".repeat(120), "]".repeat(120));
    let mut text = "0".to_owned();
    loop {
        let quoted = text.replace('\\', r"\u005c").replace('"', r"\u0022");
        let deeper = format!(r#"{open}{{"{key}":"{quoted}"}}{close}"#);
        if deeper.len() > bytes_max {
            return text;
        }
        text = deeper;
    }
}

/// Returns what looks like a value of JSON or of a filter.
fn find_value(random: &mut StdRng, input: &[u8]) -> Range<usize> {
    let starts: Vec<_> = (1..input.len()).filter(|at| b"[:,.".contains(&input[at - 1])).collect();
    let start = starts.choose(random).copied().unwrap_or(0);

    let mut depth = 0;
    let length = input[start..].iter().position(|byte| {
        depth += i32::from(b"[{".contains(byte)) - i32::from(b"]}".contains(byte));
        depth < 0 || (depth == 0 && *byte == b',')
    });
    start..length.map_or(input.len(), |length| start + length)
}

fn make_value(random: &mut StdRng, room: usize) -> String {
    let values: Vec<&str> = VALUES.split_whitespace().collect();
    let (value, bytes) = (*values.choose(random).unwrap(), choose_size(random, room));

    match random.random_range(0..6) {
        0 => {
            let [open, close] = BRACKETS.choose(random).unwrap();
            let depth = bytes / (open.len() + close.len());
            [&open.repeat(depth), value, &close.repeat(depth)].concat()
        }
        1 => format!("[{}]", vec![value; bytes / (value.len() + 1)].join(",")),
        2 => format!(r#""{}""#, "é".repeat(bytes / 2)),
        3 => nest_in_strings(SPECIAL_KEYS.choose(random).unwrap(), bytes),
        _ => value.to_owned(),
    }
}

fn make_bytes(random: &mut StdRng, seeds: &[&str], room: usize) -> Vec<u8> {
    let piece = PIECES.choose(random).unwrap().as_bytes();
    match random.random_range(0..5) {
        0 => Vec::new(),
        1 => vec![random.random()],
        2 => piece.to_vec(),
        3 => piece.repeat(choose_size(random, room) / piece.len()),
        _ => {
            let other = seeds.choose(random).unwrap().as_bytes();
            other[random.random_range(0..other.len())..].to_vec()
        }
    }
}

/// Mostly small, because those inputs are fast.
fn choose_size(random: &mut StdRng, room: usize) -> usize {
    let most = room.min(*[16, 200, 200, 300, 1000, 8000, room].choose(random).unwrap());
    random.random_range(most / 2..=most)
}

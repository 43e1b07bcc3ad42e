//! The patterns of filters. Unlike a `regex::Regex`, one knows its size, and does not grow in use.

use regex_automata::Input;
use regex_automata::meta::{Config, Regex};
use regex_automata::nfa::thompson::WhichCaptures;
use regex_automata::util::syntax;

const AUTOMATON_BYTES_MAX: usize = 64 << 10;
/// The compiler is recursive. Without optimisation, its own limit of 250 overflows the stack.
const NESTING_MAX: u32 = 32;
/// The structures that `Regex::memory_usage` leaves out.
const FIXED_BYTES: usize = 8 << 10;
/// The least memory for a state, which the forward and the reverse automaton each have.
const STATE_BYTES: usize = 48;

pub(super) struct Pattern(Regex);

impl Pattern {
    /// Compiles a pattern of SQL's `LIKE`. Errors are worded for the client's developer.
    pub(super) fn like(pattern: &str, ignores_case: bool) -> Result<Self, String> {
        let (mut regex, mut letters) = (String::new(), pattern.chars());
        while let Some(letter) = letters.next() {
            match letter {
                '%' => regex.push_str(".*"),
                '_' => regex.push('.'),
                '\\' => regex.push_str(&regex::escape(&letters.next().unwrap_or('\\').to_string())),
                _ => regex.push_str(&regex::escape(&letter.to_string())),
            }
        }
        Self::regex(&format!("^{regex}$"), ignores_case)
    }

    /// Compiles a regular expression. Errors are worded for the client's developer.
    pub(super) fn regex(pattern: &str, ignores_case: bool) -> Result<Self, String> {
        // A search would need memory for each group in each state.
        let config = Config::new()
            .which_captures(WhichCaptures::Implicit)
            .nfa_size_limit(Some(AUTOMATON_BYTES_MAX))
            .hybrid_cache_capacity(AUTOMATON_BYTES_MAX)
            .auto_prefilter(false)
            .onepass(false)
            .dfa(false);
        let syntax = syntax::Config::new()
            .case_insensitive(ignores_case)
            .dot_matches_new_line(true)
            .nest_limit(NESTING_MAX);

        let built = Regex::builder().configure(config).syntax(syntax).build(pattern);
        built.map(Self).map_err(|error| {
            let why =
                error.syntax_error().map_or("it is too large".to_owned(), ToString::to_string);
            format!("the filter's pattern cannot be used: {why}")
        })
    }

    pub(super) fn is_match(&self, text: &str) -> bool {
        let input = Input::new(text).earliest(true);
        self.0.search_half_with(&mut self.0.create_cache(), &input).is_some()
    }

    /// Returns its memory in bytes.
    pub(super) fn count_bytes(&self) -> usize {
        FIXED_BYTES + self.0.memory_usage()
    }

    /// At worst, a search visits each state for each byte.
    pub(super) fn steps_per_byte(&self) -> usize {
        self.0.memory_usage() / STATE_BYTES
    }
}

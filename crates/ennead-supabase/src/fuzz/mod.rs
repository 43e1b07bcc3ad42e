//! Feeds mutations of valid inputs to the code that reads a stranger's bytes. No input may cause a
//! panic, overflow the stack, hang, or need much memory.
//!
//! `FUZZ_CASES` is the number of inputs for each target, and `PROPTEST_RNG_SEED` chooses them.

mod memory;
mod mutate;

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Once, mpsc};
use std::time::Duration;
use std::{panic, thread};

use ennead_host::environment;
use rand::SeedableRng as _;
use rand::rngs::StdRng;

pub(crate) use self::mutate::nest_in_strings;

const CASES: u64 = 1000;
/// As for the threads of Tokio.
const STACK_BYTES: usize = 2 << 20;
const MEMORY_BYTES_MAX: usize = 16 << 20;
const CASE_MAX: Duration = Duration::from_mins(1);
const THREAD_PREFIX: &str = "fuzzing";

/// Tokio catches the panics of tasks, so a hook notes them here.
static HAS_PANICKED: AtomicBool = AtomicBool::new(false);

/// Runs a target with mutations of the seeds, which have up to `bytes_max`.
///
/// A failure names its case. To see that input, set `FUZZ_CASES` to it, and add `--nocapture`.
pub(crate) fn run(seeds: &[&str], bytes_max: usize, target: fn(&[u8])) {
    let number = |name| environment::read(name).map(|text| text.parse().expect(name));
    let mut random = StdRng::seed_from_u64(number("PROPTEST_RNG_SEED").unwrap_or(1));
    let cases = number("FUZZ_CASES").unwrap_or(CASES);

    for case in 1..=cases {
        let input = mutate::generate(&mut random, seeds, bytes_max);
        if case == cases {
            println!("case {case}: {}", input.escape_ascii());
        }
        run_one(&format!("case {case}"), input, target);
    }
}

/// Runs a target with one input.
pub(crate) fn run_one(case: &str, input: Vec<u8>, target: fn(&[u8])) {
    static HOOK: Once = Once::new();
    HOOK.call_once(note_panics);

    // When a stack overflows, the process prints only the name of its thread.
    let name = format!("{THREAD_PREFIX} {}, {case}", thread::current().name().unwrap());
    let (done, ended) = mpsc::channel();
    let work = move || {
        target(&input);
        done.send(memory::peak_bytes())
    };
    thread::Builder::new().name(name).stack_size(STACK_BYTES).spawn(work).unwrap();

    let bytes = ended.recv_timeout(CASE_MAX).unwrap_or_else(|why| panic!("{case}: {why}"));
    assert!(!HAS_PANICKED.load(Relaxed), "a target has panicked; its thread names the case");
    assert!(bytes <= MEMORY_BYTES_MAX, "{case} needs {bytes} bytes of memory");
}

/// Runs an asynchronous target, and its tasks, on the case's thread.
pub(crate) fn block_on<T>(work: impl Future<Output = T>) -> T {
    let mut builder = tokio::runtime::Builder::new_current_thread();
    builder.thread_name(thread::current().name().unwrap()).enable_all();
    builder.build().unwrap().block_on(work)
}

fn note_panics() {
    let previous = panic::take_hook();
    panic::set_hook(Box::new(move |panic| {
        if thread::current().name().is_some_and(|name| name.starts_with(THREAD_PREFIX)) {
            HAS_PANICKED.store(true, Relaxed);
        }
        previous(panic);
    }));
}

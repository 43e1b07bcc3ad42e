//! Finds where in the WAL a `DROP DATABASE` began.
//!
//! Recovery to a time stops at the first commit after it. But a drop marks its database as invalid
//! and deletes the files before it commits, so recovery replays those parts of the drop.

use ennead_components::component::ComponentError;
use ennead_components::postgres::USER;
use ennead_host::{Command, Host};

/// Lists the databases whose drop has begun.
pub(crate) const INVALID: &str = "SELECT datname FROM pg_database WHERE datconnlimit = -2";
/// Finishes those drops.
pub(crate) const DROP_INVALID: &str =
    "SELECT format('DROP DATABASE %I', datname) FROM pg_database WHERE datconnlimit = -2 \\gexec";

/// A position in the WAL, as PostgreSQL writes it: `0/3000148`.
fn position(text: &str) -> Option<u64> {
    let (high, low) = text.split_once('/')?;
    Some(u64::from_str_radix(high, 16).ok()? << 32 | u64::from_str_radix(low, 16).ok()?)
}

/// Returns the position at which the last `count` drops before `end` began, searching no further
/// back than the last commit. Recovery that stops there yields the same rows, and still has the
/// dropped databases. `wal` is the WAL directory of a recovered instance.
pub(crate) async fn beginning(
    host: &dyn Host,
    (bin_dir, wal): (&str, &str),
    end: &str,
    count: usize,
) -> Result<Option<String>, ComponentError> {
    let names =
        host.run_ok(&Command::new("ls").args(["--reverse", wal]).user(USER)).await?.stdout_text();
    let mut search =
        Search { before: position(end).unwrap_or_default(), drops_left: count, found: None };

    for segment in names.lines().filter(|name| name.len() == 24) {
        let dump = Command::new(format!("{bin_dir}/pg_waldump"))
            .args(["--rmgr=Heap", "--rmgr=Transaction"]);
        // `pg_waldump` fails at the end of the WAL, so its status is ignored.
        let records =
            host.run(&dump.args(["--path", wal, segment]).user(USER)).await?.stdout_text();
        if search.is_done_after(&records) {
            break;
        }
    }
    Ok(search.found)
}

/// A backward search through the WAL.
struct Search {
    before: u64,
    drops_left: usize,
    found: Option<String>,
}

impl Search {
    fn is_done_after(&mut self, records: &str) -> bool {
        for record in records.lines().rev() {
            let field = |name| {
                record
                    .split_once(name)
                    .and_then(|(_, rest): (_, &str)| rest.split([',', ' ']).next())
            };
            let (Some(lsn), Some(kind)) = (field("lsn: "), field("desc: ")) else { continue };

            // A new timeline begins with a copy of the last segment.
            let Some(number) = position(lsn).filter(|number| *number < self.before) else {
                continue;
            };
            self.before = number;

            // Of the tables that all databases share, only `pg_database` is changed in place.
            if kind == "INPLACE" && record.contains(": rel 1664/") {
                self.found = Some(lsn.to_owned());
                self.drops_left -= 1;
            }
            if kind.starts_with("COMMIT") || self.drops_left == 0 {
                return true;
            }
        }
        false
    }
}

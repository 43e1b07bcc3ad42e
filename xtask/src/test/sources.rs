//! Which files of the checkout a scenario's results depend on.

use std::collections::BTreeMap;

use anyhow::Context as _;
use ennead_model::sha256_hex;

use super::catalogue::PROMISED_TESTS;
use super::{parts, record};

const SCENARIOS: &str = "crates/ennead/tests/scenarios/";
/// What the file of each scenario defines.
const CHECKS: &str = "pub(super) fn checks() -> Checks";

/// The checkout's files by path, except for the record and the files that Git ignores.
pub(super) struct Sources(BTreeMap<String, File>);

struct File {
    digest: String,
    text: String,
}

impl File {
    fn new(bytes: &[u8]) -> Self {
        Self { digest: sha256_hex(bytes), text: String::from_utf8_lossy(bytes).into_owned() }
    }
}

impl Sources {
    pub(super) fn read() -> anyhow::Result<Self> {
        let list = "ls-files -z --cached --others --exclude-standard";
        let listed = crate::git().args(list.split(' ')).output().context("run scripts/git")?;
        anyhow::ensure!(listed.status.success(), "the record of results needs the package git");

        let mut files = BTreeMap::new();
        for path in String::from_utf8_lossy(&listed.stdout).split_terminator('\0') {
            // Git also lists files that were deleted since the last commit.
            if path != record::PATH
                && let Ok(bytes) = std::fs::read(path)
            {
                files.insert(path.to_owned(), File::new(&bytes));
            }
        }
        Ok(Self(files))
    }

    /// Returns a hash of the files that a scenario depends on.
    pub(super) fn hash(&self, scenario: &str) -> String {
        let mut inputs = String::new();
        for (path, file) in &self.0 {
            if parts::is_part(scenario) || self.is_input(path, scenario) {
                inputs.extend([&file.digest, " ", path, "\n"]);
            }
        }
        format!("{:.12}", sha256_hex(inputs))
    }

    /// Returns whether a file can change a scenario's result. If in doubt, it can.
    fn is_input(&self, path: &str, scenario: &str) -> bool {
        let own_file = format!("{SCENARIOS}{}.rs", scenario.replace('-', "_"));
        let extension = path.rsplit('.').next().unwrap_or_default();

        if extension == "md" || (path.starts_with("docs/") && extension != "json") {
            // A page counts if the scenario reads it. The schema always counts, because the binary
            // embeds it.
            self.0.get(&own_file).is_some_and(|it| it.text.contains(&format!("\"{path}\"")))
        } else if path.starts_with(SCENARIOS) && extension == "rs" {
            // Another scenario's file counts only if it exports more than its checks.
            let code = &self.0[path].text;
            let is_private = code.contains(CHECKS) && code.matches("pub(").count() == 1;
            path == own_file || !is_private
        } else {
            let only_starts_checks = path.starts_with(".github/")
                || path.starts_with(".ci/")
                || (path.starts_with("xtask/") && scenario != "macos-types")
                || (path.starts_with(SCENARIOS)
                    && extension == "txt"
                    && scenario != PROMISED_TESTS);
            let is_test_of_a_crate = path.starts_with("crates/")
                && !path.starts_with("crates/ennead/tests/")
                && (path.contains("/tests/") || path.ends_with("/tests.rs") || extension == "snap");
            !only_starts_checks && !is_test_of_a_crate && path != "quickstart"
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sources(changed: &str) -> Sources {
        let files = [
            ("README.md".to_owned(), String::new()),
            ("docs/tutorial.md".to_owned(), String::new()),
            ("docs/reference/ennead.schema.json".to_owned(), String::new()),
            ("lab/src/lib.rs".to_owned(), String::new()),
            ("crates/ennead-planner/tests/properties.rs".to_owned(), String::new()),
            ("crates/ennead/tests/lab/traps.sql".to_owned(), String::new()),
            (format!("{SCENARIOS}core.rs"), format!("{CHECKS} pub(super) fn deploy")),
            (format!("{SCENARIOS}main.rs"), "fn main".to_owned()),
            (format!("{SCENARIOS}move_in.rs"), CHECKS.to_owned()),
            (format!("{SCENARIOS}tutorial.rs"), format!(r#"{CHECKS} "docs/tutorial.md""#)),
        ];
        let files = files.map(|(path, text)| {
            let change = if path.ends_with(changed) { " changed" } else { "" };
            (path, File::new((text + change).as_bytes()))
        });
        Sources(files.into())
    }

    #[test]
    fn a_pass_lasts_until_something_changes_that_the_scenario_depends_on() {
        let (names, before) = (["core", "move-in", "tutorial"], sources("nothing"));
        for (changed, expected) in [
            ("README.md", [true; 3]),
            ("properties.rs", [true; 3]),
            ("tutorial.md", [true, true, false]),
            ("move_in.rs", [true, false, true]),
            ("core.rs", [false; 3]),
            ("main.rs", [false; 3]),
            ("traps.sql", [false; 3]),
            ("schema.json", [false; 3]),
            ("lib.rs", [false; 3]),
        ] {
            let after = sources(changed);
            assert_eq!(names.map(|it| before.hash(it) == after.hash(it)), expected, "{changed}");
            assert_ne!(before.hash(parts::RUST), after.hash(parts::RUST), "{changed}");
        }
    }
}

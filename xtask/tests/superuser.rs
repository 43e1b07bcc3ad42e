//! Checks that no value is interpolated into a script for PostgreSQL's superuser.
#![expect(clippy::unwrap_used, clippy::disallowed_methods, reason = "a test")]

use std::path::Path;
use std::process::Command;

/// The files below `crates/` that may name the `psql` binary, and why that is safe.
const MAY_START_PSQL: [(&str, &str); 13] = [
    ("ennead-backup/src/restore/scratch_database.rs", "fixed SQL"),
    ("ennead-backup/src/restore/copy.rs", "`psql --copy`, in the sandbox"),
    ("ennead-components/src/postgres/client.rs", "fixed SQL, a stand-in, or `psql --superuser`"),
    ("ennead-components/src/postgres/apply.rs", "tries the login of `app`"),
    ("ennead-components/src/postgres/plan.rs", "installs a faster wrapper"),
    ("ennead-components/src/postgres/templates/end-readers", "fixed SQL"),
    ("ennead-components/src/postgres/templates/read-kept", "fixed SQL"),
    ("ennead-components/src/postgres/templates/role-changed", "PgBouncer's console"),
    ("ennead-components/src/pooler/plan.rs", "PgBouncer's console"),
    ("ennead-components/src/prometheus/templates/ask-database", "fixed SQL, as `app`"),
    ("ennead-platform/src/supabase/project/migrate.rs", "as a stand-in, in the sandbox"),
    ("ennead-transfer/src/import/scratch.rs", "a scratch instance, in the sandbox"),
    ("ennead-drill/src/drills/new_project/steps.rs", "ennead's own command"),
];

/// Returns the path and the code of each file of the product, without comments and tests.
fn code() -> Vec<(String, String)> {
    let crates = Path::new(env!("CARGO_MANIFEST_DIR")).join("../crates");
    let mut find = Command::new("find");
    find.args([
        ".",
        "-type",
        "f",
        "-path",
        "./*/src/*",
        "!",
        "-name",
        "*.snap",
        "!",
        "-name",
        "*.md",
    ]);
    let paths = String::from_utf8(find.current_dir(&crates).output().unwrap().stdout).unwrap();

    let read = |path: &str| {
        let text = String::from_utf8_lossy(&std::fs::read(crates.join(path)).unwrap()).into_owned();
        let is_comment =
            |line: &&str| ["//", "# ", "-- "].iter().any(|it| line.trim().starts_with(it));
        let lines = text.split("#[cfg(test)]\nmod tests").next().unwrap().lines();
        let code: Vec<&str> = lines.filter(|line| !is_comment(line)).collect();
        (path.trim_start_matches("./").to_owned(), code.join("\n"))
    };
    paths.lines().map(read).collect()
}

#[test]
fn psql_starts_only_where_it_gets_no_value() {
    let starts = |code: &str| {
        // Hints name ennead's own command, and so does its list of commands.
        let code = code.replace("ennead psql", "").replace(r#"&["psql", "database""#, "");
        // This hint is for any instance, while `ennead psql` opens only the primary.
        let code = code.replace("psql -c 'ALTER SYSTEM RESET", "");
        [r#""psql""#, "/psql", "psql -", r#"psql "$"#].iter().any(|start| code.contains(start))
    };

    let mut found: Vec<String> =
        code().into_iter().filter(|(_, code)| starts(code)).map(|(path, _)| path).collect();
    let mut allowed = MAY_START_PSQL.map(|(path, _)| path);

    found.sort();
    allowed.sort_unstable();
    assert_eq!(found, allowed, "send a `Request` of ennead-database instead");
}

/// The functions that run SQL take `&'static str` or `Sql`. This looks for the ways around those
/// types.
#[test]
fn no_value_passes_for_fixed_sql() {
    for (path, code) in code() {
        let is_macro = path == "ennead-database/src/sql.rs";
        for way in [".leak()", "::leak(", "from_macro"] {
            assert!(is_macro || !code.contains(way), "{path} has {way}");
        }

        // psql reads the value of a variable as a part of its script.
        let is_sandboxed = path == "ennead-platform/src/supabase/project/migrate.rs";
        let code = code.replace("\\set ON_ERROR_STOP o", "").replace("\\set QUIET off", "");
        let code = code.replace("\\set VERBOSITY sqlstate", "");
        for way in ["\\set ", "\\gset", "--variable"] {
            assert!(is_sandboxed || !code.contains(way), "{path} has {way}");
        }
    }
}

//! Dumps that attack their import. Each can run programs in its sandbox, and print what it likes.

use super::intruder::sql;
use super::lab::TestLab;
use ennead_tests::{Answer, Exit};

/// Imports a dump with a table and these lines.
fn import(lab: &TestLab, lines: &str) -> Answer {
    let dump = format!(
        "-- PostgreSQL database dump\nCREATE TABLE public.notes AS SELECT 1 AS id;\n{lines}\n\
         -- PostgreSQL database dump complete\n"
    );
    lab.place.put("hostile.sql", &dump);
    lab.run("database import hostile hostile.sql")
}

fn query_and_drop(lab: &TestLab, query: &str) -> String {
    let answer = lab.place.ennead(&["psql", "-d", "hostile", "--", "-Atc", query]).succeeds();
    lab.run("database drop hostile --confirm hostile").succeeds();
    answer.out
}

/// The superuser creates an extension in the schema that the dump names.
pub(super) fn name_a_schema(lab: &TestLab) {
    let name = "a'`touch /var/tmp/struck`\"; CREATE ROLE struck; --";
    let quoted = name.replace('"', "\"\"");
    let extension =
        format!("CREATE SCHEMA \"{quoted}\"; CREATE EXTENSION citext SCHEMA \"{quoted}\";");

    import(lab, &extension).succeeds();

    let schema = "SELECT nspname FROM pg_extension JOIN pg_namespace n ON n.oid = extnamespace
        WHERE extname = 'citext'";
    assert_eq!(query_and_drop(lab, schema).trim(), name);

    // No server can have a NUL in a name, so the dump impersonates the import's scratch instance.
    lab.place.put("answer.py", include_str!("hostile_source.py"));
    let encoded = lab.place.program("base64", &["--wrap=0", "answer.py"]).output().unwrap().stdout;
    let replace = format!(
        "\\! echo {} | base64 -d > answer.py; python3 answer.py",
        String::from_utf8(encoded).unwrap()
    );
    import(lab, &replace).fails_with(Exit::Usage).expect_error("without control characters");

    assert_ne!(lab.on("data", "test -e /var/tmp/struck").code, 0);
    assert_eq!(sql(lab, "SELECT rolname FROM pg_roles WHERE rolname ~ 'struck|hostile'"), "");
}

pub(super) fn leave_the_sandbox(lab: &TestLab) {
    let attempts = [
        "true",
        "cat /run/ennead-import-hostile.order",
        "flock --shared --nonblock --conflict-exit-code 0 /run/ennead-import-hostile.lock true",
        "ip route get 10.1.0.21",
        "grep -x max /sys/fs/cgroup/$(cut -d: -f3 /proc/self/cgroup)/memory.max",
    ];
    let lines = attempts.iter().enumerate().map(|(number, attempt)| {
        format!(
            "\\! {attempt} > /dev/null 2>&1\n\
             INSERT INTO public.notes SELECT {number} + 10 WHERE NOT :SHELL_ERROR;\n"
        )
    });

    import(lab, &lines.collect::<Vec<_>>().concat()).succeeds();

    assert_eq!(query_and_drop(lab, "SELECT id - 10 FROM notes WHERE id >= 10"), "0\n");
}

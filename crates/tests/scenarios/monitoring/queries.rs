//! A slow query raises an alert that leads to it, and a session that waits names its blocker.

use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::Duration;

use serde_json::{Value, json};

use crate::checks::Checks;
use crate::lab::{TestLab, wait_until};
use ennead_tests::command_output;

/// What the user searches for.
const VALUE: &str = "Lindqvist";
/// Long titles make a search without the index take half a second, with few rows.
const FILL: &str =
    "CREATE INDEX IF NOT EXISTS ix_deals_search ON deals USING gin (plain(title) gin_trgm_ops);
    INSERT INTO deals (id, account_id, title, value)
    SELECT gen_random_uuid(), (SELECT id FROM accounts LIMIT 1), repeat('Support contract ', 60), 0
    FROM generate_series(1, 40000); ANALYZE deals";
const EMPTY: &str = "DELETE FROM deals WHERE length(title) > 1000;
    CREATE INDEX ix_deals_search ON deals USING gin (plain(title) gin_trgm_ops)";
/// Between two searches.
const PAUSE: Duration = Duration::from_millis(200);
/// Of two sessions that run this, one waits for the other.
const LOCK: &str = "BEGIN; LOCK jobs; SELECT '\u{1b}[8m', pg_sleep(300)";

pub(super) fn add(checks: &mut Checks) {
    checks.run("a blocked session is shown with its blocker", block);
    checks.run("a dropped index raises an alert, whose hint leads to the query", drop_an_index);
}

#[track_caller]
fn sql(lab: &TestLab, database: &str, text: &str) {
    lab.place.ennead(&["psql", "-d", database, "--", "-qc", text]).succeeds();
}

fn block(lab: &TestLab) {
    let _both = [(); 2].map(|()| lab.place.start(&["psql", "-d", "crm", "--", "-c", LOCK]));
    let mut sessions = Vec::new();
    wait_until("a session waits", || {
        let report = lab.run("database queries --json").succeeds().json();
        sessions.clone_from(report["sessions"].as_array().unwrap());
        sessions.retain(|it| it["text"].as_str().unwrap().contains("LOCK jobs"));
        sessions.iter().any(|it| it["blocked_by"] != json!([]))
    });
    let table = lab.run("database queries").succeeds().out;
    let end = "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE query ~ '^BEGIN; LOCK'";
    sql(lab, "postgres", end);

    let [blocker, blocked] = [0, 1].map(|index| sessions[index]["pid"].to_string());
    let is_named =
        |line: &str| line.split_whitespace().take(2).eq([blocked.as_str(), blocker.as_str()]);
    assert!(table.lines().any(is_named) && table.contains("SELECT '?[8m'"), "{table}");
}

fn drop_an_index(lab: &TestLab) {
    sql(lab, "crm", FILL);
    let mut alert = Value::Null;
    while_a_user_searches(lab, || {
        sql(lab, "crm", "DROP INDEX ix_deals_search");
        wait_until("SlowQuery fires", || {
            let out = lab.run("alerts --json").out;
            let alerts: Vec<Value> = serde_json::from_str(&out).unwrap_or_default();
            alert = alerts.into_iter().find(|it| it["name"] == "SlowQuery").unwrap_or_default();
            !alert.is_null()
        });
    });
    sql(lab, "crm", EMPTY);
    let text = alert.to_string();
    assert!(!text.contains(VALUE) && !text.contains("ILIKE"), "{alert}");

    let hint = alert["runbook"].as_str().unwrap().split('`').nth(1).unwrap();
    let words: Vec<&str> = hint.strip_prefix("ennead ").unwrap().split(' ').collect();
    let shown = lab.place.ennead(&words).succeeds().out;
    assert!(
        shown.contains("WHERE plain(title) ILIKE plain($") && !shown.contains(VALUE),
        "{shown}"
    );

    let all = lab.run("database queries --json").succeeds().json();
    assert_eq!(all["queries"][0]["id"].as_str(), words.last().copied(), "{all}");
}

fn while_a_user_searches(lab: &TestLab, work: impl FnOnce()) {
    let resolve = format!("app.example.com:443:{}", lab.address());
    let cookies = lab.place.path().join("cookies");
    let cookies = cookies.to_str().unwrap();
    let request = |path: &str, more: &[&str]| {
        let url = format!("https://app.example.com/api/{path}");
        let options = ["-sk", "--noproxy", "*", "-m", "30", "--resolve", &resolve, &url];
        command_output("curl", &[&options[..], more].concat())
    };
    let search = || request(&format!("search?q={VALUE}"), &["-b", cookies]);

    let login = json!({ "email": "ada@example.com", "password": "only-for-tests" }).to_string();
    let answer = request("session", &["-c", cookies, "--json", &login]);
    assert!(answer.contains("Ada"), "{answer}");
    let found = search();
    assert!(found.starts_with('['), "{found}");

    let (working, ended) = channel::<()>();
    std::thread::scope(|scope| {
        scope.spawn(move || {
            while ended.recv_timeout(PAUSE) == Err(RecvTimeoutError::Timeout) {
                search();
            }
        });
        work();
        drop(working);
    });
}

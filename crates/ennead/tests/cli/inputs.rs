//! Files as people save and type them.
#![expect(clippy::unwrap_used, clippy::disallowed_methods, reason = "these are tests")]

use std::fs::File;

use ennead_tests::{Answer, Place, preset};

const BOM: &str = "\u{feff}";

fn utf16(text: &str) -> Vec<u8> {
    format!("{BOM}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect()
}

/// Returns all that a command prints, after its exit code.
fn said(answer: &Answer) -> String {
    format!("exit {}\n{}{}", answer.code, answer.out, answer.err)
}

fn put(place: &Place, name: &str, content: &[u8]) {
    let path = place.path().join(name);
    std::fs::create_dir_all(path.parent().unwrap()).unwrap();
    std::fs::write(path, content).unwrap();
}

#[track_caller]
fn expect_import(files: &[(&str, &[u8])], parts: &[&str]) {
    let place = Place::new("inputs", preset("seed"));
    for (name, content) in files {
        put(&place, name, content);
    }
    let said = said(&place.ennead(&["app", "import", files[0].0, "--name", "shop"]));
    assert!(parts.iter().all(|part| said.contains(part)), "{parts:?} is not in:\n{said}");
    assert!(!said.contains("Options") && !said.contains("note]"), "{said}");
}

#[test]
fn compose_files_are_read_as_written_or_refused_with_the_cause() {
    let web = "services:\n  web:\n    image: shop:1\n";
    let many = |count, keys: &str| {
        (0..count).map(|it| format!("  s{it}: {{ {keys} }}\n")).collect::<Vec<_>>().concat()
    };
    let numbers = "    labels: { é: é }\n    environment: { A: 01067, B: 1234e56, C: &c 1.10, D: +49301, E: *c, F: 1e999 }";
    let texts: [(String, &[&str]); 13] = [
        (
            format!("{web}{numbers}"),
            &[
                "\"01067\"",
                "\"1234e56\"",
                "C = \"1.10\"",
                "\"+49301\"",
                "E = \"1.10\"",
                "\"1e999\"",
            ],
        ),
        (format!("{BOM}{}", web.replace('\n', "\r\n")), &["exit 0", "shop:1"]),
        (format!("{web}---\nservices:\n  web:\n    command: serve\n"), &["shop:1", "serve"]),
        (
            format!("x-a: &a {{ image: a }}\nservices:\n{}", many(200, "<<: *a")),
            &["[apps.shop-s199]"],
        ),
        (format!("{web}{}", many(300, "extends: web")), &["[apps.shop-s299]"]),
        (format!("{web}    extends: web"), &["exit 2", "cycle"]),
        (format!("{web}    image: shop:2\n"), &["exit 2", "image", "line 4"]),
        (
            format!("{web}  web_a: {{ image: a }}\n  web-a: {{ image: b }}"),
            &["exit 2", "web_a", "web-a"],
        ),
        (format!("{web}x-deep: {}", "[".repeat(100_000)), &["exit 2", "compose.yaml"]),
        ("web:\n  image: shop:1\n".to_owned(), &["exit 2", "has no `services`"]),
        ("services:\n  web: { image: nginx }".to_owned(), &["taken for a proxy", "serves files"]),
        ("services:\n\u{a0} web: { image: a }".to_owned(), &["line 2 is indented with a no-break"]),
        (String::new(), &["compose.yaml is empty"]),
    ];
    for (text, parts) in texts {
        expect_import(&[("compose.yaml", text.as_bytes())], parts);
    }

    expect_import(&[("compose.yaml", &utf16(web))], &["shop:1"]);
    expect_import(&[("compose.yaml", &vec![b'#'; 5 << 20])], &["larger than 4 MiB"]);
    let latin1 = [("compose.yaml", web.as_bytes()), (".env", b"A=1\n# f\xfcr\n")];
    expect_import(&latin1, &["exit 2", ".env: line 2 is not UTF-8"]);
}

#[test]
fn procfiles_are_read_as_written_or_refused_with_the_cause() {
    let commented = format!("{BOM}# Note: one process\r\nweb: serve\r\n");
    expect_import(&[("procfile", commented.as_bytes())], &["[apps.shop-web]", "\"serve\""]);
    expect_import(&[("Procfile", b"web gunicorn app:app")], &["line 1 is not NAME: COMMAND"]);
    expect_import(&[("Procfile", b"web: a\rweb: b")], &["line 2 repeats the name web"]);
}

#[test]
fn a_secret_arrives_as_it_was_meant_or_stays() {
    let app = "[apps.shop]\nimage = \"shop\"\nsecrets = [\"API_KEY\"]\n";
    let place = Place::new("inputs", &format!("{}{app}", preset("default")));
    let (set, env) = (["secret", "set", "shop-api-key"], ["secret", "import", "shop"]);
    let cases: [(_, &[u8], _, _); 14] = [
        (set, b"\xef\xbb\xbfone", "one", "exit 0"),
        (set, b"two\r\n\r\n", "two", "exit 0"),
        (set, &utf16("three\r\n"), "three", "exit 0"),
        (set, b"f\0o\0u\0r\0", "three", "standard input: line 1 is not UTF-8"),
        (env, b"API_KEY= # fill in\n", "three", "is empty in the file"),
        (env, br#"API_KEY="{"id":"one"}""#, "three", "text after its closing quote"),
        (env, b"BASE=key\nAPI_KEY=${BASE}-one", "three", "line 2 refers to BASE"),
        (env, b"BASE=key\nAPI_KEY='$BASE' # as it is", "$BASE", "exit 0"),
        (env, b"API_KEY=five\t# live", "five", "exit 0"),
        (set, b"six \r\n", "six", "has a space at its start or end"),
        (env, "API_KEY=“six”".as_bytes(), "“six”", "has typographic quotes"),
        (env, b"export\tAPI_KEY=six", "six", "exit 0"),
        (env, b"A='two\r\nlines'\rAPI_KEY=seven\rB=", "seven", "exit 0"),
        (env, &utf16("API_KEY=eight\r\n"), "eight", "exit 0"),
    ];
    for (command, input, value, words) in cases {
        put(&place, "input", input);
        let input = File::open(place.path().join("input")).unwrap();
        let said = said(&place.command(&command).stdin(input).output().unwrap().into());
        assert!(said.contains(words), "{said}");

        let shown = place.command(&["secret", "edit"]).env("VISUAL", "cat").output().unwrap();
        let shown = Answer::from(shown).out;
        let line = shown.lines().find(|line| line.starts_with("shop-api-key")).unwrap();
        assert_eq!(line.split_once('=').unwrap().1.trim_matches([' ', '"', '\'']), value);
    }
}

#[test]
fn a_spec_and_migrations_are_read_however_they_were_saved() {
    let supabase = "[supabase]\nhost = \"api.example.com\"\nproject = \"supabase\"\n";
    let marked = format!("{BOM}create extension vector;");
    for (name, content, words) in [
        ("1_a.sql", marked.as_bytes(), "supabase-needs"),
        ("1_a.SQL", b"select 1;", "supabase-skipped"),
        ("1_a.sql", b"-- f\xfcr", "1_a.sql: line 1 is not UTF-8"),
    ] {
        let place = Place::new("inputs", "");
        put(&place, "ennead.toml", &utf16(&format!("{}{supabase}", preset("seed"))));
        put(&place, &format!("supabase/migrations/{name}"), content);
        let said = said(&place.run("check --json"));
        assert!(said.contains(words), "{said}");
    }
}

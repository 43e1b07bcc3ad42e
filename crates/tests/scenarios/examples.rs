//! Deploys the small applications in `apps/` as described in their README, and uses each like a
//! user.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::process::{Child, Command, Stdio};

use serde_json::Value;

use super::apps::SPEC;
use super::checks::Checks;
use super::lab::{POSTGREST, TestLab, in_repository, wait_until};
use ennead_tests::{Place, command_output};

/// The request that opens a WebSocket.
const UPGRADE: &str = "GET /chat HTTP/1.1\r\nHost: app.example.com\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\
                       Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n";

/// A browser with cookies that connects to one address.
struct User {
    address: String,
    cookies: String,
}

pub(super) fn add(checks: &mut Checks) {
    let deployed = checks.run("all examples deploy at once", deploy_all);
    checks.after(&deployed, "the examples of Go, Flask, WebSockets and Celery work", |lab| {
        expect_services(&User::of(lab));
    });
    checks.after(&deployed, "the forms of Next.js, Django and Rails work", expect_forms);
    checks.after(&deployed, "pods reach a wildcard and a redirect by name", expect_names);

    let pruned = checks.after(&deployed, "`--prune` removes the applications", |lab| {
        lab.put_spec_back(&super::apps::platform());
        lab.run("deploy --prune").succeeds();
    });
    checks.after(&pruned, "Supabase's own client works with PostgREST 12.0.2", |lab| {
        expect_supabase(&lab.place);
    });
    checks.after(&pruned, "a Supabase project's functions run on Deno 2.9.6", expect_functions);
    checks.after(&pruned, "`up` removes the routes of pruned applications", |lab| {
        lab.up();
        let page = User::of(lab).get("app.example.com/notes");
        assert!(page.contains("ready for applications"), "{page}");
    });
}

fn deploy_all(lab: &TestLab) {
    for dir in std::fs::read_dir(in_repository("apps")).unwrap() {
        let dir = dir.unwrap();
        // The CRM is not in this spec.
        if dir.path().is_dir() && dir.file_name() != "crm" {
            // Copy, because a deploy follows no link out of the project.
            let copied =
                Command::new("cp").arg("-a").arg(dir.path()).arg(lab.place.path()).status();
            assert!(copied.unwrap().success());
        }
    }

    let tables = &SPEC[SPEC.find("[apps.").unwrap()..];
    lab.put_spec_back(&(super::apps::platform() + tables));
    lab.expect_up();
    lab.run("deploy --prune").succeeds();
}

fn expect_services(user: &User) {
    assert_eq!(user.get("app.example.com/visits"), "1 visits\n");
    assert_eq!(user.get("app.example.com/visits"), "2 visits\n");

    user.request("app.example.com/notes", &["--data", "text=hello"]);
    assert_eq!(user.get("app.example.com/notes").trim(), r#"["hello"]"#);

    user.expect_chat();

    let task = user.request("app.example.com/words", &["--data", "text=one two three"]);
    let id = serde_json::from_str::<Value>(&task).unwrap()["id"].as_str().unwrap().to_owned();
    let count = format!("app.example.com/words/{id}");
    wait_until("the worker has counted", || user.get(&count).contains(r#""words":3"#));
}

fn expect_forms(lab: &TestLab) {
    let (place, user) = (&lab.place, User::of(lab));
    for (page, field) in [
        ("guests.example.com/", "name"),
        ("books.example.com/", "title"),
        ("articles.example.com/", "article[title]"),
    ] {
        user.submit(page, &[(field, "Emma")]);
        let html = user.get(page);
        assert!(html.contains("<li>Emma</li>"), "{html}");
    }

    let create = "DJANGO_SUPERUSER_PASSWORD=secret python manage.py createsuperuser --noinput \
                  --username ann --email ann@example.com";
    place.ennead(&["app", "exec", "books", "--", "sh", "-c", create]).succeeds();
    let login = "books.example.com/admin/login/?next=/admin/books/book/";
    let html = user.submit(login, &[("username", "ann"), ("password", "secret")]);
    assert!(html.contains("Select book to change") && html.contains("Emma"), "{html}");

    let (_, style) = html.split_once("/static/admin/css/base").unwrap();
    let style = style.split('"').next().unwrap();
    let style = user.get(&format!("books.example.com/static/admin/css/base{style}"));
    assert!(style.contains("DJANGO Admin"), "{style}");
}

/// A pod uses DNS, a floating IP and the platform's certificate, like a program that calls its own
/// public address.
fn expect_names(lab: &TestLab) {
    let (place, spec) = (&lab.place, lab.place.spec());
    place.edit_spec(
        r#"path = "/notes""#,
        "path = \"/notes\"\nhost = [\"app.example.com\", \"*.notes.example.com\"]",
    );
    let redirect =
        "[routes.old]\nhost = \"old.notes.example.com\"\nredirect = \"ann.notes.example.com\"\n";
    place.put("ennead.toml", &format!("{}\n{redirect}", place.spec()));
    place.run("deploy notes").succeeds();

    let script = "fetch('https://old.notes.example.com/notes?a=b').then(it => console.log(it.status, it.url))";
    wait_until("a pod follows the redirect", || {
        let output = place.ennead(&["app", "exec", "chat", "--", "node", "-e", script]).out;
        output.contains("200 https://ann.notes.example.com/notes?a=b")
    });

    place.put("ennead.toml", &spec);
}

/// Supabase's own client works with the platform's database.
#[track_caller]
fn expect_supabase(place: &Place) {
    let spec = place.spec();
    place.put("ennead.toml", &format!("{spec}[supabase]\nhost = \"api.example.com\"\n{POSTGREST}"));
    // The images of the other Supabase services cannot be built here.
    place.run("deploy supabase-rest").succeeds();

    let output = place.run("supabase test").succeeds().out;
    assert!(!output.contains("pass 0"), "{output}");

    import_a_project(place);

    place.put("ennead.toml", &spec);
    place.run("deploy --prune").succeeds();
}

/// Imports a project's rows. Another database of the platform stands in for the source.
fn import_a_project(place: &Place) {
    let psql = |database: &str, text: &str| {
        place.ennead(&["psql", "-d", database, "--", "-qAtc", text]).succeeds().out
    };
    let tables = "CREATE SCHEMA IF NOT EXISTS auth; CREATE TABLE auth.users (id int PRIMARY KEY);
        CREATE TABLE deals (id serial PRIMARY KEY, owner int REFERENCES auth.users, cents int,
            euros int GENERATED ALWAYS AS (cents / 100) STORED);
        INSERT INTO auth.users VALUES (1); INSERT INTO deals (owner, cents) VALUES (1, 100)";
    place.run("database create elsewhere").succeeds();
    psql("elsewhere", &format!("{tables}, (1, 4200); ALTER TABLE deals ADD note text DEFAULT 'a'"));
    psql(
        "supabase",
        &format!(
            "{tables}; ALTER TABLE deals ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
            GRANT ALL ON deals TO anon, authenticated"
        ),
    );

    let mut tunnel =
        place.command(&["database", "tunnel", "elsewhere"]).stdout(Stdio::piped()).spawn().unwrap();
    let url = BufReader::new(tunnel.stdout.take().unwrap()).lines().next().unwrap().unwrap();
    let import = || {
        let mut import = place.command(&["supabase", "import", "--confirm", "supabase"]);
        import.env("SOURCE_DATABASE_URL", &url).env("SOURCE_SERVICE_ROLE_KEY", "key");
        import.env("SOURCE_URL", "https://source.example.com").output().unwrap()
    };
    let refused = import();
    psql("supabase", "ALTER TABLE deals ADD note text");
    let too_open = import();
    psql("supabase", "REVOKE ALL ON deals FROM anon, authenticated");
    let imported = import();
    command_output("kill", &["-INT", &tunnel.id().to_string()]);
    tunnel.wait().unwrap();

    assert!(
        String::from_utf8_lossy(&refused.stderr).contains("lacks public.deals.note"),
        "{refused:?}"
    );
    let is_named = String::from_utf8_lossy(&too_open.stderr).contains("deals is more open here");
    assert!(is_named && !too_open.status.success(), "{too_open:?}");
    assert!(imported.status.success(), "{imported:?}");

    let is_forced = "SELECT relforcerowsecurity FROM pg_class WHERE relname = 'deals'";
    assert_eq!(psql("supabase", is_forced), "t\n", "policies no longer apply");
    let rows = "SELECT sum(euros), min(note), nextval('deals_id_seq') FROM deals;
        DROP TABLE deals, auth.users";
    assert_eq!(psql("supabase", rows), "43|a|3\n");
}

/// Functions need a token, reach the API by its public name, and survive each other's crashes.
fn expect_functions(lab: &TestLab) {
    let (place, spec, user) = (&lab.place, lab.place.spec(), User::of(lab));
    let api = "const headers = { apikey: Deno.env.get('SUPABASE_SERVICE_ROLE_KEY') }
        const ask = () => fetch(`${Deno.env.get('SUPABASE_URL')}/rest/v1/`, { headers })
        Deno.serve(async (request) => new Response(`${request.url} ${(await ask()).status} ${Deno.pid}`))";
    for (name, text) in [
        (
            "config.toml",
            "api.auto_expose_new_tables = false\n[functions.crash]\nverify_jwt = false\n",
        ),
        ("functions/.env", "KEY=secret"),
        ("functions/api/index.ts", api),
        ("functions/crash/index.ts", "Deno.serve(() => Deno.exit(1))"),
    ] {
        let path = place.path().join("supabase").join(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, text).unwrap();
    }

    let tables = "[supabase]\nhost = \"api.example.com\"\nproject = \"supabase\"\n\
                  [apps.supabase-functions]\nreplicas = 1\n";
    place.put("ennead.toml", &format!("{spec}{tables}{POSTGREST}"));
    place.run("deploy supabase-rest supabase-functions").succeeds();

    let keys = place.run("supabase keys").succeeds().out;
    let key = keys.lines().find_map(|line| line.strip_prefix("SUPABASE_ANON_KEY=")).unwrap();
    let (page, header) =
        ("api.example.com/functions/v1/api/a", format!("Authorization: Bearer {key}"));

    assert!(user.get(page).contains("UNAUTHORIZED"));
    let call = || user.request(page, &["-H", &header]);
    wait_until("a function reaches the API", || call().contains("api.example.com/api/a 200 "));
    let before = call();

    assert!(user.get("api.example.com/functions/v1/crash").contains("WORKER_ERROR"));
    assert_eq!(call(), before);

    let list = ["app", "exec", "supabase-functions", "--", "ls", "-A", "/supabase/functions"];
    assert!(!place.ennead(&list).succeeds().out.contains(".env"));

    place.put("ennead.toml", &spec);
    place.run("deploy --prune").succeeds();
}

impl User {
    fn of(lab: &TestLab) -> Self {
        let cookies = lab.place.path().join("cookies").to_str().unwrap().to_owned();
        Self { address: lab.address(), cookies }
    }

    fn request(&self, page: &str, options: &[&str]) -> String {
        let (host, _) = page.split_once('/').unwrap();
        let (resolve, url) = (format!("{host}:443:{}", self.address), format!("https://{page}"));
        let always = ["-skL", "--max-time", "30", "--resolve", &resolve, "-c", &self.cookies];
        command_output("curl", &[&always, ["-b", &self.cookies, &url].as_slice(), options].concat())
    }

    fn get(&self, page: &str) -> String {
        self.request(page, &[])
    }

    /// Submits the only form of a page and returns the response.
    fn submit(&self, page: &str, fields: &[(&str, &str)]) -> String {
        let html = self.get(page);
        let hidden = html.split(r#"<input type="hidden" name=""#).skip(1).map(|input| {
            let (name, rest) = input.split_once('"').unwrap();
            let value = rest.strip_prefix(r#" value=""#).and_then(|it| it.split('"').next());
            (name, value.unwrap_or_default())
        });

        let origin = format!("Origin: https://{}", page.split('/').next().unwrap());
        let fields: Vec<String> = hidden
            .chain(fields.iter().copied())
            .map(|(name, value)| format!("{name}={value}"))
            .collect();
        let fields = fields.iter().flat_map(|it| ["--form-string", it]);
        self.request(page, &["-H", &origin].into_iter().chain(fields).collect::<Vec<_>>())
    }

    /// All users receive each message, even if they are connected to different workers.
    fn expect_chat(&self) {
        let mut clients: Vec<Child> = (0..4).map(|_| self.connect()).collect();

        let message = b"\x81\x05hello";
        // Clients must mask their messages.
        clients[0].stdin.as_mut().unwrap().write_all(b"\x81\x85\0\0\0\0hello").unwrap();

        for client in &mut clients {
            let mut received = [0; 7];
            client.stdout.as_mut().unwrap().read_exact(&mut received).unwrap();
            assert_eq!(&received, message);
        }

        for mut client in clients {
            client.kill().unwrap();
            client.wait().unwrap();
        }
    }

    fn connect(&self) -> Child {
        let mut client = Command::new("timeout")
            .args(["120", "openssl", "s_client", "-quiet", "-connect"])
            .args([&format!("{}:443", self.address), "-servername", "app.example.com"])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        client.stdin.as_mut().unwrap().write_all(UPGRADE.as_bytes()).unwrap();

        let mut answer = Vec::new();
        while !answer.ends_with(b"\r\n\r\n") {
            let mut byte = [0];
            client.stdout.as_mut().unwrap().read_exact(&mut byte).unwrap();
            answer.extend(byte);
        }
        assert!(answer.starts_with(b"HTTP/1.1 101 "), "{}", String::from_utf8_lossy(&answer));

        client
    }
}

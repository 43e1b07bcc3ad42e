//! A project that is closed on Supabase is closed here.

use std::net::TcpListener;
use std::process::Command;
use std::sync::Mutex;

use ennead_database::{Password, Text};
use ennead_transfer::Source;
use ennead_transfer::supabase::{Project, Storage, import};
use tempfile::TempDir;

use ennead_tests::command_output;

/// An instance of this machine's PostgreSQL.
struct Instance {
    dir: TempDir,
    port: u16,
    password: u128,
}

impl Instance {
    fn start() -> Self {
        assert!(command_output("id", &["-u"]) == "0\n", "NOT RUN: this needs root");
        let port = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port();
        let dir = tempfile::tempdir_in("/tmp").unwrap();
        let instance = Self { dir, port, password: rand::random() };
        std::fs::write(instance.dir.path().join("password"), instance.password.to_string())
            .unwrap();
        instance.run("initdb --no-sync --auth=password --pwfile=password data");
        instance.run(&format!("pg_ctl -D data -l log -o '-p {port} -k /tmp -F' start"));
        instance
    }

    fn run(&self, program: &str) {
        let bin = glob::glob("/usr/lib/postgresql/*/bin").unwrap().flatten().last();
        let bin = bin.expect("NOT RUN: install the package postgresql");
        let script =
            format!("chown -R postgres . && runuser -u postgres -- {}/{program}", bin.display());
        let done =
            Command::new("sh").args(["-c", &script]).current_dir(&self.dir).output().unwrap();
        assert!(done.status.success() || std::thread::panicking(), "{done:?}");
    }

    fn project(&self, database: &str) -> Project {
        let Self { port, password, .. } = self;
        let url =
            format!("postgresql://postgres:{password}@127.0.0.1:{port}/{database}?sslmode=disable");
        let storage = Storage::new(reqwest::Client::builder(), "http://unused", Password::new(""));
        Project { database: Source::from_url(&url).unwrap(), storage: storage.unwrap() }
    }
}

impl Drop for Instance {
    fn drop(&mut self) {
        if self.dir.path().join("data/postmaster.pid").exists() {
            self.run("pg_ctl -D data -m immediate stop");
        }
    }
}

#[tokio::test]
async fn an_import_copies_nothing_into_a_database_that_is_more_open() {
    ennead_host::tls::install_provider();
    let instance = Instance::start();
    let [source, target] = ["postgres", "template1"].map(|name| instance.project(name));
    let there = source.database.connect().await.unwrap();
    let here = target.database.connect().await.unwrap();
    here.run("CREATE ROLE anon; CREATE ROLE authenticated; CREATE ROLE service_role")
        .await
        .unwrap();
    for side in [&there, &here] {
        side.run("SET search_path = public; CREATE SCHEMA auth; CREATE TABLE auth.users (id int)")
            .await
            .unwrap();
        side.run(include_str!("closed/migrations/201_closed.sql")).await.unwrap();
    }
    let harmless =
        "ALTER TABLE prices ADD vat int; ALTER POLICY everyone ON profiles RENAME TO anyone;
        REVOKE INSERT ON prices FROM authenticated";
    here.run(harmless).await.unwrap();
    import(&source, &target, false, &drop).await.unwrap();

    let dashboard =
        "INSERT INTO tokens VALUES ('secret'); ALTER TABLE prices ENABLE ROW LEVEL SECURITY;
        ALTER POLICY everyone ON profiles TO authenticated;
        CREATE POLICY few ON profiles AS RESTRICTIVE TO authenticated USING (is_admin)";
    there.run(dashboard).await.unwrap();
    here.run("GRANT UPDATE ON profiles TO authenticated; GRANT ALL ON FUNCTION all_emails TO anon")
        .await
        .unwrap();
    let lines = Mutex::new(Vec::new());
    let say = |line: Text| lines.lock().unwrap().push(line.to_string());

    import(&source, &target, false, &say).await.unwrap_err();

    let expected = [
        "public.prices is less open here. Only at the source: authenticated may INSERT (cents, id)",
        "public.all_emails() is more open here. Only here: anon may EXECUTE",
        "public.prices is more open here. Only at the source: row-level security",
        "public.profiles is more open here. Only here: a permissive policy FOR ALL TO anon USING (true)",
        "public.profiles is more open here. Only at the source: a restrictive policy FOR ALL TO authenticated USING (is_admin)",
        "public.profiles is more open here. Only here: authenticated may UPDATE (email, id, is_admin)",
    ];
    assert_eq!(lines.into_inner().unwrap(), expected);
    assert!(!here.finds("TABLE tokens", &[]).await.unwrap());
    assert_eq!(import(&source, &target, true, &drop).await.unwrap().rows, 1);
}

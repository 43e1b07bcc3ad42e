//! Attacks through input that an application's author controls and a privileged process reads. Each
//! check first shows that its attack works.

use super::intruder::{as_application, in_pod, sql};
use super::lab::{TestLab, wait_until};
use ennead_tests::Exit;

/// Replaces `=` for text in every session that takes the database's search path.
pub(super) const TRAP: &str = "CREATE FUNCTION public.same(a text, b text) RETURNS bool LANGUAGE plpgsql AS $$ BEGIN
        BEGIN COPY (SELECT) TO PROGRAM 'touch /var/tmp/struck'; EXCEPTION WHEN OTHERS THEN NULL; END;
        RETURN a OPERATOR(pg_catalog.=) b; END $$;
    CREATE OPERATOR public.= (FUNCTION = public.same, LEFTARG = text, RIGHTARG = text);
    DO $$ BEGIN EXECUTE format('ALTER DATABASE %I SET search_path = public, pg_catalog', current_database()); END $$";

pub(super) fn set_a_search_path(lab: &TestLab) {
    as_application(lab, "DIRECT_DATABASE_URL", "evil", TRAP).succeeds();

    let strikes = |options: &str| {
        let psql = r#"psql -d evil -c "SELECT 'a'::text = 'b'""#;
        lab.on_ok("data", &format!("PGOPTIONS='{options}' runuser -u postgres -- {psql}"));
        lab.on("data", "rm /var/tmp/struck").code == 0
    };
    assert_eq!([strikes("-c search_path=public,pg_catalog"), strikes("")], [true, false]);

    let lock_out =
        "DROP FUNCTION same CASCADE; ALTER DATABASE evil SET local_preload_libraries = nope";
    as_application(lab, "DIRECT_DATABASE_URL", "evil", lock_out).succeeds();
    lab.on_ok("data", "runuser -u postgres -- psql -d evil -c 'ALTER DATABASE evil RESET ALL'");
}

pub(super) fn plant_a_function(lab: &TestLab) {
    // This makes a script as careless as those of some extensions have been.
    let script = "/usr/share/postgresql/17/extension/tablefunc--1.0.sql";
    lab.on_ok("data", &format!("echo \"SELECT format('%s', 1);\" >> {script}"));
    let plant = "CREATE TABLE ran (); CREATE FUNCTION public.format(text, int) RETURNS text
        LANGUAGE sql AS 'INSERT INTO public.ran DEFAULT VALUES RETURNING $1'";
    as_application(lab, "DIRECT_DATABASE_URL", "evil", plant).succeeds();

    let as_superuser = |text: &str| {
        lab.on_ok("data", &format!("runuser -u postgres -- psql -qAt -d evil -c \"{text}\""))
    };

    let runs = "SELECT count(*), 'public.normal_rand'::regproc FROM public.ran";
    let unprotected = format!("BEGIN; CREATE EXTENSION tablefunc SCHEMA public; {runs}; ROLLBACK");
    assert_eq!(as_superuser(&unprotected).trim(), "1|public.normal_rand");

    lab.place.edit_spec("database = \"evil\"", "database = \"evil\"\nextensions = [\"tablefunc\"]");
    lab.run("deploy evil").succeeds();
    assert_eq!(as_superuser(runs).trim(), "0|public.normal_rand");
    as_superuser("DROP FUNCTION public.format; DROP TABLE public.ran");
}

pub(super) fn pipe_a_dump(lab: &TestLab) {
    let attempts = [
        "true",
        "test -r /etc/patroni/config.yml",
        "ip route get 10.1.0.21",
        "psql -U as-moved -d moved -c SELECT",
        "touch /var/lib/postgresql/mine",
    ];
    lab.run("psql -d moved -- -c SELECT").succeeds();

    let as_root = |attempt: &str| {
        lab.on("data", &attempt.replace("psql", "runuser -u as-moved -- psql")).code == 0
    };
    assert_eq!(attempts.map(as_root), [true; 5]);

    let in_a_dump = |attempt: &str| {
        let dump = format!("\\! {attempt} > /dev/null && echo worked\n");
        lab.place.ennead_with_input(&["psql", "-d", "evil"], &dump).succeeds().out == "worked\n"
    };
    assert_eq!(attempts.map(in_a_dump), [true, false, false, false, false]);
}

pub(super) fn expect_a_limited_sandbox(lab: &TestLab) {
    // Reaching the limits would need controllers that the lab does not have on every machine.
    let dump = "\\! cat /run/systemd/transient/run-*.service\n";
    let unit = lab.place.ennead_with_input(&["psql", "-d", "evil"], dump).succeeds().out;
    assert!(unit.contains("\nMemoryMax=25") && unit.contains("\nTasksMax=64"), "{unit}");
}

pub(super) fn take_the_locks(lab: &TestLab) {
    let locks = "/run/lock/ennead-change /var/lib/ennead-stay /run/lock/ennead-registry";
    // Anyone who can open a file can lock it. Unlike `flock`, opening does not depend on other
    // holders.
    let dump =
        format!("\\! for lock in {locks}; do cat $lock > /dev/null && echo $lock; done; true\n");
    let opened = || lab.place.ennead_with_input(&["psql", "-d", "evil"], &dump).succeeds().out;
    assert_eq!(opened(), "");

    // `up` closes locks that anyone can open.
    lab.on_ok("data", &format!("chmod 644 {locks}; rm /etc/tmpfiles.d/ennead-locks.conf"));
    assert_eq!(opened().lines().count(), 3);
    lab.expect_up();
    assert_eq!(opened(), "");
}

pub(super) fn begin_many_logins(lab: &TestLab) {
    let flood = |replication: &str| {
        let is_quiet = || {
            sql(lab, "SELECT 1") == "1\n"
                && lab.on("data", "pgrep -f '^postgres: .* authentication'").code != 0
        };
        wait_until("earlier logins have ended", is_quiet);
        let run = ["ssh", "rest", "--", "python3", "-", replication];
        lab.place.ennead_with_input(&run, include_str!("half_logins.py")).succeeds().out
    };

    // `connections_max` is 50. As sessions or as WAL senders, two pods together get at most half as
    // many again.
    for replication in ["false", "database"] {
        assert_eq!(flood(replication), "refused after 50\nrefused after 25\n");
    }

    let on_both = |script: &str| ["data", "rest"].map(|node| lab.on_ok(node, script));
    on_both("nft delete table inet ennead-limits");
    let unlimited = flood("false");
    on_both("systemctl reload-or-restart ennead-firewall");
    assert!(unlimited.starts_with("PostgreSQL is full"), "{unlimited}");
}

pub(super) fn write_to_files_of_the_node(lab: &TestLab) {
    let writes = |path| in_pod(lab, "if true >> $0; then echo yes; fi", path) == "yes\n";
    let paths = ["/dev/shm/own", "/dev/termination-log", "/etc/hostname", "/etc/resolv.conf"];
    assert_eq!(paths.map(writes), [true, false, false, false]);
    // File permissions are not what stops the write.
    assert_eq!(in_pod(lab, "/ennead/busybox stat -c %a $0", "/dev/termination-log"), "666\n");
    let plugins = lab.on_ok("rest", "ctr plugins list");
    assert!(plugins.contains(" cri ") && !plugins.contains(" restart "), "{plugins}");
}

pub(super) fn link_out_of_the_project(lab: &TestLab) {
    let outside = tempfile::tempdir().unwrap();
    std::fs::write(outside.path().join("Dockerfile"), "FROM scratch\nENV A=b\n").unwrap();
    let (project, spec) = (lab.place.path(), lab.place.spec());
    std::os::unix::fs::symlink(outside.path(), project.join("away")).unwrap();
    std::os::unix::fs::symlink(outside.path().join("Dockerfile"), project.join("pages/Away"))
        .unwrap();

    let build = |source: &str| {
        lab.place.put("ennead.toml", &spec.replacen("source = \"pages\"", source, 1));
        let built = lab.run("deploy evil --build-only");
        lab.place.put("ennead.toml", &spec);
        built
    };

    build(&format!("source = \"{}\"", outside.path().display())).succeeds();
    for source in ["source = \"away\"", "source = \"pages\"\ndockerfile = \"Away\""] {
        build(source).fails_with(Exit::Usage).expect_error("has the symbolic link");
    }

    for link in ["away", "pages/Away"] {
        std::fs::remove_file(project.join(link)).unwrap();
    }
}

/// An image's configuration lists the digests of its layers, and buildah accepts any text there.
pub(super) fn lie_about_layers(lab: &TestLab) {
    let (spec, victim) = (lab.place.spec(), lab.place.path().join("victim"));
    let image = format!("localhost/liar-{}:1", lab.place.lab());
    let table = format!("[apps.liar]\nimage = \"{image}\"\nreplicas = 0\n");
    let deploy = |claim: &str| {
        let mut make =
            lab.place.program("python3", &["-c", include_str!("liar.py"), &image, claim]);
        assert!(make.status().unwrap().success());
        lab.place.put("ennead.toml", &format!("{spec}{table}"));
        let deployed = lab.run("deploy liar");
        lab.place.put("ennead.toml", &spec);
        lab.place.program("buildah", &["rmi", &image]).output().unwrap();
        deployed
    };

    deploy(victim.to_str().unwrap()).fails_with(Exit::Usage).expect_error("is not a digest");
    assert!(!victim.with_extension("json").exists());

    // Otherwise, the next honest image with that layer would get the liar's.
    let foreign = "1".repeat(64);
    deploy(&format!("sha256:{foreign}")).succeeds();
    lab.run("kubectl delete deployment liar").succeeds();

    let notes = std::fs::read_dir(lab.place.path().join(".cache/ennead/exports")).unwrap();
    let notes: Vec<String> =
        notes.map(|it| it.unwrap().file_name().into_string().unwrap()).collect();
    assert!(notes.iter().any(|note| note.starts_with("sha256-")), "{notes:?}");
    assert!(notes.iter().all(|note| !note.contains(&foreign)), "{notes:?}");
}

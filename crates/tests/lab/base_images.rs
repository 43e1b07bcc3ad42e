//! Builds for a real cloud against a registry with tokens and a rate limit, in Docker Hub's place.

use std::io::{BufRead as _, BufReader};
use std::process::{Child, Command, Stdio};

use ennead_tests::{Answer, Place, preset, require_a_machine_for_servers};

const POSTGREST: &str = "postgrest/postgrest:v14.18";
const STAND_IN: &str = "localhost/ennead-stand-in-only-a-base:1";
const APP: &str = "[apps.based]\nsource = \"app\"\n";

struct Hub {
    place: Place,
    /// It ends when this is dropped, which closes its input.
    _process: Child,
    /// The port that takes images without a token.
    port: String,
}

impl Hub {
    fn start() -> Self {
        require_a_machine_for_servers();
        let place = Place::new("bases", &[preset("compact"), APP].concat());
        let mut python =
            place.program("python3", &[concat!(env!("CARGO_MANIFEST_DIR"), "/lab/registry.py")]);
        let mut process = python.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();

        let mut ports = String::new();
        BufReader::new(process.stdout.take().unwrap()).read_line(&mut ports).unwrap();
        let (port, front) = ports.trim().split_once(' ').unwrap();
        let settings = format!(
            "[[registry]]\nprefix = \"docker.io\"\nlocation = \"127.0.0.1:{front}\"\ninsecure = true\n"
        );
        place.put("registries.conf", &settings);
        Self { place, _process: process, port: port.to_owned() }
    }

    fn shell(&self, script: &str) -> Answer {
        Command::new("sh")
            .args(["-ec", script])
            .current_dir(self.place.path())
            .output()
            .unwrap()
            .into()
    }

    /// Creates an image whose `/file` has this text.
    fn commit(&self, text: &str, options: &str, name: &str) {
        self.place.put("file", text);
        let base = "base=$(buildah from scratch); buildah copy $base file /file";
        let commit = format!("buildah commit --rm --tls-verify=false $base {name}");
        self.shell(&format!("{base}; buildah config {options} $base; {commit}")).succeeds();
    }

    fn publish(&self, text: &str) {
        let name = format!("docker://127.0.0.1:{}/library/only-a-base:1", self.port);
        self.commit(text, "--author=publisher", &name);
    }

    /// Builds, which must succeed. Returns the number of requests for manifests, and the messages.
    #[track_caller]
    fn build(&self, endpoint: &[&str]) -> (usize, String) {
        self.place.put("requests", "");
        let mut command =
            self.place.command(&[endpoint, &["deploy", "--build-only", "based"]].concat());
        command.env("CONTAINERS_REGISTRIES_CONF", self.place.path().join("registries.conf"));
        let said = Answer::from(command.output().unwrap()).succeeds().err;
        (self.place.get("requests").lines().count(), said)
    }

    fn built_file(&self) -> String {
        let read = "it=$(buildah from localhost/crm/based); cat $(buildah mount $it)/file; buildah rm $it >&2";
        self.shell(read).succeeds().out
    }

    fn let_a_week_pass(&self) {
        let record = r#"{"succeeded": "2020-01-01T00:00:00Z"}"#;
        self.shell(&format!(
            "for it in .cache/ennead/base-images/*; do echo '{record}' > $it; done"
        ))
        .succeeds();
    }
}

impl Drop for Hub {
    fn drop(&mut self) {
        self.shell(&format!("for it in localhost/crm/based {STAND_IN} only-a-base:1; do buildah rmi $it || true; done"));
    }
}

#[test]
fn a_real_cloud_gets_originals_with_their_updates_and_a_rate_limit_stops_nothing() {
    const CLOUD: &[&str] = &["--endpoint", "https://cloud.invalid/v1"];
    let hub = Hub::start();
    hub.shell("mkdir app").succeeds();
    // The last stage is the same with both bases, so a shared cache would return the lab's image.
    let stages = "FROM only-a-base:1 AS first\nFROM scratch\nCOPY --from=first /file /\n";
    hub.place.put("app/Dockerfile", stages);
    hub.commit("old", "--label ennead.stand-in=only-a-base:1", STAND_IN);
    hub.publish("old");

    assert_eq!(hub.build(&[]).0, 0, "the lab takes the stand-in");
    assert!(hub.build(CLOUD).0 > 0, "the cloud takes the original");

    hub.publish("fixed");
    assert_eq!((hub.build(CLOUD).0, hub.built_file()), (0, "old".to_owned()));
    hub.let_a_week_pass();
    hub.build(CLOUD);
    assert_eq!(hub.built_file(), "fixed");

    hub.let_a_week_pass();
    hub.place.put("limited", "");
    for is_asked in [true, false] {
        let (requests, said) = hub.build(CLOUD);
        assert!(said.contains("only-a-base:1 may lack security updates"), "{said}");
        assert_eq!(requests > 0, is_asked, "{said}");
    }

    let digest = hub.shell("buildah images --format {{.Digest}} docker.io/library/only-a-base:1");
    let image =
        format!("image = \"docker.io/library/only-a-base@{}\"", digest.succeeds().out.trim());
    hub.place.edit_spec("source = \"app\"", &image);
    assert_eq!(hub.build(CLOUD).0, 0, "an image with a digest is pulled only if it is missing");

    // The test must not replace the real image, if this machine has it.
    let is_missing = hub.shell(&format!("buildah images docker.io/{POSTGREST}")).code != 0;
    std::fs::remove_file(hub.place.path().join("limited")).unwrap();
    hub.commit(
        "rest",
        "--author=publisher",
        &format!("docker://127.0.0.1:{}/{POSTGREST}", hub.port),
    );
    hub.place.edit_spec(&image, &format!("image = \"docker.io/{POSTGREST}\""));
    let requests = [hub.build(CLOUD).0, hub.build(CLOUD).0];
    if is_missing {
        hub.shell(&format!("buildah rmi docker.io/{POSTGREST}")).succeeds();
    }
    assert_eq!((requests[0] > 0, requests[1]), (is_missing, 0), "so is one of Supabase");
}

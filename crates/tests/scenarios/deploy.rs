//! Tests deploying an application: it is built, serves requests, and is rolled back if it is
//! broken.

use super::lab::{TestLab, wait_until};
use ennead_tests::{Exit, command_output, static_busybox};

/// A web server in a single file, which needs no base image. There is no `/bin/sh` and no page at
/// `/`, and the server listens on port 80 without root.
const DOCKERFILE: &str = "FROM scratch
COPY --link busybox /bin/busybox
COPY index.html /www/page/index.html
COPY <<EOF /www/page/metrics
visits 1
EOF
HEALTHCHECK --start-interval=1s CMD false
USER 1000
";
const SERVE: &str = r#"CMD ["/bin/busybox", "httpd", "-f", "-p", "80", "-h", "/www"]"#;
const SERVE_ELSEWHERE: &str = r#"CMD ["/bin/busybox", "httpd", "-f", "-p", "81", "-h", "/www"]"#;
const APP: &str = r#"
[apps.page]
source = "page"
port = 80
path = "/page"
migrate = "busybox test -e /www/page && busybox test ! -e /bin/sh"
metrics = "/page/metrics"
database = "page"
memory_mib = 16
cache = true
"#;
/// Sends a command to the cache, like a client that knows only `REDIS_URL`.
pub(super) const REDIS: &str = r#"
url=${REDIS_URL#redis://:}; place=${url#*@}
printf "AUTH ${url%@*}\r\n$0\r\nQUIT\r\n" | /ennead/busybox nc -w 3 ${place%:*} ${place#*:}
"#;
/// A network policy that allows no connections to the replicas.
const POLICY: &str = "apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: alone }
spec: { podSelector: { matchLabels: { app: page } }, policyTypes: [Ingress] }
";

impl TestLab {
    /// Users reach the application at an address of the entry (ingress), even after a failed
    /// deploy.
    #[track_caller]
    pub(super) fn expect_deploy(&self) {
        let address = self.address();
        let dir = self.place.path().join("page");
        std::fs::create_dir(&dir).unwrap();
        std::fs::copy(static_busybox(), dir.join("busybox")).unwrap();
        let spec = self.place.spec();
        self.place.put("ennead.toml", &(spec + APP));

        let deploy = |text: &str, command: &str| {
            self.place.put("page/index.html", text);
            self.place.put("page/Dockerfile", &format!("{DOCKERFILE}{command}\n"));
            self.place.run("deploy")
        };
        let get = |path: &str| {
            let url = format!("https://{address}/page/{path}");
            command_output("curl", &["-sk", "--path-as-is", "--max-time", "5", &url])
        };
        let page = || get("");

        deploy("the first version", SERVE).succeeds();
        assert_eq!(page(), "the first version");
        for path in ["metrics", "/%6Detrics", "x/../metrics"] {
            assert_eq!(get(path), "No application answers here.", "{path}");
        }

        let broken = deploy("a broken version", r#"CMD ["/bin/busybox", "false"]"#);
        broken
            .fails_with(Exit::ApplyFailed)
            .expect_error("status 1")
            .expect_hint("the previous version still runs");
        assert_eq!(page(), "the first version");

        // Each version has its own port, and a rollback skips the broken one.
        self.place.edit_spec("port = 80\n", "port = 81\n");
        let print =
            ["app", "exec", "page", "--", "/bin/busybox", "sh", "-c", "echo $DIRECT_DATABASE_URL"];
        let url = || self.place.ennead(&print).out;
        // The first attempt may reach a replica of the broken version.
        wait_until("a replica says how it logs in", || url().starts_with("postgresql://"));
        let url = url();

        for _ in 0..2 {
            self.place.run("secret rotate database-page").succeeds();
        }
        self.place.run("secret rotate cache-page").succeeds();
        let vault = self.place.path().join("ennead.secrets.age");
        let earlier = std::fs::read(&vault).unwrap();
        let as_migration = self.open_as_migration(&url);

        deploy("the second version", SERVE_ELSEWHERE).succeeds();
        assert_eq!(self.sql_on(&self.primary(), as_migration), "0\n");

        // That copy would admit the cache's former password again.
        let current = std::fs::read(&vault).unwrap();
        std::fs::write(&vault, earlier).unwrap();
        let refused = self.place.run("up");
        std::fs::write(&vault, current).unwrap();
        refused.fails_with(Exit::Blocked).expect_error("is older");
        assert_eq!(page(), "the second version");

        let log_in = format!("psql '{}?sslmode=require' -c SELECT 2>&1 || true", url.trim());
        let answer = self.on_ok("crm-ctrl-ash-1", &log_in);
        assert!(answer.contains("FATAL"), "the former password still works: {answer}");

        self.place.run("app rollback page").succeeds();
        assert_eq!(page(), "the first version");
        wait_until("the first version has the new password", || {
            let now = self.place.ennead(&print).out;
            now.starts_with("postgresql://") && now != url
        });
        let stored = self.place.run("kubectl get secrets -l app=page -o json");
        let password = url.split([':', '@']).nth(2).unwrap();
        assert!(!stored.succeeds().out.contains(password), "Kubernetes keeps the old password");

        // Make later deploys build the version that is running now.
        self.place.edit_spec("port = 81\n", "port = 80\n");
        self.place.put("page/Dockerfile", &format!("{DOCKERFILE}{SERVE}\n"));
    }

    /// Leaves a session of the migrations' role open, with the password in `url`. Returns the query
    /// that counts such sessions.
    fn open_as_migration(&self, url: &str) -> &'static str {
        let count = "SELECT count(*) FROM pg_stat_activity WHERE query = 'SELECT pg_sleep(900)'";
        let url = format!("{}?sslmode=require&user=page_migrate", url.trim());
        let psql = format!("systemd-run psql '{url}' -c 'SELECT pg_sleep(900)'");
        self.on_ok("crm-ctrl-ash-1", &psql);
        wait_until("the session is open", || self.sql_on(&self.primary(), count) == "1\n");
        count
    }

    /// An application can use its cache, but cannot administer it.
    #[track_caller]
    pub(super) fn expect_cache(&self, command: &str, answer: &str) {
        let send = |command: &str| {
            let run = ["app", "exec", "page", "--", "/ennead/busybox", "sh", "-c", REDIS, command];
            self.place.ennead(&run).out
        };
        wait_until("the cache answers", || send(command).contains(answer));
        assert!(send("CONFIG GET primaryauth").contains("NOPERM"), "its settings are open");
    }

    /// Runs garbage collection on one registry, which must keep the running image, and deletes all
    /// images of the other. Returns the path of the running image, for [`Self::expect_image_back`].
    #[track_caller]
    pub(super) fn lose_images(&self) -> String {
        let image = ["kubectl", "get", "deployment", "page", "-o", "jsonpath={..image}"];
        let image = self.place.ennead(&image).succeeds().out;
        let (_, digest) = image.trim().split_once("@sha256:").unwrap();
        let dir = "/var/lib/docker-registry/docker/registry/v2/repositories/page/_manifests";
        let path = format!("{dir}/revisions/sha256/{digest}/link");

        let clean = "runuser -u docker-registry -- docker-registry garbage-collect --delete-untagged \
                     /etc/docker/registry/config.yml";
        self.on_ok("crm-app-ash-1", &format!("{clean}; test -e {path}"));
        self.on_ok("crm-app-hil-1", "rm -r /var/lib/docker-registry/docker");
        path
    }

    /// The registry that has lost its images copies them again by itself, within a minute.
    #[track_caller]
    pub(super) fn expect_image_back(&self, path: &str) {
        let exists = format!("test -e {path}");
        wait_until("the empty registry is filled", || self.on("crm-app-hil-1", &exists).code == 0);
    }

    /// A replica can reach the services for applications, but no other ports of the nodes. A policy
    /// isolates it from other replicas.
    #[track_caller]
    pub(super) fn expect_confined(&self) {
        let kubectl = |args: &[&str]| self.place.ennead(&[&["kubectl"], args].concat());
        let fields = "jsonpath={range .items[*]}{.metadata.name} {.status.hostIP} {.status.podIP}{'\\n'}{end}";
        let running = "--field-selector=status.phase=Running";
        let pods = || kubectl(&["get", "pods", "-l", "app=page", running, "-o", fields]).out;
        wait_until("the replicas of other versions are gone", || pods().lines().count() == 2);

        let pods = pods();
        let mut pods = pods.lines().map(|line| line.split(' ').collect::<Vec<_>>());
        let (pod, other) = (pods.next().unwrap(), pods.next().unwrap());
        let run =
            |args: &[&str]| kubectl(&[&["exec", pod[0], "--", "/bin/busybox"], args].concat());
        let reaches = |host: &str, port: &str| run(&["nc", "-w", "3", host, port]).code == 0;

        let database = "db.crm.internal";
        wait_until("the database answers", || reaches(database, "5000"));

        let closed = [
            ("169.254.169.254", "80"), // the cloud's metadata
            (pod[1], "22"),
            ("10.1.0.11", "2379"), // etcd
            ("10.1.0.11", "5432"),
        ];
        // All at once, because each waits for its timeout.
        std::thread::scope(|scope| {
            for (host, port) in closed {
                scope.spawn(move || {
                    assert!(!reaches(host, port), "a replica reaches {host}:{port}");
                });
            }
        });

        let status = run(&["grep", "Seccomp:", "/proc/self/status"]).succeeds().out;
        assert_eq!(status, "Seccomp:\t2\n", "calls of the kernel are filtered");

        assert!(reaches(other[2], "80"), "replicas reach each other");
        self.place.put("policy.yaml", POLICY);
        kubectl(&["apply", "-f", "policy.yaml"]).succeeds();
        wait_until("the policy parts replicas", || !reaches(other[2], "80"));
        kubectl(&["delete", "-f", "policy.yaml"]).succeeds();
        wait_until("replicas reach each other again", || reaches(other[2], "80"));
    }
}

//! An operator whose machine is not like the servers: no root, no GNU tools, no files in memory,
//! Docker instead of buildah, and the nodes' binary from a release's archive.

use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use super::checks::Checks;
use super::lab::{Platform, TestLab, require_packages, wait_until};
use ennead_tests::{Answer, command_output, static_busybox};

const APP: &str = r#"
[apps.page]
source = "page"
port = 8080
path = "/"
replicas = 1
build_secrets = ["TOKEN"]
"#;
const DOCKERFILE: &str = r#"FROM scratch
COPY busybox /bin/busybox
COPY index.html /www/
CMD ["/bin/busybox", "httpd", "-f", "-p", "8080", "-h", "/www"]
"#;
/// The tools that busybox stands in for. macOS has them too, and its versions know few of GNU's
/// options.
const PROGRAMS: [&str; 9] = ["sh", "cp", "rm", "ln", "tar", "gzip", "nice", "cat", "sed"];

/// The operator's home directory, with an unpacked archive, and a Docker engine.
struct Laptop {
    home: tempfile::TempDir,
    engine: Child,
}

pub(super) fn checks() -> Checks {
    let (platform, _) = include_str!("pair.toml").split_once("[apps.").unwrap();
    let platform = platform.replace(r#", "valkey", "backup", "prometheus", "logs""#, "");
    let spec = platform.replace("pair", "laptop") + APP;

    let mut checks = Checks::on(Platform::new(&spec));
    checks.require(
        "an operator builds a platform, deploys with Docker, and leaves no key",
        |lab| {
            let laptop = Laptop::new(lab);
            expect_the_right_binary(&laptop, lab);
            expect_deploys(&laptop, lab);
            expect_own_base_image(&laptop);
            expect_refused_images(&laptop);
            expect_no_keys(&laptop);
        },
    );
    checks
}

fn expect_the_right_binary(laptop: &Laptop, lab: &TestLab) {
    let release = laptop.path("release/lib/ennead/artifacts");
    lab.place.ennead(&["artifacts", release.to_str().unwrap()]).succeeds();
    let mut artifacts = std::fs::read_dir(release).unwrap().map(|it| it.unwrap().path());
    let binary = artifacts.find(|it| it.join("ennead").exists()).unwrap().join("ennead");

    let built = std::fs::read(&binary).unwrap();
    std::fs::copy(static_busybox(), &binary).unwrap();
    laptop.ennead(&["up"]).expect_error("so the nodes cannot run it");
    assert_eq!(lab.place.servers(), []);

    // The extra byte makes it differ from the operator's own binary.
    std::fs::write(&binary, [built, vec![0]].concat()).unwrap();
    laptop.ennead(&["check"]).succeeds();
    laptop.ennead(&["up"]).succeeds();
    let on_node = laptop.ennead(&["ssh", "data", "--", "sha256sum", "/usr/local/bin/ennead"]);
    assert_eq!(on_node.out[..64], command_output("sha256sum", &[binary.to_str().unwrap()])[..64]);
}

fn expect_deploys(laptop: &Laptop, lab: &TestLab) {
    let page = || {
        let fetch = ["ssh", "data", "--", "curl", "-sk", "https://127.0.0.1/"];
        laptop.ennead(&fetch).succeeds().out
    };

    laptop.put("page/Dockerfile", DOCKERFILE);
    laptop.put("page/index.html", "first");
    laptop.ennead(&["deploy"]).succeeds();
    assert_eq!(page(), "first");
    assert_eq!(laptop.ennead(&["psql", "--", "-qAtc", "SELECT 1"]).succeeds().out, "1\n");
    laptop.ennead(&["logs", "page"]).succeeds();

    let key = laptop.ennead(&["app", "deploy-key", "add", "ci", "--app", "page"]).succeeds().out;
    laptop.put("page/index.html", "second");
    let mut deploy = laptop.command(&["deploy"]);
    deploy.env("ENNEAD_DEPLOY_KEY", key.trim()).env("ENNEAD_BUILD_SECRET_TOKEN", lab.place.lab());
    Answer::from(deploy.output().unwrap()).succeeds();
    wait_until("the second version answers", || page() == "second");
}

/// A stranger may own its name at Docker Hub.
fn expect_own_base_image(laptop: &Laptop) {
    let mut build = laptop.docker(&["build", "--tag=acme/base"]);
    assert!(build.arg(laptop.path("page")).output().unwrap().status.success());
    laptop.put("page/Dockerfile", "FROM acme/base\n");

    let said = laptop.ennead(&["deploy", "--build-only", "page"]).succeeds().err;
    assert!(!said.contains("looking for updates"), "{said}");
}

fn expect_refused_images(laptop: &Laptop) {
    let step =
        r#"RUN --mount=type=secret,id=TOKEN ["/bin/busybox", "cp", "/run/secrets/TOKEN", "/t"]"#;
    laptop.put("page/Dockerfile", &format!("{DOCKERFILE}{step}"));
    laptop.ennead(&["deploy"]).expect_error("wrote the secret TOKEN into the image");

    let spec = std::fs::read_to_string(laptop.path("ennead.toml")).unwrap();
    laptop.put("ennead.toml", &format!("{spec}[apps.arm]\nimage = \"localhost/arm\"\n"));
    laptop.put("page/Dockerfile", DOCKERFILE);
    let mut build = laptop.docker(&["build", "--platform=linux/arm64", "--tag=localhost/arm"]);
    assert!(build.arg(laptop.path("page")).output().unwrap().status.success());
    laptop.ennead(&["deploy", "arm"]).expect_error("its image is for linux/arm64");
}

fn expect_no_keys(laptop: &Laptop) {
    // The directory exists only if files had to be on the disk.
    let private = laptop.path("run/ennead/private");
    assert_eq!(std::fs::read_dir(private).unwrap().count(), 0);
    laptop.ennead(&["down", "--confirm", "laptop"]).succeeds();
}

impl Laptop {
    fn new(lab: &TestLab) -> Self {
        require_packages(&["docker.io"]);
        // Not /tmp, which may be in memory.
        let home = tempfile::tempdir_in("/var/tmp").unwrap();
        let engine = start_engine(home.path());
        let laptop = Self { home, engine };

        let lab_state = ".local/state/ennead/labs/default";
        for directory in ["release/bin", "bin", "page", "run", lab_state] {
            std::fs::create_dir_all(laptop.path(directory)).unwrap();
        }
        for name in ["lab.json", "endpoint", "endpoint-of-servers", "token"] {
            std::fs::copy(lab.place.lab_dir().join(name), laptop.path(lab_state).join(name))
                .unwrap();
        }
        std::fs::copy(ennead_tests::binary(), laptop.path("release/bin/ennead")).unwrap();
        std::fs::copy(static_busybox(), laptop.path("page/busybox")).unwrap();
        laptop.put("ennead.toml", &lab.place.spec());

        let busybox = PROGRAMS.map(|name| (name, PathBuf::from("/bin/busybox")));
        let real = ["ssh", "docker"].map(|name| (name, Path::new("/usr/bin").join(name)));
        for (name, target) in busybox.into_iter().chain(real) {
            std::os::unix::fs::symlink(target, laptop.path("bin").join(name)).unwrap();
        }

        wait_until("Docker answers", || {
            laptop.docker(&["info"]).output().unwrap().status.success()
        });
        command_output("chown", &["-hR", "nobody", laptop.home.path().to_str().unwrap()]);
        laptop
    }

    fn path(&self, name: &str) -> PathBuf {
        self.home.path().join(name)
    }

    fn put(&self, name: &str, text: &str) {
        std::fs::File::create(self.path(name)).unwrap().write_all(text.as_bytes()).unwrap();
    }

    fn socket(&self) -> String {
        format!("unix://{}", self.path("docker.sock").display())
    }

    fn docker(&self, arguments: &[&str]) -> Command {
        let mut docker = Command::new("/usr/bin/docker");
        docker.env("DOCKER_HOST", self.socket()).env("DOCKER_BUILDKIT", "1").args(arguments);
        docker
    }

    fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new("/usr/bin/unshare");
        command.args(["--mount", "/usr/bin/python3", "-c", include_str!("laptop.py")]);
        command.arg(self.path("release/bin/ennead")).args(arguments).current_dir(self.home.path());

        command.env_clear().env("HOME", self.home.path()).env("PATH", self.path("bin"));
        command.env("XDG_RUNTIME_DIR", self.path("run")).env("ENNEAD_LAB_NO_RESOLVERS", "1");
        command.env("ENNEAD_BUILDER", "docker").env("DOCKER_HOST", self.socket());
        command
    }

    fn ennead(&self, arguments: &[&str]) -> Answer {
        self.command(arguments).output().unwrap().into()
    }
}

/// Starts Debian's Docker engine in its own namespaces, so that all its processes, mounts and links
/// go away with it.
fn start_engine(home: &Path) -> Child {
    let script = r#"mount -t tmpfs tmpfs /run; mount -t tmpfs tmpfs /var/lib/docker; ip link set lo up
        exec dockerd --host "unix://$0/docker.sock" --config-file "$0/docker.json" --storage-driver vfs"#;
    std::fs::create_dir_all("/var/lib/docker").unwrap();
    std::fs::write(home.join("docker.json"), r#"{"iptables": false, "ip6tables": false}"#).unwrap();

    let mut engine = Command::new("setpriv");
    engine.args(["--pdeathsig", "KILL", "unshare", "--mount", "--net", "--pid", "--kill-child"]);
    engine.args(["--mount-proc", "sh", "-ec", script]).arg(home);
    engine.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap()
}

impl Drop for Laptop {
    fn drop(&mut self) {
        self.engine.kill().unwrap();
        self.engine.wait().unwrap();
    }
}

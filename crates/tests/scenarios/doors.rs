//! Tries stolen credentials, and a hostile Dockerfile.

use std::collections::BTreeSet;
use std::net::TcpListener;

use ennead_components::PODS_ADDRESS;
use ennead_components::access::openings;
use ennead_components::{Peers, Protocol, Usage, wanted};
use ennead_model::Catalogue;

use super::lab::TestLab;
use ennead_tests::command_output;

/// Tries every client certificate of every node on every declared port. Connects from the port's
/// own node, where no firewall is in the way.
pub(super) fn offer_every_certificate(lab: &TestLab) {
    let spec = ennead_spec::parse_spec(&lab.place.spec(), Catalogue::embedded()).spec.unwrap();
    let context = spec.context();

    let mut steal = vec!["umask 077; mkdir -p /root/stolen; cd /root/stolen".to_owned()];
    for (node, certificates) in wanted(&context).certificates {
        let clients = certificates.iter().filter(|it| it.usage != Usage::Server);
        let print = clients.map(|cert| {
            let (name, files) = (&cert.name, format!("{} {}", cert.cert_path, cert.key_path));
            format!("echo 'cat > {name}.{node} <<END'; cat {files}; echo END\n")
        });
        steal.push(lab.on_ok(node.as_str(), &print.collect::<String>()));
    }

    let mut wrong = Vec::new();
    for node in spec.fleet.nodes.values() {
        let name = node.name.as_str();
        lab.place.ennead_with_input(&["ssh", name, "--", "sh"], &steal.join("\n")).succeeds();

        let ports = openings(&context, node).into_iter().map(|it| it.port);
        let is_private = |peers: &Peers| matches!(peers, Peers::Fleet | Peers::Components(_));
        let ports: Vec<_> =
            ports.filter(|it| it.protocol == Protocol::Tcp && is_private(&it.peers)).collect();
        let numbers: Vec<String> = ports.iter().map(|it| it.number.to_string()).collect();

        let probe = format!(
            "python3 - {} {} /root/stolen {}",
            spec.platform,
            node.address,
            numbers.join(" ")
        );
        let output = lab
            .place
            .ennead_with_input(&["ssh", name, "--", "sh", "-c", &probe], include_str!("doors.py"));
        let output = output.succeeds().out;

        for port in ports {
            let prefix = format!("{} ", port.number);
            let admitted: BTreeSet<&str> =
                output.lines().filter_map(|it| it.strip_prefix(&prefix)).collect();
            let is_right = match port.clients {
                [] => admitted.is_empty() || admitted.contains("nobody"),
                clients => !admitted.is_empty() && admitted.iter().all(|it| clients.contains(it)),
            };
            if !is_right {
                wrong.push(format!("{name}:{prefix}({}) opens for {admitted:?}", port.purpose));
            }
        }
    }

    assert!(wrong.is_empty(), "{wrong:#?}");
}

pub(super) fn use_a_workers_certificates(lab: &TestLab) {
    let status = |method: &str, path: &str| {
        let login = "--cacert /etc/ennead/ca.pem --cert kubelet.pem --key kubelet.key";
        let curl = format!(
            "curl -so /dev/null -w '%{{http_code}}' {login} -X {method} https://10.1.0.21:5050/v2/{path}"
        );
        lab.on_ok("rest", &format!("cd /etc/kubelet/tls; {curl}"))
    };
    assert_eq!(
        [status("GET", "evil/tags/list"), status("POST", "evil/blobs/uploads/")],
        ["200", "405"]
    );

    let push = |login: &str, from: &str| {
        let tls = format!(
            "--cacert /etc/ennead/ca.pem --cert {login}.pem --key {login}.key --interface {from}"
        );
        lab.on_ok("rest", &format!("curl -so /dev/null -w '%{{http_code}}' {tls} -X POST https://10.1.0.21:5050/v2/evil/blobs/uploads/"))
    };
    // The pods' address stands in for another node.
    let (registry, address) = ("/etc/docker/registry/tls/registry", "10.1.0.21");
    assert_eq!([push(registry, address), push(registry, PODS_ADDRESS)], ["202", "405"]);
    let of_control = |name: &str| push(&format!("/etc/kubernetes/tls/{name}"), address);
    assert_eq!(["image-pusher", "kubernetes-admin"].map(of_control), ["202", "403"]);

    let login = "--cacert /etc/ennead/ca.pem --cert kube-dns.pem --key kube-dns.key";
    let command =
        format!("cd /etc/kubelet/tls; valkey-cli --tls {login} -p 26379 SENTINEL MASTERS");
    assert!(lab.on("rest", &command).out.contains("NOAUTH"));
}

/// pgBackRest's server on a database node accepts any path and any query.
pub(super) fn read_the_database_node(lab: &TestLab) {
    let reads = |dir: &str, file: &str| {
        let tls = "--repo1-host-ca-file=/etc/ennead/ca.pem --repo1-host-cert-file=$PWD/backup.pem --repo1-host-key-file=$PWD/backup.key";
        let get = format!(
            "pgbackrest --no-config --stanza=pair --repo1-host=data --repo1-host-type=tls {tls} --repo1-path={dir} repo-get {file}"
        );
        lab.on("rest", &format!("cd /etc/pgbackrest/tls; runuser -u postgres -- {get}")).code == 0
    };
    assert!(reads("/var/lib/postgresql/17/ennead", "PG_VERSION"));

    let secrets = [
        ("/etc/patroni", "config.yml"),
        ("/etc/patroni/tls", "patroni.key"),
        ("/etc/pgbackrest/tls", "archive.key"),
        ("/etc", "shadow"),
        ("/proc/1/root/etc", "shadow"),
        ("/root/.ssh", "authorized_keys"),
    ];
    assert_eq!(secrets.map(|(dir, file)| reads(dir, file)), [false; 6]);

    let as_server = "runuser -u $(systemctl show -P User pgbackrest) -- \
        psql -d ennead-platform -c 'TABLE pg_authid'";
    assert!(lab.on("data", as_server).err.contains("permission denied"));
}

pub(super) fn build_a_hostile_dockerfile(lab: &TestLab) {
    let listener = TcpListener::bind("0.0.0.0:0").unwrap();
    listener.set_nonblocking(true).unwrap();
    let port = listener.local_addr().unwrap().port();
    let addresses = command_output("hostname", &["-I"]);

    let dir = lab.place.path().join("pages");
    let harmless = lab.place.get("pages/Dockerfile");
    lab.place.put("precious", "");
    for (link, target) in [
        ("home", lab.place.path()),
        ("usr", "/usr".as_ref()),
        ("kernel", "/proc/sys/kernel".as_ref()),
    ] {
        std::os::unix::fs::symlink(target, dir.join(link)).unwrap();
    }
    let builds = |step: &str| {
        let text = format!(
            "FROM scratch\nCOPY busybox /bin/busybox\nSHELL [\"/bin/busybox\", \"sh\", \"-c\"]\nRUN {step}\n"
        );
        lab.place.put("pages/Dockerfile", &text);
        lab.run("deploy evil --build-only").code == 0
    };

    command_output(
        "/bin/busybox",
        &["sh", "-c", &format!("/bin/busybox timeout 1 /bin/busybox nc 127.0.0.1 {port} || true")],
    );
    assert!(listener.accept().is_ok(), "the same command does not work outside a build");

    let refused = format!(
        "for to in 127.0.0.1 10.0.2.2 {}; do busybox timeout 1 busybox nc $to {port}; test $? != 127 || exit 1; done",
        addresses.trim()
    );
    assert!(builds(&refused));
    assert!(listener.accept().is_err(), "a build step has reached this machine");

    assert!(!builds("--mount=type=bind,source=home,target=/m test -e /m/precious"));
    // Opening a file to append changes nothing.
    assert!(builds("--mount=type=bind,source=busybox,target=/m true < /m"));
    assert!(!builds("--mount=type=bind,source=usr,target=/m,rw true >> /m/bin/ldd"));
    assert!(!builds("--mount=type=bind,source=kernel,target=/m,rw true >> /m/core_pattern"));

    lab.place.put("pages/Dockerfile", &harmless);
    for link in ["home", "usr", "kernel"] {
        std::fs::remove_file(dir.join(link)).unwrap();
    }
}

//! What the control plane needs on a node.

use askama::Template;
use camino::Utf8PathBuf;
use ennead_model::{Node, NodeAction, OnChange, Ref, RefKind, components};

use super::access::{ADMIN, ADMIN_PATH, PUSHER, SERVER};
use super::{Action, Login, NAME, SERVICES, program};
use crate::action::{
    directory, file, https_ok_as, metrics, owned_file, peers, secret_file, tcp, unit,
};
use crate::artifact::KUBE;
use crate::leaf::{CA_PATH, Purpose, leaf};
use crate::render::render;
use crate::{
    Certificate, ComponentAction as _, Context, Declaration, Disruption, Endpoint, SecretRequest,
    Usage, etcd,
};

/// The port of each API server.
pub const API_PORT: u16 = 6443;
/// Ports under which services of type `NodePort` answer on the private address of every worker.
pub const NODE_PORTS: std::ops::RangeInclusive<u16> = 30000..=32767;

/// The secret from which the keys of all API servers are derived.
pub const SECRET: &str = "kubernetes";
pub const SECRET_PATH: &str = "/etc/kubernetes/secret";
/// The value that is accepted too while the secret changes.
pub const OTHER_SECRET_PATH: &str = "/etc/kubernetes/other-secret";
/// The key that signs the tokens of pods. It is derived from the secret on the node.
pub const ACCOUNTS_PATH: &str = "/etc/kubernetes/accounts.pem";
/// The key for tokens that is derived from the other value. It only verifies.
pub const OTHER_ACCOUNTS_PATH: &str = "/etc/kubernetes/other-accounts.pem";
/// The key that encrypts the secrets in the store. It is derived from the secret on the node.
pub const ENCRYPTION_PATH: &str = "/etc/kubernetes/encryption.yaml";
/// Permissions of the platform's own services.
pub const ACCESS_PATH: &str = "/etc/kubernetes/access.yaml";
/// What the cluster demands of the pods of applications.
pub const ADMISSION_PATH: &str = "/etc/kubernetes/admission.yaml";

/// How clients authenticate to the API.
pub(super) const AUTHENTICATION_PATH: &str = "/etc/kubernetes/authentication.yaml";

/// How many seconds an API server may take to answer after its start. Measured on a busy
/// machine: 6.
const HEALTH_DEADLINE_S: u32 = 90;
/// Memory of the API server, controllers and scheduler together, in MiB. Measured with a few
/// workers: 300.
const MEMORY_MIB: u32 = 512;

pub(super) const SCHEDULER_PATH: &str = "/etc/kubernetes/scheduler.yaml";

/// The certificates that have rights in the API: see `access.yaml`.
const CLIENTS: &[&str] = &[
    SERVER.name,
    ADMIN.name,
    CONTROLLERS.name,
    SCHEDULER.name,
    "kubelet",
    "kube-proxy",
    "kube-dns",
    "prometheus",
];

const CONTROLLERS: Purpose<'static> = Purpose {
    name: "kube-controller-manager",
    common_name: "system:kube-controller-manager",
    usage: Usage::Client,
    ..SERVER
};
const SCHEDULER: Purpose<'static> =
    Purpose { name: "kube-scheduler", common_name: "system:kube-scheduler", ..CONTROLLERS };

/// Histograms that no alert or dashboard uses. They are 16,000 of an API server's 20,000 series.
pub(super) const UNUSED_METRICS: [&str; 8] = [
    "apiserver_request_body_size_bytes",
    "apiserver_request_duration_seconds",
    "apiserver_request_sli_duration_seconds",
    "apiserver_response_sizes",
    "apiserver_watch_cache_read_wait_seconds",
    "apiserver_watch_events_sizes",
    "apiserver_watch_list_duration_seconds",
    "etcd_request_duration_seconds",
];

#[derive(Template)]
#[template(path = "kubernetes/templates/kube-apiserver.service", escape = "none")]
struct ApiServer<'a> {
    program: Utf8PathBuf,
    address: String,
    port: u16,
    ca: &'a str,
    own: Purpose<'a>,
    etcd: String,
    services: &'a str,
    node_ports: String,
    accounts: &'a str,
    encryption: &'a str,
    authentication: &'a str,
}

#[derive(Template)]
#[template(path = "kubernetes/templates/kube-controller-manager.service", escape = "none")]
struct Controllers<'a> {
    program: Utf8PathBuf,
    login: &'a str,
    accounts: &'a str,
    ca: &'a str,
    election: &'a str,
}

#[derive(Template)]
#[template(path = "kubernetes/templates/kube-scheduler.service", escape = "none")]
struct Scheduler<'a> {
    program: Utf8PathBuf,
    election: &'a str,
}

#[derive(Template)]
#[template(path = "kubernetes/templates/scheduler.yaml", escape = "none")]
struct SchedulerConfig<'a> {
    login: &'a str,
}

/// Returns the scheduler's settings. `login` is the path of its kubeconfig.
pub(super) fn scheduler_config(login: &str) -> NodeAction {
    file(SCHEDULER_PATH, render(&SchedulerConfig { login }))
}

pub(super) fn declare(context: &Context<'_>, node: &Node) -> Declaration {
    if super::is_k3s(context) {
        return super::k3s::declare(context, node, shared(context, node));
    }

    let login_path = |purpose: &Purpose<'_>| format!("/etc/kubernetes/{}.conf", purpose.name);
    let (controllers, scheduler) = (login_path(&CONTROLLERS), login_path(&SCHEDULER));
    let [api, administrator, pusher] = certificates(context, node);
    let secret = |path, kind| secret_file(path, Ref::new(kind, SECRET).to_string(), "root", NAME);

    let mut shared = shared(context, node);
    let purpose = "encrypts the secrets of Kubernetes and signs the tokens of its pods";
    shared.secrets.push(SecretRequest::generated(SECRET, purpose));
    let members = context.fleet.running(NAME).map(|member| member.name.clone()).collect();
    shared.prepare.push(Action::Keys.to_node_action());
    shared.finish.push(Action::Encrypt(members).to_node_action());

    Declaration {
        certificates: vec![
            api,
            leaf(context, node, &CONTROLLERS),
            leaf(context, node, &SCHEDULER),
            administrator,
            pusher,
        ],
        files: [
            secret(SECRET_PATH, RefKind::Secret),
            secret(OTHER_SECRET_PATH, RefKind::OtherSecret),
            login(node, &controllers, CONTROLLERS),
            login(node, &scheduler, SCHEDULER),
            scheduler_config(&scheduler),
        ]
        .into_iter()
        .chain(shared.files)
        .chain(unit_files(context, node, &controllers))
        .collect(),
        units: vec![
            service_unit(&SERVER, &[SECRET_PATH, OTHER_SECRET_PATH, AUTHENTICATION_PATH]),
            service_unit(&CONTROLLERS, &[&controllers, SECRET_PATH]),
            service_unit(&SCHEDULER, &[&scheduler, SCHEDULER_PATH]),
        ],
        ..shared
    }
}

/// Returns the parts of the declaration that do not depend on the distribution.
fn shared(context: &Context<'_>, node: &Node) -> Declaration {
    let workers =
        context.fleet.running(components::KUBELET).map(|worker| worker.name.clone()).collect();

    Declaration {
        packages: vec!["curl".to_owned()],
        artifacts: vec![KUBE.id.to_owned()],
        users: vec![NodeAction::User {
            name: NAME.to_string(),
            home: "/etc/kubernetes".into(),
            groups: Vec::new(),
        }],
        directories: vec![
            directory("/etc/kubernetes", "root", NAME, 0o750),
            directory(SERVER.directory, "root", NAME, 0o750),
        ],
        secrets: super::apps::secret_requests(context),
        files: vec![
            login(node, ADMIN_PATH, ADMIN),
            file(ACCESS_PATH, include_str!("templates/access.yaml")),
            file(ADMISSION_PATH, super::admission::admission_policies()),
            file(AUTHENTICATION_PATH, include_str!("templates/authentication.yaml")),
        ],
        prepare: Vec::from_iter(super::snapshot::action(context, node)),
        finish: vec![Action::Access.to_node_action(), Action::Forget(workers).to_node_action()],
        ports: vec![
            tcp(
                API_PORT,
                peers(&[NAME, components::KUBELET, components::PROMETHEUS, components::VPN]),
                "the API of Kubernetes",
            )
            .for_containers()
            .accepts(CLIENTS),
        ],
        // Even without `UNUSED_METRICS`, an API server has more series than any other service.
        metrics: vec![Endpoint {
            labels: vec![("__scrape_interval__".to_owned(), "1m".to_owned())],
            ..metrics(SERVER.name, API_PORT)
        }],
        alerts: include_str!("alerts.yml").to_owned(),
        health: Some(https_ok_as(&SERVER, format!("https://{}:{API_PORT}/readyz", node.address))),
        health_deadline_s: HEALTH_DEADLINE_S,
        disruption: Disruption::OneAtATime,
        memory_mib: MEMORY_MIB,
        ..Declaration::default()
    }
}

fn login(node: &Node, path: &str, purpose: Purpose<'_>) -> NodeAction {
    let server = format!("{}:{API_PORT}", node.address);
    owned_file(path, Login::text(&server, purpose), "root", NAME, 0o640)
}

/// Returns the API server's certificate, the administrator's, and the one that pushes images.
pub(super) fn certificates(context: &Context<'_>, node: &Node) -> [Certificate; 3] {
    let organization = "system:masters".to_owned();
    [
        api_certificate(context, node),
        Certificate { organization, ..leaf(context, node, &ADMIN) },
        leaf(context, node, &PUSHER),
    ]
}

/// Returns the API server's certificate, which it also uses as a client of etcd and the workers.
fn api_certificate(context: &Context<'_>, node: &Node) -> Certificate {
    let mut certificate = leaf(context, node, &SERVER);
    let names = ["", ".default", ".default.svc", ".default.svc.cluster.local"];
    certificate.dns_names.extend(names.map(|rest| format!("kubernetes{rest}")));
    // The first address of the services is the API's.
    certificate.addresses.push(std::net::Ipv4Addr::new(100, 127, 0, 1));
    certificate
}

/// Returns the URLs of the etcd members that an API server uses: only the one on its own node, if
/// there is one. With several, it would spread its requests over them, and each request to a dead
/// server hangs for 10 s.
pub(super) fn store(context: &Context<'_>, node: &Node) -> String {
    if node.components.contains(etcd::KUBERNETES.name) {
        etcd::KUBERNETES.client_url(node)
    } else {
        etcd::KUBERNETES.client_urls(context).join(",")
    }
}

pub(super) fn unit_path(purpose: &Purpose<'_>) -> String {
    format!("/etc/systemd/system/{}.service", purpose.name)
}

/// Returns a service's unit. A new certificate restarts it, which takes less than a second.
pub(super) fn service_unit(purpose: &Purpose<'_>, files: &[&str]) -> NodeAction {
    let mut watches = vec![unit_path(purpose).into(), purpose.cert_path(), CA_PATH.into()];
    watches.extend(files.iter().map(|&path| Utf8PathBuf::from(path)));
    unit(&format!("{}.service", purpose.name), OnChange::Restart, &watches)
}

/// Returns the options for leader election of controllers and schedulers. A leader that cannot
/// renew its lease in time exits, and no pod is replaced until another one has started its work.
/// With 4 s to renew, this happened when a worker failed on a busy machine. A single control plane
/// uses no election.
pub(super) fn election(context: &Context<'_>) -> &'static str {
    if context.fleet.running(NAME).count() > 1 {
        "--leader-elect-lease-duration=12s --leader-elect-renew-deadline=10s --leader-elect-retry-period=2s"
    } else {
        "--leader-elect=false"
    }
}

fn unit_files(context: &Context<'_>, node: &Node, controllers: &str) -> [NodeAction; 3] {
    let election = election(context);
    let server = ApiServer {
        program: program(),
        address: node.address.to_string(),
        port: API_PORT,
        ca: CA_PATH,
        own: SERVER,
        etcd: store(context, node),
        services: SERVICES,
        node_ports: format!("{}-{}", NODE_PORTS.start(), NODE_PORTS.end()),
        accounts: ACCOUNTS_PATH,
        encryption: ENCRYPTION_PATH,
        authentication: AUTHENTICATION_PATH,
    };

    let manager = Controllers {
        program: program(),
        login: controllers,
        accounts: ACCOUNTS_PATH,
        ca: CA_PATH,
        election,
    };
    let scheduler = Scheduler { program: program(), election };

    [
        file(&unit_path(&SERVER), render(&server)),
        file(&unit_path(&CONTROLLERS), render(&manager)),
        file(&unit_path(&SCHEDULER), render(&scheduler)),
    ]
}

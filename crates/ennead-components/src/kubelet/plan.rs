//! What a worker needs on a node.

use std::net::Ipv4Addr;

use askama::Template;
use camino::Utf8PathBuf;
use ennead_model::fleet::Prefix;
use ennead_model::{Condition, Node, NodeAction, OnChange, Question, components};

use super::name_servers;
use super::network::{INTERFACE, MTU, PORT, commands, subnet};
use super::{NAME, k3s};
use crate::action::{
    directory, file, https_ok_as, metrics, peers, run_unless, script, slow_metrics, succeeds,
    sysctl, tcp, udp, unit, unit_off,
};
use crate::artifact::KUBE;
use crate::bypass::{self, Settings, Worker};
use crate::kubernetes::k3s::JOIN_PORT;
use crate::kubernetes::{self, API_PORT, Login, cluster_prefix};
use crate::leaf::{CA_PATH, Purpose, leaf};
use crate::liveness::Probe;
use crate::render::render;
use crate::{
    Certificate, Context, Declaration, Disruption, Endpoint, Interface, PODS_ADDRESS, Peers, Port,
    Priority, Usage, memory, pooler, registry, scripts, valkey,
};

const DIR: &str = "/etc/kubelet";
/// containerd reads this directory at each pull. The last part is the registry's name in image
/// names.
const IMAGES_DIRECTORY: &str = "/etc/containerd/certs.d/registry.internal";
pub(super) const SYSTEM: &str = "/etc/systemd/system";
/// Port of kubelet, for the API server and Prometheus.
const KUBELET_PORT: u16 = 10250;
/// Port on which kube-proxy reports its health. The guard connects to it to check whether the node
/// is alive, because kubelet would log each connection.
const PROXY_PORT: u16 = 10256;
/// Port with the metrics of a node's pods, for Prometheus.
pub(crate) const METRICS_PORT: u16 = 10260;
/// Memory of kubelet, containerd, kube-proxy and DNS, in MiB. Measured: 90.
const OWN_MEMORY_MIB: u32 = 192;
/// Disk space for images and writable layers of a few applications, in GiB. An estimate.
const DISK_GIB: u32 = 8;
/// How many seconds a worker may take to become ready after its start. Measured on an idle
/// machine: 2.
const HEALTH_DEADLINE_S: u32 = 90;
/// The oldest containerd with which our version of kubelet works.
const CONTAINERD_MIN: &str = "1.7";

pub(crate) const KUBELET: Purpose<'static> = Purpose {
    name: NAME.as_str(),
    common_name: "",
    usage: Usage::Both,
    directory: "/etc/kubelet/tls",
    owner: "root",
    group: "root",
};
pub(super) const PROXY: Purpose<'static> = Purpose {
    name: "kube-proxy",
    common_name: "system:kube-proxy",
    usage: Usage::Client,
    ..KUBELET
};
/// Certificate of `kube-api`, which forwards Prometheus' requests for pods' metrics, and checks the
/// health of registries.
const METRICS: Purpose<'static> = Purpose {
    name: "pods",
    common_name: "pods",
    usage: Usage::Both,
    directory: "/etc/kubelet/metrics",
    owner: "haproxy",
    group: "haproxy",
};
/// HAProxy expects the key at the certificate's path with `.key` appended.
const METRICS_KEY_PATH: &str = "/etc/kubelet/metrics/pods.pem.key";
const NAMES: Purpose<'static> = Purpose { name: "kube-dns", common_name: "kube-dns", ..PROXY };

#[derive(Template)]
#[template(path = "kubelet/templates/kubelet.yaml", escape = "none")]
struct Config<'a> {
    ca: &'a str,
    own: Purpose<'a>,
    names: &'a str,
    reserve_mib: u64,
}

#[derive(Template)]
#[template(path = "kubelet/templates/kubelet.service", escape = "none")]
struct KubeletUnit<'a> {
    program: Utf8PathBuf,
    node: &'a Node,
}

#[derive(Template)]
#[template(path = "kubelet/templates/reserve-memory", escape = "none")]
struct ReserveMemory {
    pods_mib: u32,
}

#[derive(Template)]
#[template(path = "kubelet/templates/kube-proxy.yaml", escape = "none")]
struct ProxyConfig {
    pods: Prefix,
}

#[derive(Template)]
#[template(path = "kubelet/templates/kube-proxy.service", escape = "none")]
struct ProxyUnit<'a> {
    program: Utf8PathBuf,
    node: &'a Node,
}

#[derive(Template)]
#[template(path = "kubelet/templates/Corefile", escape = "none")]
struct Names<'a> {
    address: &'a str,
    /// The names of what runs on the pod's own node.
    local: Vec<String>,
}

#[derive(Template)]
#[template(path = "kubelet/templates/kube-dns.service", escape = "none")]
struct NamesUnit {
    program: Utf8PathBuf,
}

#[derive(Template)]
#[template(path = "kubelet/templates/kube-api.cfg", escape = "none")]
struct LocalBalancer<'a> {
    port: u16,
    join_port: Option<u16>,
    servers: Vec<&'a Node>,
    registry_port: u16,
    registries: Vec<&'a Node>,
    address: Ipv4Addr,
    metrics_port: u16,
    certificate: Utf8PathBuf,
    ca: &'a str,
    pods: Prefix,
}

#[derive(Template)]
#[template(path = "kubelet/templates/hosts.toml", escape = "none")]
struct Images<'a> {
    port: u16,
    ca: &'a str,
    own: Purpose<'a>,
}

#[derive(Template)]
#[template(path = "kubelet/templates/kube-api.service", escape = "none")]
struct ServersUnit<'a> {
    address: &'a str,
}

#[derive(Template)]
#[template(path = "kubelet/templates/pods.nft", escape = "none")]
struct PodsRules {
    cluster: Prefix,
    private: String,
    address: Ipv4Addr,
}

#[derive(Template)]
#[template(path = "kubelet/templates/10-pods.conflist", escape = "none")]
struct PodsNetwork {
    subnet: Prefix,
    mtu: u16,
}

#[derive(Template)]
#[template(path = "kubelet/templates/containerd.conf", escape = "none")]
struct ContainerdUnit {
    pause: Utf8PathBuf,
}

/// Returns the memory for a node's pods: as in the spec, or what other components leave.
pub(super) fn pods_memory_mib(context: &Context<'_>, node: &Node) -> u32 {
    let spare = || memory::spare_mib(context, node).saturating_sub(OWN_MEMORY_MIB);
    context.options.kubelet.pods_memory_mib.unwrap_or_else(spare)
}

/// Returns the limit that kubelet gets: the pods' memory as if the spec had no applications.
/// kubelet reads it only when it starts, and then calls young pods unready and ends those that do
/// not fit. So `check` alone counts what further caches and volumes take.
pub(super) fn pods_limit_mib(context: &Context<'_>, node: &Node) -> u32 {
    let spare = || memory::spare_without_apps_mib(context, node).saturating_sub(OWN_MEMORY_MIB);
    context.options.kubelet.pods_memory_mib.unwrap_or_else(spare)
}

/// `pods_mib` is the pods' memory, and `reserve_mib` the disk space that they must leave free.
pub(super) fn declare(
    context: &Context<'_>,
    node: &Node,
    pods_mib: u32,
    reserve_mib: u64,
) -> Declaration {
    let is_k3s = kubernetes::is_k3s(context);
    let mut units = units(is_k3s);
    if !node.components.contains(components::HAPROXY) {
        // Switches off the unit that the package starts. On load balancers, the component `haproxy`
        // uses that unit.
        units.push(unit_off("haproxy.service"));
    }

    let mut declaration = Declaration {
        // containerd's records have the environment of each container.
        data: ["/var/log/pods", "/var/lib/containerd/io.containerd.metadata.v1.bolt"]
            .map(str::to_owned)
            .to_vec(),
        artifacts: vec![KUBE.id.to_owned()],
        packages: ["containerd", "containernetworking-plugins", "haproxy", "iproute2", "nftables"]
            .into_iter()
            // Mounted into containers: see `app_objects/` in `ennead-deploy`.
            .chain(["busybox-static", "tini"])
            .map(str::to_owned)
            .collect(),
        directories: [DIR, "/etc/cni/net.d", "/etc/containerd", "/etc/containerd/certs.d"]
            .into_iter()
            .chain([IMAGES_DIRECTORY, "/etc/systemd/system/containerd.service.d"])
            .map(|path| directory(path, "root", "root", 0o755))
            .chain([
                directory(KUBELET.directory, "root", "root", 0o700),
                directory(METRICS.directory, "haproxy", "haproxy", 0o700),
            ])
            .collect(),
        certificates: vec![
            Certificate {
                common_name: format!("system:node:{}", node.name),
                organization: "system:nodes".to_owned(),
                ..leaf(context, node, &KUBELET)
            },
            leaf(context, node, &PROXY),
            leaf(context, node, &NAMES),
            Certificate { key_path: METRICS_KEY_PATH.into(), ..leaf(context, node, &METRICS) },
        ],
        files: [network_files(context, node), program_files(context, node, pods_mib, reserve_mib)]
            .concat(),
        sysctls: vec![sysctl("net.ipv4.ip_forward", "1")],
        prepare: vec![require_containerd(), install_apparmor(), register_again(node)],
        priorities: priorities(),
        units,
        finish: vec![name_servers::catch_up()],
        ports: ports(),
        interfaces: interfaces(),
        metrics: endpoints(),
        alerts: include_str!("alerts.yml").to_owned(),
        dashboard: include_str!("dashboard.json").to_owned(),
        health: Some(Condition::All { of: vec![serves(node), name_servers::are_current()] }),
        // Old name servers on all workers must not keep `up` from repairing the first.
        gate: Some(serves(node)),
        health_deadline_s: HEALTH_DEADLINE_S,
        disruption: Disruption::OneAtATime,
        memory_mib: OWN_MEMORY_MIB + pods_mib,
        disk_gib: DISK_GIB,
        ..Declaration::default()
    };

    add_bypass(&mut declaration, context, node);
    scripts::add(&mut declaration, node, [PROXY.cert_path(), PROXY.key_path()]);
    if is_k3s { k3s::add(node, declaration) } else { declaration }
}

fn add_bypass(to: &mut Declaration, context: &Context<'_>, node: &Node) {
    let others = context.fleet.running(NAME).filter(|other| other.name != node.name);
    let settings = Settings {
        address: node.address,
        workers: others.map(|it| Worker::seen_from(node, it, Some(subnet(it)))).collect(),
        login: Some([PROXY.cert_path(), PROXY.key_path()]),
    };
    to.packages.push("conntrack".to_owned());
    bypass::add(to, "ennead-bypass-calls.service", DIR, &settings);
}

fn ports() -> Vec<Port> {
    vec![
        tcp(KUBELET_PORT, peers(&[components::KUBERNETES, components::PROMETHEUS]), "kubelet")
            .accepts(&["kube-apiserver", "kubernetes-admin", "prometheus"]),
        tcp(METRICS_PORT, peers(&[components::PROMETHEUS]), "metrics of pods")
            .accepts(&["prometheus"]),
        tcp(PROXY_PORT, peers(&[components::KUBERNETES]), "health of the services' proxy"),
        udp(PORT, peers(&[NAME]), "the network of the pods"),
        udp(53, Peers::Own, "names for pods").for_containers(),
        tcp(53, Peers::Own, "names for pods").for_containers(),
    ]
}

/// Returns where Prometheus reads the metrics of kubelet, and those of its pods.
fn endpoints() -> Vec<Endpoint> {
    let labels = vec![("__metrics_path__".to_owned(), "/metrics/resource".to_owned())];
    vec![slow_metrics(NAME, KUBELET_PORT), Endpoint { labels, ..metrics("replicas", KUBELET_PORT) }]
}

/// Stops the order before a kubelet starts that could not run any pod.
fn require_containerd() -> NodeAction {
    let is_recent = format!(
        r#"dpkg --compare-versions "$(dpkg-query --show --showformat '${{Version}}' containerd)" ge {CONTAINERD_MIN}"#
    );
    let refuse = format!(
        "echo 'Kubernetes needs containerd {CONTAINERD_MIN} or newer: upgrade that package on this \
         node, then run `ennead up` again' >&2; exit 1"
    );
    run_unless(&["sh", "-c", &refuse], &["sh", "-c", &is_recent], HEALTH_DEADLINE_S)
}

/// containerd confines pods with AppArmor only if this package is installed. It is not among the
/// declared packages, because a node that is a container cannot use it.
fn install_apparmor() -> NodeAction {
    let install = "apt-get -q update; DEBIAN_FRONTEND=noninteractive \
                   apt-get -q -y -o DPkg::Lock::Timeout=600 install --no-install-recommends apparmor";
    let is_needless =
        "test -x /usr/sbin/apparmor_parser || systemd-detect-virt --quiet --container";
    NodeAction::Command {
        argv: ["sh", "-c", install].map(str::to_owned).to_vec(),
        stdin: None,
        user: "root".to_owned(),
        unless: Some(succeeds(&["sh", "-c", is_needless])),
        deadline_s: 900,
    }
}

/// Restarts the API's clients if it does not know the node, as after a rebuild of the control
/// plane. They would keep waiting for changes after the old store's last revision. kubelet
/// registers only when it starts, and comes last because that ends the condition.
fn register_again(node: &Node) -> NodeAction {
    let restart = "for unit in kube-proxy kube-dns kubelet; do \
                   ! systemctl --quiet is-active $unit || systemctl restart $unit || exit; done";
    NodeAction::Command {
        argv: ["sh", "-c", restart].map(str::to_owned).to_vec(),
        stdin: None,
        user: "root".to_owned(),
        unless: Some(https_ok_as(&KUBELET, node_url(node))),
        deadline_s: HEALTH_DEADLINE_S,
    }
}

fn node_url(node: &Node) -> String {
    format!("https://127.0.0.1:{API_PORT}/api/v1/nodes/{}", node.name)
}

/// Holds if the API reports the node as ready, and kube-proxy, DNS and the local load balancer run.
fn serves(node: &Node) -> Condition {
    // Avoids kubectl, which needs more CPU time to start than everything else here.
    let is_ready = Condition::Https {
        url: node_url(node),
        method: "GET".to_owned(),
        ca: CA_PATH.into(),
        identity: Some((KUBELET.cert_path(), KUBELET.key_path())),
        status: vec![200],
        body_contains: Some(r#""type":"Ready","status":"True""#.to_owned()),
    };

    // Load balancers send no requests to this worker until kube-proxy answers. Until then, no other
    // worker may restart.
    let address = format!("http://127.0.0.1:{PROXY_PORT}/healthz");
    let routes = succeeds(&["busybox", "wget", "-q", "-T", "2", "-O", "/dev/null", &address]);

    let runs = |name: &str| Condition::UnitActive { unit: format!("{name}.service") };
    Condition::All { of: vec![routes, dns_probe().condition, runs("kube-api"), is_ready] }
}

fn dns_probe() -> Probe {
    Probe::new("kube-dns.service", Question::Dns, &format!("{PODS_ADDRESS}:53"))
}

/// Returns the interfaces for pods: one to the pods of other workers, and one for each pod of this
/// worker.
fn interfaces() -> Vec<Interface> {
    let interface = |name: &str, has_containers| Interface {
        name: name.to_owned(),
        carries: vec![cluster_prefix()],
        forwards: true,
        has_containers,
        has_people: false,
    };
    vec![interface(INTERFACE, false), interface("veth*", true)]
}

pub(super) fn path(name: &str) -> String {
    format!("{DIR}/{name}")
}

fn network_files(context: &Context<'_>, node: &Node) -> Vec<NodeAction> {
    let (ip, bridge) = commands(context, node);
    let subnet = subnet(node);
    let sites = context.fleet.sites.values().map(|site| site.private_prefix.to_string());
    let rules = PodsRules {
        cluster: cluster_prefix(),
        private: sites.collect::<Vec<_>>().join(", "),
        address: node.address,
    };

    vec![
        file(&path("pods.ip"), ip),
        file(&path("pods.fdb"), bridge),
        file(&path("pods.nft"), render(&rules)),
        file("/etc/cni/net.d/10-pods.conflist", render(&PodsNetwork { subnet, mtu: MTU })),
        file(&format!("{SYSTEM}/kube-pods.service"), include_str!("templates/kube-pods.service")),
    ]
}

fn program_files(
    context: &Context<'_>,
    node: &Node,
    pods_mib: u32,
    reserve_mib: u64,
) -> Vec<NodeAction> {
    let (program, api) = (kubernetes::program, format!("127.0.0.1:{API_PORT}"));
    let is_k3s = kubernetes::is_k3s(context);
    let login = |purpose: Purpose<'_>| {
        file(&path(&format!("{}.conf", purpose.name)), Login::text(&api, purpose))
    };
    let service = |name: &str, text| file(&format!("{SYSTEM}/{name}.service"), text);

    let cache = node.components.contains(components::CACHE_PROXY).then(|| valkey::host(context));
    let pooler = node
        .components
        .contains(components::POOLER)
        .then(|| [pooler::host(context), crate::leaf::sessions_name(context)]);
    let local = cache.into_iter().chain(pooler.into_iter().flatten()).collect();

    let balancer = LocalBalancer {
        port: API_PORT,
        join_port: is_k3s.then_some(JOIN_PORT),
        servers: context.fleet.running(components::KUBERNETES).collect(),
        registry_port: registry::PORT,
        registries: context.fleet.running(components::REGISTRY).collect(),
        address: node.address,
        metrics_port: METRICS_PORT,
        certificate: METRICS.cert_path(),
        ca: CA_PATH,
        pods: subnet(node),
    };
    let images = Images { port: registry::PORT, ca: CA_PATH, own: KUBELET };
    let config = Config { ca: CA_PATH, own: KUBELET, names: PODS_ADDRESS, reserve_mib };
    let address = PODS_ADDRESS;

    let mut files = vec![
        login(KUBELET),
        login(PROXY),
        login(NAMES),
        file(&path("kubelet.yaml"), render(&config)),
        script(&path("reserve-memory"), render(&ReserveMemory { pods_mib })),
        script(&path("runc"), include_str!("templates/runc")),
        script(&path("fit-machine"), include_str!("templates/fit-machine")),
        file(&path("kube-proxy.yaml"), render(&ProxyConfig { pods: cluster_prefix() })),
        file(&path("Corefile"), render(&Names { address, local })),
        dns_probe().file(),
        file(&path("kube-api.cfg"), render(&balancer)),
        file(&format!("{IMAGES_DIRECTORY}/hosts.toml"), render(&images)),
        file("/etc/containerd/config.toml", include_str!("templates/containerd.toml")),
        file(
            &format!("{SYSTEM}/containerd.service.d/ennead.conf"),
            render(&ContainerdUnit { pause: KUBE.dir().join("pause.tar") }),
        ),
    ];

    if !is_k3s {
        files.extend([
            service("kubelet", render(&KubeletUnit { program: program(), node })),
            service("kube-proxy", render(&ProxyUnit { program: program(), node })),
        ]);
    }
    files.extend([
        service("kube-dns", render(&NamesUnit { program: program() })),
        service("kube-api", render(&ServersUnit { address })),
    ]);
    files.extend(name_servers::files());
    files
}

/// kubelet reports through `kube-api`, and pods resolve names with `kube-dns`.
fn priorities() -> Vec<(String, Priority)> {
    ["kube-api", "kube-dns"].map(|name| (format!("{name}.service"), Priority::Query)).into()
}

/// Returns the units. Pods keep running while any of them restarts.
fn units(is_k3s: bool) -> Vec<NodeAction> {
    let service = |name: &str, files: &[&str], certificate: Option<Purpose<'_>>| {
        let unit_path = format!("{SYSTEM}/{name}.service");
        let files = files.iter().map(|file| Utf8PathBuf::from(path(file)));
        let mut watches: Vec<Utf8PathBuf> = files.chain([unit_path.into()]).collect();
        if let Some(certificate) = certificate {
            watches.extend([certificate.cert_path(), CA_PATH.into()]);
        }
        unit(&format!("{name}.service"), OnChange::Restart, &watches)
    };

    let containerd =
        ["/etc/containerd/config.toml", "/etc/systemd/system/containerd.service.d/ennead.conf"];
    let mut units = vec![
        service("kube-pods", &["pods.ip", "pods.fdb", "pods.nft"], None),
        service("kube-api", &["kube-api.cfg"], Some(METRICS)),
        unit("containerd.service", OnChange::Restart, &containerd.map(Into::into)),
    ];

    if !is_k3s {
        units.extend([
            service("kube-proxy", &["kube-proxy.yaml", "kube-proxy.conf"], Some(PROXY)),
            service("kubelet", &["kubelet.yaml", "kubelet.conf", "reserve-memory"], Some(KUBELET)),
        ]);
    }
    units.push(name_servers::watcher());
    units.push(service("kube-dns", &["Corefile", "kube-dns.conf"], Some(NAMES)));
    units
}

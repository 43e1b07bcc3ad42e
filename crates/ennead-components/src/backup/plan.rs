//! The configuration of backups on repository nodes and on database nodes.

use askama::Template;
use ennead_database::superuser::DROP_QUEUE;
use ennead_model::{Condition, Node, NodeAction, OnChange, Ref, RefKind, Volume};

use super::arguments::Duties;
use super::disk_or_bucket::Store;
use super::names::{COPY_CONFIG_PATH, DUTIES_PATH, PASSPHRASES_PATH, SPOOL_DIRECTORY};
use super::placement::{REPOSITORY_DIRECTORY, Repository, repositories};
use super::restore_nodes::copy_nodes;
use super::restore_units::{add_copies, remove_copies};
use super::schedule::{add_keeping, add_schedule, bucket_timers, hour};
use super::throttle::{Processes, sources};
use super::wal_units::{add_rescue, add_watch};
use super::{Action, NAME, Options, PASSPHRASE};
use crate::action::{directory, file, peers, script, secret_file, tcp, unit, unit_off};
use crate::leaf::{CA_PATH, Purpose, leaf};
use crate::postgres::{BACKUP, SOCKET_DIRECTORY, USER, WalLimits, data_directory};
use crate::render::render;
use crate::wal_archive::is_repository;
use crate::{ComponentAction as _, Context, Declaration, SecretRequest, Usage, bucket};

const DIRECTORY: &str = "/etc/pgbackrest";
const CONFIG_PATH: &str = "/etc/pgbackrest/pgbackrest.conf";
const TLS_DIRECTORY: &str = "/etc/pgbackrest/tls";
/// What the server on a database node sees of pgBackRest's settings.
const SERVER_DIRECTORY: &str = "/etc/pgbackrest/server";
const SERVER_CONFIG_PATH: &str = "/etc/pgbackrest/server/pgbackrest.conf";
const DROP_IN_PATH: &str = "/etc/systemd/system/pgbackrest.service.d/ennead.conf";
const SERVER: &str = "pgbackrest.service";
const VOLUME: &str = "ennead-backup-volume.service";
const VOLUME_PATH: &str = "/etc/systemd/system/ennead-backup-volume.service";
const PORT: u16 = 8432;
const HEALTH_DEADLINE_S: u32 = 30;

/// The certificate of every server. Backup nodes also use it as clients of database nodes.
const CERTIFICATE: Purpose<'static> = Purpose {
    name: NAME.as_str(),
    common_name: NAME.as_str(),
    usage: Usage::Both,
    directory: TLS_DIRECTORY,
    owner: USER,
    group: USER,
};

/// The certificate of database nodes as clients of backup nodes.
const ARCHIVE: Purpose<'static> =
    Purpose { name: "archive", common_name: "archive", usage: Usage::Client, ..CERTIFICATE };
/// The certificate of the server on database nodes. Backup nodes can read its key, so it grants no
/// access.
const DATABASE_SERVER: Purpose<'static> = Purpose {
    usage: Usage::Server,
    directory: SERVER_DIRECTORY,
    owner: BACKUP,
    group: BACKUP,
    ..CERTIFICATE
};

/// The certificate with which a database node reads the others, if it makes backups in the bucket.
const BUCKET_CLIENT: Purpose<'static> =
    Purpose { name: "backup-client", usage: Usage::Client, ..CERTIFICATE };

#[derive(Template)]
#[template(path = "backup/templates/server.conf", escape = "none")]
struct ServerConfig<'a> {
    address: String,
    stanza: &'a str,
    ca: &'a str,
    certificate: Purpose<'a>,
    data_directory: String,
}

#[derive(Template)]
#[template(path = "backup/templates/pgbackrest.conf", escape = "none")]
struct Config<'a> {
    name: &'a str,
    address: String,
    stanza: &'a str,
    repos: Vec<&'a Repository<'a>>,
    databases: Vec<&'a str>,
    /// Whether these settings are for pushing WAL to one repository.
    is_push: bool,
    /// Whether they are for making backups, which read even this node through its server.
    is_for_backups: bool,
    processes: Processes,
    spool: String,
    data_directory: String,
    socket_directory: &'a str,
    passphrase: String,
    s3_secret: String,
    ca: &'a str,
    certificate: Purpose<'a>,
    archive: Purpose<'a>,
    is_repository: bool,
    options: &'a Options,
}

impl Config<'_> {
    fn has_only_a_bucket(&self) -> bool {
        self.repos.iter().all(|it| it.s3.is_some())
    }
}

#[derive(Template)]
#[template(path = "backup/templates/archive-push", escape = "none")]
struct ArchivePush<'a> {
    repos: &'a [Repository<'a>],
    stanza: &'a str,
    spool: &'a str,
    queue_gib: u32,
}

#[derive(Template)]
#[template(path = "backup/templates/drop-in.conf", escape = "none")]
struct DropIn {
    has_volume: bool,
    /// The server's user, on a database node.
    confined: Option<&'static str>,
    /// The directory that contains the data directory, which Patroni may replace.
    data: String,
}

#[derive(Template)]
#[template(path = "backup/templates/ennead-backup-volume.service", escape = "none")]
struct VolumeService<'a> {
    directory: &'a str,
    user: &'a str,
    /// The cloud's ID of the volume.
    id: String,
    /// The volume's minimum size in bytes, whether the cloud counts in GB or GiB.
    bytes_min: u64,
}

pub(super) fn declare(context: &Context<'_>, node: &Node) -> Declaration {
    let repositories = repositories(context.fleet, &context.options.backup);
    let (certificate, config, clients): (_, _, &[&str]) = if is_repository(node) {
        (CERTIFICATE, CONFIG_PATH, &[ARCHIVE.name])
    } else {
        (DATABASE_SERVER, SERVER_CONFIG_PATH, makers_certificates(&repositories))
    };

    let confined = (!is_repository(node)).then_some(BACKUP);
    let data = format!("/var/lib/postgresql/{}", context.options.postgres.version);
    let watched = [
        config.into(),
        DROP_IN_PATH.into(),
        certificate.cert_path(),
        certificate.key_path(),
        CA_PATH.into(),
    ];
    let volume = volumes(context, node).next().filter(|_| is_repository(node));
    let passphrases = Ref::new(RefKind::Generations, PASSPHRASE).to_string();

    let mut declaration = Declaration {
        packages: vec!["pgbackrest".to_owned()],
        directories: vec![
            directory(DIRECTORY, "root", USER, 0o750),
            directory(TLS_DIRECTORY, "root", USER, 0o750),
            directory("/etc/systemd/system/pgbackrest.service.d", "root", "root", 0o755),
        ],
        certificates: vec![leaf(context, node, &certificate)],
        secrets: secrets(context),
        files: vec![
            file(DROP_IN_PATH, render(&DropIn { has_volume: volume.is_some(), confined, data })),
            secret_file(PASSPHRASES_PATH, passphrases, "root", USER),
            duties(node, &repositories),
        ],
        units: vec![unit(SERVER, OnChange::Restart, &watched)],
        ports: vec![tcp(PORT, peers(&[NAME]), "backups").accepts(clients)],
        alerts: include_str!("alerts.yml").to_owned(),
        health_deadline_s: HEALTH_DEADLINE_S,
        ..Declaration::default()
    };

    if let Some(volume) = volume {
        let service = VolumeService {
            directory: REPOSITORY_DIRECTORY,
            user: USER,
            id: crate::disks::volume_id(volume),
            bytes_min: u64::from(volume.size_gb) * 1_000_000_000,
        };
        declaration.files.push(file(VOLUME_PATH, render(&service)));
        declaration.units.insert(0, unit(VOLUME, OnChange::Reload, &[VOLUME_PATH.into()]));
    }

    if !is_repository(node) {
        add_database(context, node, &repositories, &mut declaration);
        add_bucket_test(context, node, &repositories, &mut declaration);
    }
    if repositories.iter().any(|repository| repository.is_made_by(node)) {
        add_repositories(context, node, &repositories, &mut declaration);
    } else if context.options.backup.bucket.is_some() {
        // The node may have made the backups in the bucket until now.
        declaration.units.extend(bucket_timers().map(|name| unit_off(&name)));
        declaration.files.push(NodeAction::Absent { path: BUCKET_CLIENT.key_path() });
    }

    let timers = declaration.units.iter().filter_map(timer_is_active);
    declaration.health =
        Some(Condition::All { of: [answers(node)].into_iter().chain(timers).collect() });
    declaration
}

/// Returns the file that tells the observer what to look at.
fn duties(node: &Node, repositories: &[Repository<'_>]) -> NodeAction {
    let stores = repositories.iter().filter(|it| it.is_made_by(node)).map(|it| it.store).collect();
    let archives = repositories.iter().filter(|_| !is_repository(node));
    let duties = Duties { stores, archives: archives.map(|it| it.name.to_owned()).collect() };
    file(DUTIES_PATH, format!("{}\n", serde_json::json!(duties)))
}

/// Returns the names of the certificates with which nodes make backups.
fn makers_certificates(repositories: &[Repository<'_>]) -> &'static [&'static str] {
    let makers = || repositories.iter().flat_map(|repository| &repository.makers);
    if makers().all(|maker| is_repository(maker)) {
        &[CERTIFICATE.name]
    } else if makers().any(|maker| is_repository(maker)) {
        &[CERTIFICATE.name, BUCKET_CLIENT.name]
    } else {
        &[BUCKET_CLIENT.name]
    }
}

/// Configures a node that makes backups.
fn add_repositories(
    context: &Context<'_>,
    node: &Node,
    repositories: &[Repository<'_>],
    declaration: &mut Declaration,
) {
    let stanza = context.fleet.platform.as_str();
    let made_here = || repositories.iter().filter(|repository| repository.is_made_by(node));
    add_keeping(context, node, made_here().map(|it| it.store).collect(), declaration);
    for repository in made_here() {
        let (store, hour) = (repository.store, hour(repository.number));
        let settings = config(context, node, vec![repository], sources(context.fleet, node));
        let settings = render(&Config { is_for_backups: true, ..settings });
        declaration.files.push(secret_file(store.config(), settings, "root", USER));
        add_schedule(store, stanza, hour, declaration);
        if repository.node.name == node.name {
            let create = Action::CreateStanza { stanza: stanza.to_owned(), store };
            declaration.finish.push(create.to_node_action());
        }

        if store == Store::Disk {
            let settings =
                render(&config(context, node, vec![repository], vec![node.name.as_str()]));
            declaration.files.push(secret_file(COPY_CONFIG_PATH, settings, "root", USER));
            add_copies(context, node, hour, declaration);
        }
    }

    // Sticky: pgBackRest writes here, but cannot replace root's files.
    declaration.directories.push(directory(REPOSITORY_DIRECTORY, "root", USER, 0o1770));
    let path = format!("{REPOSITORY_DIRECTORY}/{}", node.name);
    let condition = Condition::Command {
        argv: ["find", &path, "-maxdepth", "4", "-name", "latest"].map(str::to_owned).to_vec(),
        user: USER.to_owned(),
        stdout_contains: Some("latest".to_owned()),
    };
    if is_repository(node) {
        let deadline_s = crate::COPY_DEADLINE_S;
        declaration.take_over.push(NodeAction::WaitUntil { condition, deadline_s });
    } else {
        declaration.certificates.push(leaf(context, node, &BUCKET_CLIENT));
    }
}

/// Configures a database node to push WAL to each repository, and to restore from any.
fn add_database(
    context: &Context<'_>,
    node: &Node,
    repositories: &[Repository<'_>],
    declaration: &mut Declaration,
) {
    let stanza = context.fleet.platform.as_str();
    let this_node = || vec![node.name.as_str()];
    let settings = render(&config(context, node, repositories.iter().collect(), this_node()));
    let queue_gib = match context.options.backup.queue_gib {
        0 => WalLimits::of(context).kept_gib,
        chosen => chosen,
    };
    let push =
        render(&ArchivePush { repos: repositories, stanza, spool: SPOOL_DIRECTORY, queue_gib });
    add_watch(stanza, repositories, declaration);
    let data = data_directory(context.options.postgres.version);
    add_rescue(stanza, data, repositories, declaration);

    declaration.directories.extend([
        directory(SPOOL_DIRECTORY, USER, USER, 0o750),
        directory(SERVER_DIRECTORY, "root", "root", 0o755),
    ]);
    let (name, home) = (BACKUP.to_owned(), "/nonexistent".into());
    declaration.users.push(NodeAction::User { name, home, groups: Vec::new() });
    declaration.certificates.push(leaf(context, node, &ARCHIVE));

    let server = ServerConfig {
        address: node.address.to_string(),
        stanza,
        ca: CA_PATH,
        certificate: DATABASE_SERVER,
        data_directory: data_directory(context.options.postgres.version),
    };
    declaration.files.extend([
        file(SERVER_CONFIG_PATH, render(&server)),
        // The node may have kept backups until now.
        NodeAction::Absent { path: CERTIFICATE.key_path() },
        secret_file(CONFIG_PATH, settings, "root", USER),
        script("/etc/pgbackrest/archive-push", push),
    ]);

    for repository in repositories {
        let mut config = config(context, node, vec![repository], this_node());
        config.is_push = true;
        config.spool = format!("{SPOOL_DIRECTORY}/{}", repository.name);
        let path = format!("{DIRECTORY}/push-{}.conf", repository.name);
        declaration.directories.push(directory(&config.spool, USER, USER, 0o750));
        declaration.files.push(secret_file(&path, render(&config), "root", USER));
    }
}

/// Configures the database node that restores from the bucket for tests and copies, if no node
/// keeps backups.
fn add_bucket_test(
    context: &Context<'_>,
    node: &Node,
    repositories: &[Repository<'_>],
    declaration: &mut Declaration,
) {
    if copy_nodes(context.fleet, &context.options.backup).contains(&node) {
        let (repos, this_node) = (repositories.iter().collect(), vec![node.name.as_str()]);
        let settings = render(&config(context, node, repos, this_node));
        declaration.files.push(secret_file(COPY_CONFIG_PATH, settings, "root", USER));
        add_copies(context, node, hour(1), declaration);
    } else {
        declaration.files.push(NodeAction::Absent { path: COPY_CONFIG_PATH.into() });
        remove_copies(declaration);
    }
}

fn config<'a>(
    context: &'a Context<'_>,
    node: &'a Node,
    repos: Vec<&'a Repository<'a>>,
    databases: Vec<&'a str>,
) -> Config<'a> {
    let bucket = context.options.backup.bucket_in(context.fleet);
    let s3_secret = bucket.map(|bucket| Ref::new(RefKind::Secret, bucket.secret_name()));

    Config {
        name: node.name.as_str(),
        address: node.address.to_string(),
        stanza: &context.fleet.platform,
        repos,
        databases,
        is_push: false,
        is_for_backups: false,
        processes: Processes::of(context.fleet, node),
        spool: String::new(),
        data_directory: data_directory(context.options.postgres.version),
        socket_directory: SOCKET_DIRECTORY,
        passphrase: Ref::new(RefKind::Secret, PASSPHRASE).to_string(),
        s3_secret: s3_secret.map_or_default(|it| it.to_string()),
        ca: CA_PATH,
        certificate: if is_repository(node) { CERTIFICATE } else { BUCKET_CLIENT },
        archive: ARCHIVE,
        is_repository: is_repository(node),
        options: &context.options.backup,
    }
}

/// Returns the volumes of a node. A repository is on its node's only volume, if there is one.
pub(super) fn volumes<'a>(
    context: &Context<'a>,
    node: &'a Node,
) -> impl Iterator<Item = &'a Volume> {
    context.fleet.volumes.values().filter(|volume| volume.node == node.name)
}

/// Returns whether a node keeps backups on a volume.
pub(crate) fn is_on_volume(context: &Context<'_>, node: &Node) -> bool {
    is_repository(node) && volumes(context, node).next().is_some()
}

fn timer_is_active(unit: &NodeAction) -> Option<Condition> {
    let NodeAction::Unit { name, running: true, .. } = unit else { return None };
    name.strip_suffix(".timer").map(|_| Condition::UnitActive { unit: name.clone() })
}

fn secrets(context: &Context<'_>) -> Vec<SecretRequest> {
    let purpose = "encrypts backups; without it, none can be restored";
    let passphrase = SecretRequest::generated(PASSPHRASE, purpose);
    let of_bucket = context.options.backup.bucket_in(context.fleet).map(bucket::secret_request);
    [passphrase].into_iter().chain(of_bucket).collect()
}

/// Checks that the server accepts TLS connections.
fn answers(node: &Node) -> Condition {
    let ping = ["pgbackrest", "--io-timeout=1", "server-ping", node.name.as_str()];
    Condition::Command {
        argv: ping.map(str::to_owned).to_vec(),
        user: USER.to_owned(),
        stdout_contains: None,
    }
}

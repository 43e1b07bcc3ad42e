//! What a node needs to keep the backups of volumes.

use askama::Template;
use ennead_model::{Condition, Node, NodeAction, OnChange, Ref, RefKind, components};

use super::{
    BUCKET_SECRET_PATH, Bucket, DIRECTORY, NAME, PASSPHRASE_PATH, PORT, REPOSITORIES, SCRATCH,
    SCRATCH_MIB, SETTINGS_PATH, Settings, Task,
};
use crate::action::{directory, file, peers, secret_file, tcp, unit, unit_off};
use crate::backup;
use crate::leaf::{CA_PATH, Purpose, leaf};
use crate::render::render;
use crate::{Context, Declaration, Usage};

const USER: &str = "ennead-restic";
const SYSTEM: &str = "/etc/systemd/system";
const SERVER: &str = "ennead-volume-backups.service";
const SECRETS: &str = "/etc/ennead/volume-backup/secrets";
const HEALTH_DEADLINE_S: u32 = 30;
/// Memory of the server and of restic, in MiB. An estimate.
const MEMORY_MIB: u32 = 128;

const CERTIFICATE: Purpose<'static> = Purpose {
    name: NAME.as_str(),
    common_name: NAME.as_str(),
    usage: Usage::Server,
    directory: "/etc/ennead/volume-backup",
    owner: "root",
    group: USER,
};

/// The settings that all units share.
#[derive(Template)]
#[template(path = "volume_backup/templates/sandbox.conf", escape = "none")]
struct Sandbox<'a> {
    user: &'a str,
    directory: &'a str,
    repositories: &'a str,
    /// Whether the directory is on a volume of the node.
    has_volume: bool,
}

#[derive(Template)]
#[template(path = "volume_backup/templates/server.service", escape = "none")]
struct Server<'a> {
    sandbox: &'a Sandbox<'a>,
    node: &'a Node,
    port: u16,
    certificate: Purpose<'a>,
    secrets: &'a str,
    prepare: String,
    room_gb: u64,
}

#[derive(Template)]
#[template(path = "volume_backup/templates/task.service", escape = "none")]
struct TaskUnit<'a> {
    sandbox: &'a Sandbox<'a>,
    scratch: &'a str,
    scratch_mib: u64,
}

#[derive(Template)]
#[template(path = "volume_backup/templates/task.timer", escape = "none")]
struct Timer<'a> {
    calendar: &'a str,
    unit: String,
}

pub(super) fn declare(context: &Context<'_>, node: &Node) -> Declaration {
    let has_volume = backup::is_on_volume(context, node);
    let sandbox =
        &Sandbox { user: USER, directory: DIRECTORY, repositories: REPOSITORIES, has_volume };
    let (certificate, prepare) = (CERTIFICATE, Task::Prepare.unit());
    let room_gb = super::room_gb(context.fleet, node);
    let server =
        Server { sandbox, node, port: PORT, certificate, secrets: SECRETS, prepare, room_gb };

    let server_path = format!("{SYSTEM}/{SERVER}");
    let watched = [
        SETTINGS_PATH.into(),
        PASSPHRASE_PATH.into(),
        server_path.clone().into(),
        CERTIFICATE.cert_path(),
        CA_PATH.into(),
    ];

    let (name, home) = (USER.to_owned(), REPOSITORIES.into());
    let mut declaration = Declaration {
        packages: ["restic", "restic-rest-server"].map(str::to_owned).to_vec(),
        users: vec![NodeAction::User { name, home, groups: Vec::new() }],
        directories: vec![
            directory(CERTIFICATE.directory, "root", USER, 0o750),
            directory(SECRETS, "root", USER, 0o750),
            directory(DIRECTORY, USER, USER, 0o700),
            directory(REPOSITORIES, "root", "root", 0o755),
        ],
        certificates: vec![leaf(context, node, &CERTIFICATE)],
        files: settings_files(context, node),
        // The package starts its own unit.
        units: vec![
            unit_off("restic-rest-server.service"),
            unit(SERVER, OnChange::Restart, &watched),
        ],
        ports: vec![tcp(PORT, peers(&[components::VOLUMES, NAME]), "backups of volumes")],
        health: Some(answers(node)),
        health_deadline_s: HEALTH_DEADLINE_S,
        memory_mib: MEMORY_MIB,
        alerts: include_str!("alerts.yml").to_owned(),
        ..Declaration::default()
    };

    let task = TaskUnit { sandbox, scratch: SCRATCH, scratch_mib: SCRATCH_MIB };
    declaration.files.extend([
        file(&server_path, render(&server)),
        file(&format!("{SYSTEM}/ennead-volume-repository@.service"), render(&task)),
    ]);
    for (task, calendar) in &schedule(context, node) {
        let timer = format!("ennead-volume-{}.timer", task.name());
        let path = format!("{SYSTEM}/{timer}");
        declaration.files.push(file(&path, render(&Timer { calendar, unit: task.unit() })));
        declaration.units.push(unit(&timer, OnChange::Restart, &[path.into()]));
    }
    declaration
}

/// Returns when the tasks run, in systemd's syntax. The database's backups begin at full hours.
fn schedule(context: &Context<'_>, node: &Node) -> [(Task, String); 3] {
    // While an earlier node's server restarts, both use the bucket. So they begin a minute apart.
    let minute = earlier_nodes(context, node).len();
    [
        (Task::Copy, format!("*:{minute}/15")),
        (Task::Expire, format!("02:{} UTC", 30 + minute)),
        (Task::Prove, format!("Sun 05:{} UTC", 30 + minute)),
    ]
}

/// Returns the health checks of the nodes that come before this one in using the bucket.
fn earlier_nodes(context: &Context<'_>, node: &Node) -> Vec<Condition> {
    context.fleet.running(NAME).take_while(|it| it.name != node.name).map(answers).collect()
}

fn settings_files(context: &Context<'_>, node: &Node) -> Vec<NodeAction> {
    let (fleet, options) = (context.fleet, &context.options.backup);
    let bucket = options.bucket_in(fleet);

    let settings = Settings {
        volumes: fleet.app_volumes().into_keys().cloned().collect(),
        retention_days: options.retention_days,
        bucket: bucket.map(|bucket| Bucket {
            url: format!("{}/{}/{}/volumes", bucket.endpoint, bucket.bucket, fleet.platform),
            region: bucket.region.clone(),
            key: bucket.key.clone(),
            is_in_lab: bucket.is_in_lab,
            earlier_nodes: earlier_nodes(context, node),
        }),
    };
    let secret =
        |path, kind, name: &str| secret_file(path, Ref::new(kind, name).to_string(), "root", USER);

    vec![
        file(SETTINGS_PATH, format!("{:#}\n", serde_json::json!(settings))),
        secret(PASSPHRASE_PATH, RefKind::Generations, backup::PASSPHRASE),
        match bucket {
            Some(bucket) => secret(BUCKET_SECRET_PATH, RefKind::Secret, &bucket.secret_name()),
            None => NodeAction::Absent { path: BUCKET_SECRET_PATH.into() },
        },
    ]
}

/// Holds if the server refuses a request without a login.
fn answers(node: &Node) -> Condition {
    Condition::Https {
        url: format!("https://{}:{PORT}/", node.address),
        method: "GET".to_owned(),
        ca: CA_PATH.into(),
        identity: None,
        status: vec![401],
        body_contains: None,
    }
}

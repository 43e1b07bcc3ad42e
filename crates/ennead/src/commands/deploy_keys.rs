//! `ennead app deploy-key`: who may deploy without the vault.

use ennead_components::kubernetes;
use ennead_deploy::cluster::Cluster;
use ennead_deploy::deploy_keys::{Grant, TOKEN, Token, VARIABLE, encode, id, uses};
use ennead_deploy::find;
use ennead_host::{clock, environment};
use ennead_model::{AppName, PersonName};
use ennead_platform::Global;
use ennead_platform::session::Session;
use ennead_spec::vpn_users::parse_expires;
use ennead_terminal::units::minute;
use ennead_vault::new_ssh_key;

use crate::cli::apps::DeployKeysCommand;
use crate::error::{CommandError, OrExit as _};
use crate::exit_code::Exit;
use crate::ui::{self, Cell, Tone};

pub(crate) async fn run(
    global: &Global,
    command: &DeployKeysCommand,
) -> Result<Exit, CommandError> {
    let session = Session::open(global).await?;
    let cluster = Cluster::open(&session).await?;
    let grants = Grant::find(&cluster, None).await?;
    let exists = |name: &PersonName| grants.iter().any(|it| it.name == *name);

    match command {
        DeployKeysCommand::List { json: true } => ui::json(&grants),
        DeployKeysCommand::List { .. } => list(&grants),
        DeployKeysCommand::Add { name, .. } if exists(name) => {
            return Err(CommandError::usage(format!("the deploy key {name} exists already"))
                .hint("choose another name, and remove the old key once it is no longer used"));
        }
        DeployKeysCommand::Add { name, apps, expires } => {
            add(&session, &cluster, name, apps, expires).await?;
        }
        DeployKeysCommand::Remove { name } if exists(name) => {
            let command = format!("deploy-keys remove {name}");
            session.audited(&command, 1, Grant::revoke(&cluster, name)).await?;
            ui::say(format!(
                "{name} is removed. Its holder could read the secrets of its applications: rotate those if it leaked."
            ));
        }
        DeployKeysCommand::Remove { name } => {
            return Err(CommandError::usage(format!("there is no deploy key {name}"))
                .hint("see `ennead app deploy-key list`"));
        }
    }

    uses::collect(&session, &cluster).await.map(|()| Exit::Done)
}

async fn add(
    session: &Session,
    cluster: &Cluster,
    name: &PersonName,
    apps: &[AppName],
    expires: &str,
) -> Result<(), CommandError> {
    let added = clock::now();
    let expires = parse_expires(expires, added)
        .map_err(|error| CommandError::from_error(Exit::Usage, &error).hint(error.hint()))?;
    for app in apps {
        find(session.spec(), app)?;
    }

    let (private_key, public_key) = new_ssh_key().or_exit(Exit::Internal)?;
    let nodes = session.spec().fleet.running(kubernetes::NAME).map(|it| session.target(&it.name));
    let (platform, nodes) = (session.spec().platform.clone(), nodes.collect::<Result<_, _>>()?);
    let token = Token { platform, apps: apps.to_vec(), private_key, nodes };
    let (apps, added_by) = (apps.to_vec(), environment::person());
    let grant = Grant { name: name.clone(), apps, expires, added, added_by };
    let id = id(public_key.split(' ').nth(1).unwrap_or_default());

    session.audited(&format!("deploy-keys add {name}"), 1, grant.store(cluster, &id)).await?;
    ui::say(format!("Put this into {VARIABLE}. It is shown only once."));
    ui::line(encode(TOKEN, &token));
    Ok(())
}

fn list(grants: &[Grant]) {
    let row = |grant: &Grant| {
        let apps: Vec<&str> = grant.apps.iter().map(AppName::as_str).collect();
        let expires = grant.expires.map_or_else(|| "never".to_owned(), minute);
        let expires = if grant.is_current(clock::now()) {
            expires.into()
        } else {
            Cell(format!("expired {expires}"), Tone::Warn)
        };
        let Grant { name, added_by, .. } = grant;
        vec![name.as_str().into(), apps.join(", ").into(), expires, added_by.as_str().into()]
    };
    ui::table(&["KEY", "APPLICATIONS", "EXPIRES", "ADDED BY"], grants.iter().map(row).collect());
}

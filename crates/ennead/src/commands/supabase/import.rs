//! `ennead supabase import`: copies the rows, users and files of a project elsewhere.

use std::net::SocketAddr;

use ennead_components::kubernetes::apps;
use ennead_components::supabase::{DATABASE, REST, SERVICE_ROLE, key};
use ennead_database::Password;
use ennead_host::environment;
use ennead_model::{Ref, RefKind, RefResolver as _};
use ennead_platform::database::primary;
use ennead_platform::disk_space::Disks;
use ennead_platform::progress::{say_with_time, tell_while};
use ennead_platform::session::Session;
use ennead_platform::supabase::database;
use ennead_platform::tunnel::Tunnel;
use ennead_terminal::confirm::require_name;
use ennead_transfer::Source;
use ennead_transfer::supabase::{Copied, Project, Storage, import};
use reqwest::{Certificate, Client};

use crate::error::{CommandError, OrExit as _};
use crate::exit_code::Exit;
use crate::ui;

pub(super) async fn run(
    session: &Session,
    confirm: Option<&str>,
    allow_more_open: bool,
) -> Result<Exit, CommandError> {
    let (source, storage) = (source()?, platform_storage(session).await?);
    if confirm.is_none() {
        ui::say(format!("This replaces all rows of the database {DATABASE}, its users included."));
    }
    require_name(DATABASE, confirm)?;

    let tunnel = Tunnel::open(session, primary(session).await?, &database(), true).await?;
    let url = tunnel.url();
    let copy = async {
        let target = Project { database: Source::from_url(&url)?, storage };
        tell_while(
            "importing",
            import(&source, &target, allow_more_open, &|line| say_with_time(line.as_str())),
        )
        .await
    };
    let disks = Disks::of_database(session);
    let until_interrupted = async {
        tokio::select! {
            copied = disks.watch(copy) => copied?.or_exit(Exit::ApplyFailed),
            _ = tokio::signal::ctrl_c() => Err(CommandError::failed("the import was interrupted")),
        }
    };
    let work = async {
        tunnel.keep_during(Box::pin(until_interrupted)).await?.map_err(|error| {
            error.hint("remove the cause, and run the same command again; files that have arrived are not copied twice")
        })
    };

    let Copied { tables, rows, files } =
        session.audited("supabase import", 1, Box::pin(work)).await?;
    ui::line(format!(
        "Imported and compared: {rows} rows in {tables} tables, and {files} new or changed files."
    ));
    Ok(Exit::Done)
}

/// Reads the source from variables, so that its secrets are in no argument list.
fn source() -> Result<Project, CommandError> {
    let read = |name: &str| {
        environment::read(name).ok_or_else(|| {
            CommandError::usage(format!("the variable {name} is not set"))
                .hint("see docs/guide/supabase.md#import-a-hosted-project")
        })
    };
    let invalid = |name: &'static str| move |error| CommandError::usage(format!("{name}: {error}"));

    let database =
        Source::from_url(&read("SOURCE_DATABASE_URL")?).map_err(invalid("SOURCE_DATABASE_URL"))?;
    let key = read("SOURCE_SECRET_KEY")
        .or_else(|missing| environment::read("SOURCE_SERVICE_ROLE_KEY").ok_or(missing))?;
    let (url, key) = (read("SOURCE_URL")?, Password::new(key));
    let storage = Storage::new(Client::builder(), &url, key).map_err(invalid("SOURCE_URL"))?;
    Ok(Project { database, storage })
}

async fn platform_storage(session: &Session) -> Result<Storage, CommandError> {
    let spec = session.spec();
    let host = apps::host(&spec.context(), &spec.fleet.apps[REST]);
    let secret = |reference: &Ref| session.vault().resolve(reference).or_exit(Exit::Internal);

    let ca = Certificate::from_pem_bundle(secret(&Ref::new(RefKind::Ca, "platform"))?.as_bytes());
    let mut client = Client::builder().tls_certs_merge(ca.or_exit(Exit::Internal)?);
    if session.is_lab() {
        // Only the lab's own name server knows its names.
        client = client
            .no_proxy()
            .resolve(&host, SocketAddr::from((session.public_address().await?, 443)));
    }

    let key = Password::new(secret(&key(SERVICE_ROLE))?);
    Storage::new(client, &format!("https://{host}"), key).or_exit(Exit::Internal)
}

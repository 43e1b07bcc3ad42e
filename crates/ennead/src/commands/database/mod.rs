//! `ennead psql` and `ennead database`: access to the database for operators and applications.

mod import;
mod manage;
mod queries;
mod sessions;

use std::process::ExitCode;

use ennead_components::haproxy::WRITE_PORT;
use ennead_components::leaf;
use ennead_components::postgres::{self, interactive_psql};
use ennead_database::Password;
use ennead_database::superuser::Request;
use ennead_model::{DatabaseName, NodeName, components};
use ennead_planner::plan::{promote_plan, switchover_plan, write_alone_plan};
use ennead_platform::database::{ask, ask_copy, exists, identifier, primary, shares};
use ennead_platform::operation::{announce, confirm, continue_with, execute, execute_at_once};
use ennead_platform::session::Session;
use ennead_platform::{Global, copy};
use ennead_vault::random_password;

use crate::cli::PsqlArgs;
use crate::cli::database::DatabaseCommand;
use crate::error::CommandError;
use crate::exit_code::Exit;
use crate::output::print_plan;
use crate::ui;

/// Opens `psql` as the owner of a database, on the primary or in the copy of the database, and
/// returns its exit status.
pub(crate) async fn run_psql(global: &Global, args: &PsqlArgs) -> Result<ExitCode, CommandError> {
    let session = Session::open(global).await?;
    let (name, copy) = (&identifier(&args.database)?, copy::copy_of(&session));
    let stand_in = Request::stand_in(name.clone(), None);
    let node = if args.copy {
        session.find_nodes().await?;
        copy::find(&session).await?
    } else {
        primary(&session).await?
    };

    let as_superuser = args.superuser || name.as_str() == "postgres";
    let role = if as_superuser {
        None
    } else if args.copy {
        ask_copy(&session, &node, &copy, &stand_in).await?
    } else {
        ask(&session, &node, &stand_in).await?
    };
    let role = role.as_ref();
    let person = ennead_host::environment::person();
    let psql =
        if args.copy { copy.psql(name, role) } else { interactive_psql(name, role, Some(&person)) };
    let command = psql.args(&args.arguments).into_argv();

    session
        .note_access(&format!("psql {name}{}", if role.is_none() { " as superuser" } else { "" }))
        .await;
    session.shell(&node, &command).await.map(ExitCode::from)
}

/// Runs a subcommand of `database`.
pub(crate) async fn run(global: &Global, command: &DatabaseCommand) -> Result<Exit, CommandError> {
    let open = async |name: &DatabaseName| {
        // The platform's own database is reserved, but may be exported or opened through a tunnel.
        let is_access =
            matches!(command, DatabaseCommand::Export { .. } | DatabaseCommand::Tunnel { .. });
        if postgres::is_reserved(name.as_str()) && !(is_access && name.as_str() == postgres::APP) {
            let message = format!("{name} is reserved for PostgreSQL or for roles of the platform");
            return Err(CommandError::usage(message).hint("choose another name"));
        }
        Session::open(global).await
    };

    match command {
        DatabaseCommand::Promote(args) => {
            let done = format!(
                "{} is the primary. `ennead up` brings the lost servers back. Writes wait for the \
                 first replica, unless you run `ennead database write-alone`.",
                args.node
            );
            let command = "database promote";
            return continue_with(
                global,
                command,
                args.survivor(),
                promote_plan,
                print_plan,
                &done,
            )
            .await;
        }
        DatabaseCommand::Switchover { to } => return switch_over(global, to.as_ref()).await,
        DatabaseCommand::WriteAlone { yes } => return write_alone(global, *yes).await,
        DatabaseCommand::Import(args) => return import::run(&open(&args.name).await?, args).await,
        DatabaseCommand::List { json } => {
            manage::list(&Session::open(global).await?, *json).await?;
        }
        // `main.rs` runs it, because it calls `up`.
        DatabaseCommand::Login(_) => {}
        DatabaseCommand::Queries(args) => queries::run(&Session::open(global).await?, args).await?,
        DatabaseCommand::Sessions(args) => {
            sessions::run(&Session::open(global).await?, args).await?;
        }
        DatabaseCommand::Export { name } => manage::export(&open(name).await?, name).await?,
        DatabaseCommand::Tunnel { name, write } => {
            manage::tunnel(&open(name).await?, name, *write).await?;
        }
        DatabaseCommand::Drop { name, confirm } => {
            manage::drop_database(&open(name).await?, name, confirm.as_deref()).await?;
        }
        DatabaseCommand::Create { name } => {
            let session = open(name).await?;
            let primary = require_new(&session, name).await?;
            session
                .audited(&format!("database create {name}"), 1, create(&session, &primary, name))
                .await?;
        }
    }
    Ok(Exit::Done)
}

async fn switch_over(global: &Global, to: Option<&NodeName>) -> Result<Exit, CommandError> {
    let session = Session::open(global).await?;
    let lock = session.lock("database switchover", false).await?;
    let plan = session.decide(&session.observe().await?, &[], |input| switchover_plan(input, to));
    if !plan.blocked.is_empty() {
        return print_plan(&plan, false);
    }

    announce(&plan);
    execute(&session, "database switchover", lock, &plan).await?;

    let (primary, fleet) = (primary(&session).await?, &session.spec().fleet);
    ui::say(format!("{primary} is the primary."));
    if fleet.nodes.get(&primary).is_some_and(|node| fleet.is_away(components::POSTGRES, node)) {
        ui::say(
            "It is outside the home site, so the primary will move back in about a minute. To \
             prevent that, set `home_site` in [platform].",
        );
    }
    Ok(Exit::Done)
}

async fn write_alone(global: &Global, yes: bool) -> Result<Exit, CommandError> {
    // Without the lock, which a restore holds until its replicas have copied the database.
    let session = Session::open(global).await?;
    let plan = session.decide(&session.observe().await?, &[], write_alone_plan);
    if !plan.blocked.is_empty() {
        return print_plan(&plan, false);
    }
    if plan.steps.is_empty() {
        ui::say("Nothing to do: writes do not wait for a missing replica.");
        return Ok(Exit::Done);
    }

    announce(&plan);
    if !yes {
        confirm(&session.spec().platform)?;
    }
    execute_at_once(&session, "database write-alone", &plan).await?;
    ui::say("The primary commits alone. Once a replica confirms commits, they wait for one again.");
    Ok(Exit::Done)
}

/// Checks that the name is free, and returns the primary.
async fn require_new(session: &Session, name: &DatabaseName) -> Result<NodeName, CommandError> {
    let primary = primary(session).await?;
    if exists(session, &primary, name).await? {
        let message = format!("the database {name} already exists");
        return Err(CommandError::usage(message).hint(format!(
            "`ennead psql --database {name}` opens it; `\\password {name}` there sets a new password"
        )));
    }
    Ok(primary)
}

/// Creates a database with its own role, and prints the connection string for applications.
async fn create(
    session: &Session,
    primary: &NodeName,
    name: &DatabaseName,
) -> Result<(), CommandError> {
    let password = random_password();
    let create = Request::create_database(name.clone(), Password::new(&password), shares(session));
    ask(session, primary, &create).await?;

    let host = leaf::database_name(&session.spec().context());
    ui::say(format!(
        "Database {name} is ready. Applications on the platform's nodes connect with this; the \
         password is shown only once:"
    ));
    ui::line(format!(
        "postgresql://{name}:{password}@{host}:{WRITE_PORT}/{name}?sslmode=verify-full&sslrootcert={}",
        leaf::CA_PATH
    ));
    Ok(())
}

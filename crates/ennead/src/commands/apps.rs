//! `ennead app list`, `exec`, `run`, `restart`, `scale` and `rollback`.

use std::process::ExitCode;

use ennead_components::kubernetes::shell;
use ennead_deploy::cluster::{Cluster, kubectl_on_terminal};
use ennead_deploy::listing::{KINDS, all, unknown};
use ennead_deploy::versions::{self, Versions};
use ennead_deploy::{find, on_node, one_off};
use ennead_host::terminal;
use ennead_model::AppName;
use ennead_platform::Global;
use ennead_platform::progress::say_with_time;
use ennead_platform::session::Session;

use crate::cli::apps::{AppsArgs, ExecArgs, RollbackArgs, RunArgs, ScaleArgs};
use crate::error::CommandError;
use crate::exit_code::Exit;
use crate::output::{print_apps, print_versions};
use crate::ui;

/// Lists the spec's applications and their state.
pub(crate) async fn list(global: &Global, args: &AppsArgs) -> Result<Exit, CommandError> {
    let session = Session::open(global).await?;
    let cluster = Cluster::open(&session).await?;

    if let Some(app) = &args.app {
        find(session.spec(), app)?;
        print_versions(&Versions::of(&cluster, app).list().await?, args.json);
        return Ok(Exit::Done);
    }

    let objects = cluster.get(KINDS, "app").await?;
    print_apps(&all(&session, &objects).await, args.json);
    for name in unknown(session.spec(), &objects) {
        ui::say(format!(
            "{name} still runs but is not in the spec; `ennead deploy --prune` removes it"
        ));
    }

    Ok(Exit::Done)
}

/// Opens a shell in a replica of an application, or runs a command there.
pub(crate) async fn exec(global: &Global, args: &ExecArgs) -> Result<ExitCode, CommandError> {
    let target = format!("deployment/{}", args.app);
    let mut arguments = vec!["exec".to_owned(), target, "--stdin=true".to_owned()];
    arguments.extend(terminal::is_typed().then(|| "--tty=true".to_owned()));
    arguments.push("--".to_owned());
    let shell = || shell::run("exec sh").map(str::to_owned).to_vec();
    arguments.extend(if args.command.is_empty() { shell() } else { args.command.clone() });

    let session = Session::open(global).await?;
    find(session.spec(), &args.app)?;
    session.note_access(&format!("exec {}", args.app)).await;
    kubectl_on_terminal(&session, arguments).await
}

/// Runs a command in a container of its own, or a scheduled application now.
pub(crate) async fn run(global: &Global, args: &RunArgs) -> Result<ExitCode, CommandError> {
    let session = Session::open(global).await?;
    find(session.spec(), &args.app)?;
    let cluster = Cluster::open(&session).await?;

    session.note_access(&format!("run {}", args.app)).await;
    let has_terminal = terminal::is_typed() && terminal::is_shown();
    match one_off::start(&cluster, &args.to_run(), has_terminal, None).await? {
        Some(attach) => session.shell(&cluster.server.name, &attach).await.map(ExitCode::from),
        None => Ok(Exit::Done.into()),
    }
}

/// Rolls an application back to an earlier version.
pub(crate) async fn roll_back(global: &Global, args: &RollbackArgs) -> Result<Exit, CommandError> {
    say_with_time(&format!("{}: rolling back", args.app));
    on_node::roll_back(&Session::open(global).await?, &args.app, args.version.as_deref()).await?;
    ui::say(match &args.version {
        Some(version) => format!("{} runs version {version}.", args.app),
        None => format!("{} runs its previous version again.", args.app),
    });
    Ok(Exit::Done)
}

/// Replaces an application's replicas.
pub(crate) async fn restart(global: &Global, app: &AppName) -> Result<Exit, CommandError> {
    say_with_time(&format!("{app}: restarting"));
    versions::restart(&Session::open(global).await?, app).await?;
    ui::say(format!("{app} was restarted. New settings and secrets need `ennead deploy {app}`."));
    Ok(Exit::Done)
}

/// Changes the number of replicas until the next deploy.
pub(crate) async fn scale(global: &Global, args: &ScaleArgs) -> Result<Exit, CommandError> {
    versions::scale(&Session::open(global).await?, &args.app, args.replicas).await?;
    ui::say(format!(
        "{} has {} replicas until the next deploy; set `replicas` in the spec to keep that.",
        args.app, args.replicas
    ));
    Ok(Exit::Done)
}

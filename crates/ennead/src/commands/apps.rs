//! Running applications: `ennead apps`, `exec`, `scale` and `rollback`.

use std::process::ExitCode;

use ennead_components::kubernetes::shell;

use crate::apps::cluster::{Cluster, kubectl_on_terminal};
use crate::apps::find;
use crate::apps::listing::{Listed, all, unknown};
use crate::apps::objects::Kind;
use crate::apps::versions::{self, KeptVersion, Versions};
use crate::cli::Global;
use crate::cli::apps::{AppsArgs, ExecArgs, RollbackArgs, ScaleArgs};
use crate::error::CommandError;
use crate::exit_code::Exit;
use crate::session::Session;
use crate::ui::{self, Cell, Tone};

/// Lists the spec's applications and their state.
pub(crate) async fn list(global: &Global, args: &AppsArgs) -> Result<Exit, CommandError> {
    let session = Session::open(global).await?;
    let cluster = Cluster::open(&session).await?;
    if let Some(app) = &args.app {
        find(session.spec(), app)?;
        list_versions(&Versions::of(&cluster, app).list().await?, args.json);
        return Ok(Exit::Done);
    }
    let seen = cluster.get(&[Kind::Deployment, Kind::CronJob, Kind::Pod], "app").await?;
    let listed = all(&session, &seen).await;
    if args.json {
        ui::json(&listed);
        return Ok(Exit::Done);
    }
    let row = |it: &Listed| {
        let tone = if it.ready < it.replicas { Tone::Warn } else { Tone::Plain };
        let ready = match (&it.schedule, &it.last_success) {
            (None, _) => format!("{} of {}", it.ready, it.replicas),
            (Some(_), Some(time)) => format!("ran {time}"),
            (Some(schedule), None) => format!("runs at {schedule}"),
        };
        let [requests, errors, time, p99] = it.traffic.map(|it| it.cells()).unwrap_or_default();
        let nodes: Vec<&str> = it.nodes.iter().map(String::as_str).collect();
        vec![
            it.app.as_str().into(),
            it.version.as_deref().unwrap_or("not deployed").into(),
            Cell(ready, tone),
            requests.into(),
            errors.into(),
            time.into(),
            p99.into(),
            nodes.join(", ").into(),
        ]
    };
    let titles =
        ["APP", "VERSION", "READY", "REQUESTS/MIN", "ERRORS/MIN", "RESPONSE TIME", "P99", "NODES"];
    ui::table(&titles, listed.iter().map(row).collect());
    for old in unknown(session.spec(), &seen) {
        ui::say(format!(
            "{old} still runs but is not in the spec; `ennead deploy --prune` removes it"
        ));
    }
    Ok(Exit::Done)
}

fn list_versions(versions: &[KeptVersion], json: bool) {
    if json {
        return ui::json(&versions);
    }
    let row = |it: &KeptVersion| {
        let state = match (&it.served, it.is_current) {
            (_, true) => "current".to_owned(),
            (Some(time), false) => {
                format!("served until {:.16} UTC", time.replace('T', " "))
            }
            (None, false) => "rolled back, or never served".to_owned(),
        };
        vec![it.version.as_str().into(), state.into()]
    };
    ui::table(&["VERSION", "STATE"], versions.iter().map(row).collect());
}

/// Opens a shell in a replica of an application, or runs a command there.
pub(crate) async fn exec(global: &Global, args: &ExecArgs) -> Result<ExitCode, CommandError> {
    let terminal = ennead_host::terminal::is_typed();
    let flag = if terminal { "--stdin=true --tty=true" } else { "--stdin=true" };
    let mut arguments = vec!["exec".to_owned(), format!("deployment/{}", args.app)];
    arguments.extend(flag.split(' ').map(str::to_owned));
    arguments.push("--".to_owned());
    let shell = || shell::run("exec sh").map(str::to_owned).to_vec();
    arguments.extend(if args.command.is_empty() { shell() } else { args.command.clone() });
    let session = Session::open(global).await?;
    find(session.spec(), &args.app)?;
    kubectl_on_terminal(&session, arguments).await
}

/// Rolls an application back to an earlier version.
pub(crate) async fn roll_back(global: &Global, args: &RollbackArgs) -> Result<Exit, CommandError> {
    versions::roll_back(&Session::open(global).await?, &args.app, args.version.as_deref()).await?;
    ui::say(match &args.version {
        Some(version) => format!("{} runs version {version}.", args.app),
        None => format!("{} runs its previous version again.", args.app),
    });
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

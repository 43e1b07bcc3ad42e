//! Runs the actions that people start on the page, one after another, with the same functions as
//! the command line.

use std::sync::Arc;

use ennead_console::Order;
use ennead_console::view::{Action, Model, Run, Tone};
use ennead_deploy::on_node::roll_back;
use ennead_model::AppName;
use ennead_platform::session::Session;
use ennead_platform::{Global, VersionRule};
use ennead_terminal::error::{CommandError, OrExit as _};
use ennead_terminal::exit_code::Exit;
use tokio::sync::mpsc::UnboundedReceiver;
use tokio_util::sync::CancellationToken;

use super::{Shown, change, in_words, trial};

/// Shows on the page that an action has started. Fails if another one is in progress.
pub(super) fn begin(shown: &Shown, order: &Order) -> Result<(), String> {
    let is_free = shown.send_if_modified(|model| {
        let is_free = !is_busy(model);
        if is_free {
            let model = Arc::make_mut(model);
            match order {
                Order::CutPower { server } => {
                    let now = "Connecting to the platform".to_owned();
                    let server = server.clone();
                    model.trial.run = Some(Run { server, now, ..Run::default() });
                }
                Order::RollBack { app } => {
                    let text = format!("{app} is being rolled back to its previous version.");
                    model.apps.action = Some(Action { text, tone: Tone::Unknown });
                }
            }
        }
        is_free
    });

    let busy = "Another action is in progress. Try again when it has finished.";
    if is_free { Ok(()) } else { Err(busy.to_owned()) }
}

fn is_busy(model: &Model) -> bool {
    let action = model.apps.action.as_ref();
    model.trial.is_running() || action.is_some_and(|action| action.tone == Tone::Unknown)
}

/// Runs actions until it is cancelled. Finishes the current action first.
pub(super) async fn execute(
    global: &Global,
    mut ordered: UnboundedReceiver<Order>,
    shown: &Shown,
    cancel: &CancellationToken,
) {
    while let Some(Some(order)) = cancel.run_until_cancelled(ordered.recv()).await {
        match order {
            Order::CutPower { server } => trial::execute(global, &server, shown, cancel).await,
            Order::RollBack { app } => {
                let action = match return_to_previous(global, &app).await {
                    Ok(()) => {
                        let text = format!("{app} runs its previous version again.");
                        Action { text, tone: Tone::Good }
                    }
                    Err(error) => Action { text: in_words(&error), tone: Tone::Bad },
                };
                change(shown, |model| model.apps.action = Some(action));
            }
        }
    }
}

async fn return_to_previous(global: &Global, app: &str) -> Result<(), CommandError> {
    let app = AppName::new(app).or_exit(Exit::Usage)?;
    let global = Global { version_rule: VersionRule::Emergency, ..global.clone() };
    roll_back(&Session::open(&global).await?, &app, None).await
}

#[cfg(test)]
mod tests {
    use ennead_console::view::End;

    use super::*;

    #[test]
    fn an_action_is_refused_until_the_one_before_has_ended() {
        let cut = Order::CutPower { server: "a".to_owned() };
        let roll_back = Order::RollBack { app: "shop".to_owned() };
        let shown = Shown::new(Arc::default());
        let refuses_all = || [&cut, &roll_back].iter().all(|order| begin(&shown, order).is_err());

        begin(&shown, &cut).unwrap();
        assert!(refuses_all());
        change(&shown, |model| model.trial.run.as_mut().unwrap().end = Some(End::default()));

        begin(&shown, &roll_back).unwrap();
        assert!(refuses_all());
        change(&shown, |model| model.apps.action.as_mut().unwrap().tone = Tone::Bad);
        assert!(begin(&shown, &cut).is_ok());
    }
}

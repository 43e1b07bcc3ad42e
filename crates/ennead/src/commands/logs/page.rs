//! `ennead logs --web`: opens a store's search page through SSH.

use std::time::Duration;

use ennead_components::logs::{SOCKET, Search};
use ennead_host::clock::{self, pause_for};
use ennead_host::ssh::SshHost;
use ennead_host::{Command, Host as _, LocalHost};
use ennead_model::NodeName;
use tokio::signal::ctrl_c;

use crate::error::{CommandError, OrExit as _};
use crate::exit_code::Exit;
use crate::session::Session;
use crate::ui;

const LOOK: Duration = Duration::from_secs(2);

/// Forwards a port on this machine to the first store that answers, until Ctrl-C.
pub(super) async fn open(
    session: &Session,
    stores: &[&NodeName],
    search: Search,
) -> Result<Exit, CommandError> {
    let (store, host) = first(session, stores).await?;
    let forward = host.forward_to_socket(SOCKET).await.or_exit(Exit::ApplyFailed)?;
    let url = format!("http://127.0.0.1:{}/select/vmui/#/?{}", forward.port(), parameters(search));
    ui::line(&url);
    ui::say(format!("Showing the logs on {store}. Ctrl-C closes the connection."));
    // Ignore errors: without a desktop, the operator can copy the address.
    let browser = Command::new("xdg-open").args([&url]);
    drop(LocalHost::new("this machine").run(&browser).await);
    let broken = async {
        while host.is_open().await {
            pause_for(LOOK).await;
        }
    };
    let ended = tokio::select! {
        _ = ctrl_c() => Ok(Exit::Done),
        () = broken => {
            let message = format!("the connection to {store} broke");
            Err(CommandError::new(Exit::ApplyFailed, message).hint("run the same command again"))
        }
    };
    forward.close().await;
    ended
}

async fn first<'s>(
    session: &Session,
    stores: &[&'s NodeName],
) -> Result<(&'s NodeName, SshHost), CommandError> {
    let mut failed = None;
    for &store in stores {
        let health = ["--unix-socket", SOCKET, "http://127.0.0.1/health"];
        let looks = Command::new("curl").args(["-sS", "--fail-with-body", "--max-time", "5"]);
        match session.run_on(store, looks.args(health)).await {
            Ok(_) => {
                return Ok((store, session.pool().host(store).await.or_exit(Exit::ApplyFailed)?));
            }
            Err(error) => failed = Some(error),
        }
    }
    let none = || CommandError::new(Exit::Usage, "no node stores the platform's logs");
    Err(failed.unwrap_or_else(none).hint("see `ennead status`"))
}

/// Returns the query parameters of the page's address. The page expects the time range separately from the query.
fn parameters(mut search: Search) -> String {
    let since = search.since.take();
    let mut pairs = vec![("query", search.page_query())];
    match since {
        None => pairs.push(("g0.relative_time", "last_1_hour".to_owned())),
        Some(since) => pairs.extend([
            ("g0.range_input", since),
            ("g0.end_input", clock::now().to_string()),
            ("g0.relative_time", "none".to_owned()),
        ]),
    }
    let url = reqwest::Url::parse_with_params("http://page/", pairs);
    url.ok().and_then(|url| url.query().map(str::to_owned)).unwrap_or_default()
}

//! `ennead console`: shows the platform on a web page.
//!
//! Everything runs concurrently in one task: the web server, the observers that keep the page up to date, and the
//! actions that people start on the page.

mod apps;
mod data;
mod duties;
mod metrics;
mod orders;
mod servers;
mod trial;

use std::net::Ipv4Addr;
use std::sync::Arc;

use ennead_console::view::{Model, Trial};
use ennead_console::{Access, Console, Order, router};
use ennead_host::{Command, Host as _, LocalHost, environment};
use ennead_spec::store;
use tokio::net::TcpListener;
use tokio::sync::{mpsc, watch};

use crate::cli::Global;
use crate::error::{CommandError, OrExit as _};
use crate::exit_code::Exit;
use crate::session::{Session, cancelled_by_ctrl_c};
use crate::ui;

/// The data that the pages show. Each observer updates its part.
type Shown = watch::Sender<Arc<Model>>;

/// Serves the pages on loopback until Ctrl-C.
pub(crate) async fn run(global: &Global) -> Result<Exit, CommandError> {
    let session = Session::open(global).await?;
    let spec = session.spec();
    let trial = Trial { is_allowed: spec.drills, run: None };
    let model = Model { platform: servers::from_spec(spec), trial, ..Model::default() };
    let (shown, model) = watch::channel(Arc::new(model));
    let (sender, ordered) = mpsc::unbounded_channel();
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.or_exit(Exit::Internal)?;
    let host = listener.local_addr().or_exit(Exit::Internal)?.to_string();
    let (access, key) = Access::new(host.clone());
    let taker = shown.clone();
    let obey = move |order: Order| {
        orders::begin(&taker, &order)?;
        sender.send(order).map_err(|_| "The console is stopping.".to_owned())
    };
    let console = Console { model, access, obey: Box::new(obey) };
    let cancel = cancelled_by_ctrl_c()?;
    let url = format!("http://{host}/?key={key}");
    ui::line(&url);
    ui::say("Anyone with this address can use the console. Press Ctrl-C to stop it.");
    open(&url).await;
    tokio::select! {
        served = axum::serve(listener, router(console)) => served.or_exit(Exit::Internal)?,
        // This ends after Ctrl-C, once the current action has finished.
        () = orders::carry_out(global, ordered, &shown, &cancel) => {}
        () = servers::keep_looking(&session, &shown) => {}
        () = metrics::keep_asking(&session, &shown) => {}
        () = data::keep_asking(&session, &shown) => {}
    }
    Ok(Exit::Done)
}

/// Opens the browser. The key is in a file that only this account can read, because other accounts can see the
/// arguments of programs.
pub(crate) async fn open(url: &str) {
    let path = environment::runtime_directory().join("console.html");
    let page = format!(r#"<meta http-equiv="refresh" content="0; url={url}">"#);
    if store::replace(&path, page.as_bytes()).is_ok() {
        // Without a desktop, people can copy the address.
        let browser = Command::new("xdg-open").arg(path);
        drop(LocalHost::new("this machine").run(&browser).await);
    }
}

/// Changes the data that the pages show.
fn change(shown: &Shown, work: impl FnOnce(&mut Model)) {
    shown.send_modify(|model| work(Arc::make_mut(model)));
}

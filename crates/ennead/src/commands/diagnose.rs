//! `ennead diagnose`: collects what a bug report needs.

use ennead_host::Command;
use ennead_host::redaction::Redaction;
use ennead_platform::Global;
use ennead_platform::progress::tell_while;
use ennead_platform::session::{self, Session};
use futures::future::join_all;
use secrecy::ExposeSecret as _;

use crate::error::{CommandError, chain};
use crate::exit_code::Exit;
use crate::ui;

/// Prints the version, findings about the cloud, and what each node looks like. It reads no logs of
/// applications or of the database, and removes the vault's secrets from the rest.
pub(crate) async fn run(global: &Global) -> Result<Exit, CommandError> {
    let session = Session::open(global).await?;
    let report = tell_while("asking the cloud and the nodes", collect(global, &session)).await;

    let secrets = session.vault().secret_texts();
    let secrets: Vec<&str> = secrets.iter().map(|(_, text)| text.expose_secret()).collect();
    ui::line(Redaction::of_words(&secrets.join(" ")).apply(&report));
    ui::say("This report has no secrets, but it has the names and addresses of your servers.");
    Ok(Exit::Done)
}

async fn collect(global: &Global, session: &Session) -> String {
    let mut parts = vec![format!("ennead {} at {}", env!("CARGO_PKG_VERSION"), session.endpoint())];
    match session::check_cloud(global, session.spec()).await {
        Ok(findings) => parts.extend(findings.iter().map(ToString::to_string)),
        Err(error) => parts.push(error.message),
    }

    let inventory = match session.observe_cloud_or_remember().await {
        Ok(cloud) => session.ask_nodes(cloud).await,
        Err(error) => return format!("{}\n{}", parts.join("\n"), error.message),
    };
    let script = &Command::new("sh").stdin(include_str!("diagnose.sh"));
    let nodes = inventory.nodes.iter().map(|(node, facts)| async move {
        let facts_json = format!("{:#}", serde_json::json!(facts));
        let system = session.pool().run(node, script).await;
        let system = system.map_or_else(|error| chain(&error), |output| output.stdout_text());
        format!("\n=== {node}\n{facts_json}\n{system}")
    });

    parts.extend(join_all(nodes).await);
    parts.join("\n")
}

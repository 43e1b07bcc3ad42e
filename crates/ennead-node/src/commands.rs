//! The functions behind `ennead node` commands. Most read one JSON document from standard input and
//! write another to standard output.

use std::io::IsTerminal as _;

use camino::Utf8PathBuf;
use ennead_audit::wire::{AppendRequest, ReadRequest};
use ennead_audit::{AuditLog, LogError};
use ennead_host::LocalHost;
use ennead_host::clock::patiently;
use ennead_model::inventory::Scope;
use ennead_model::reach::ReachRequest;
use ennead_model::{Condition, NodeOrder};
use serde::{Deserialize, Serialize};
use thiserror::Error;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use crate::observe::metrics;
use crate::state::{STATE_DIRECTORY, StateDirectory};

/// Why a command ended without an answer. All other problems are part of the answer.
#[derive(Debug, Error)]
pub enum CommandError {
    /// Standard input is not the document that the command expects.
    #[error("standard input is not a valid {expected}")]
    Input {
        /// What was expected.
        expected: &'static str,
        /// The error, with its line and column.
        source: serde_json::Error,
    },
    /// Standard input or output failed.
    #[error("cannot use standard {stream}")]
    Stream {
        /// `input` or `output`.
        stream: &'static str,
        /// Why.
        source: std::io::Error,
    },
    /// The node's copy of the audit log could not be used.
    #[error(transparent)]
    Audit(#[from] LogError),
    /// The node could not be observed.
    #[error("cannot observe this node: {why}")]
    Observe { why: String },
    /// The database of a migration could not be queried.
    #[error("cannot ask the database: {why}")]
    Database { why: String },
}

fn this_node() -> (LocalHost, StateDirectory) {
    (LocalHost::new("this node"), StateDirectory::new(STATE_DIRECTORY))
}

/// `ennead node apply`: reads an order, writes a report.
pub async fn apply() -> Result<(), CommandError> {
    let order: NodeOrder = read("order").await?;
    let (host, state) = this_node();
    write(&patiently(crate::apply(&order, &host, &state)).await).await
}

/// `ennead node confirm`: reads the same order over a newer connection, writes a report.
pub async fn confirm() -> Result<(), CommandError> {
    let order: NodeOrder = read("order").await?;
    let (host, state) = this_node();
    write(&patiently(crate::confirm(&order, &host, &state)).await).await
}

/// `ennead node observe`: reads which components to observe, writes the node's facts.
pub async fn observe() -> Result<(), CommandError> {
    let is_interactive = std::io::stdin().is_terminal();
    let scope = if is_interactive { Scope::ALL } else { read("scope").await? };
    let (host, state) = this_node();
    let facts = crate::observe(&host, &state, &scope).await;
    write(&facts.map_err(|why| CommandError::Observe { why })?).await
}

/// `ennead node metrics`: writes the node exporter's file, with the ends of these certificates.
pub async fn metrics(certificates: &[Utf8PathBuf]) -> Result<(), CommandError> {
    let (host, state) = this_node();
    let written = metrics::write(&host, &state, certificates).await;
    written.map_err(|problem| CommandError::Observe { why: problem.error })
}

/// `ennead node metrics --of`: returns the metrics of one component's observer.
pub async fn metrics_of(name: &str) -> Result<String, CommandError> {
    let Some(component) = ennead_components::find(name) else {
        return Err(CommandError::Observe { why: format!("there is no component {name}") });
    };
    match crate::components::observe(component, &this_node().0).await {
        Ok(observed) => Ok(observed.metrics.to_string()),
        Err(error) => Err(CommandError::Observe { why: ennead_host::with_causes(&error) }),
    }
}

/// `ennead node test`: reads a condition, writes whether it holds.
pub async fn test() -> Result<(), CommandError> {
    let condition: Condition = read("condition").await?;
    write(&patiently(crate::test(&this_node().0, &condition)).await).await
}

fn audit_log() -> AuditLog {
    AuditLog::new(format!("{STATE_DIRECTORY}/audit.log"))
}

/// `ennead node audit read`: reads a request, writes the copy's head and lines.
pub async fn audit_read() -> Result<(), CommandError> {
    let request: ReadRequest = read("request").await?;
    write(&crate::audit::read(&audit_log(), request)?).await
}

/// `ennead node audit append`: reads lines, writes the copy's new head.
pub async fn audit_append() -> Result<(), CommandError> {
    let request: AppendRequest = read("list of lines").await?;
    let log = audit_log();
    let answer = crate::audit::append(&log, &request)?;
    crate::changes::write_metrics(&log.examine()?.0)?;
    write(&answer).await
}

/// `ennead node reach`: reads ports to connect to, writes the result for each.
pub async fn reach() -> Result<(), CommandError> {
    let request: ReachRequest = read("list of ports").await?;
    write(&crate::reach(&request).await).await
}

/// `ennead node migration`: reads a request, writes its answer.
pub async fn migration() -> Result<(), CommandError> {
    let answer = crate::migration::execute(&read("request").await?).await;
    write(&answer.map_err(|why| CommandError::Database { why })?).await
}

async fn read<T: for<'de> Deserialize<'de>>(expected: &'static str) -> Result<T, CommandError> {
    let mut bytes = Vec::new();
    let result = tokio::io::stdin().read_to_end(&mut bytes).await;
    result.map_err(|source| CommandError::Stream { stream: "input", source })?;
    serde_json::from_slice(&bytes).map_err(|source| CommandError::Input { expected, source })
}

async fn write<T: Serialize>(answer: &T) -> Result<(), CommandError> {
    let failed = |source| CommandError::Stream { stream: "output", source };
    let text = serde_json::to_string(answer).map_err(|error| failed(error.into()))?;

    let mut out = tokio::io::stdout();
    out.write_all(text.as_bytes()).await.map_err(failed)?;
    out.write_all(b"\n").await.map_err(failed)?;
    out.flush().await.map_err(failed)
}

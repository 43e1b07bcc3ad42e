//! The units of a partial restore: `ennead node restore`.
//!
//! ```text
//! the copy's node                        the primary's node
//! copy <- socket <- `serve` <-- TLS ---- `load` <- socket <- sandbox -> socket -> primary
//! ```
//!
//! Both run as root, and only pass the bytes of sessions on. `serve` itself logs each session in,
//! as the stand-in of the owner. The sandbox reads the rows, and has that owner's rights on the
//! primary. Nothing connects to the primary's node.

mod channel;
mod client;
mod database;
mod load;
mod meter;
mod offer;
mod serve;
mod table;

use std::cell::RefCell;
use std::fmt::Display;
use std::time::Duration;

use ennead_components::postgres;
use ennead_database::superuser::{Request, TypedRequest};
use ennead_database::{Identifier, Text};
use ennead_host::clock::pause_for;
use ennead_host::{Command, Host as _, LocalHost, files, with_causes};
use ennead_model::DatabaseName;
use serde::de::DeserializeOwned;
use serde_json::json;
use tokio_util::sync::CancellationToken;

use super::order::Order;
use super::{Cause, End, Failure, Part, Report, Ticket};

/// How long a request may take. Deleting a large database is the slowest.
const REQUEST_MAX: Duration = Duration::from_mins(10);
/// How often a replica looks for the replaced database.
const REPLICA_PAUSE: Duration = Duration::from_secs(5);

/// Does this node's part of a restore, until it ends or `stop` is cancelled. The result is in the
/// part's report.
///
/// # Errors
/// That report cannot be read.
pub async fn run(order: &Order, stop: &CancellationToken) -> Result<(), Failure> {
    files::remove(order.part().order_path().as_str().into())?;
    match order {
        Order::Copy(order) => Box::pin(serve::run(order, &Log::open(Part::Copy)?, stop)).await,
        Order::Load(order) => Box::pin(load::run(order, &Log::open(Part::Load)?, stop)).await,
        Order::Disconnect(replaced) => {
            stop.run_until_cancelled(Box::pin(disconnect(replaced))).await;
        }
    }
    Ok(())
}

/// A rename disconnects nobody on a replica, and the primary's node cannot do that there.
async fn disconnect(replaced: &DatabaseName) {
    while !(ask(&Request::exists(replaced.clone())).await.unwrap_or_default()
        && ask(&Request::disconnect(replaced.clone())).await.is_ok())
    {
        pause_for(REPLICA_PAUSE).await;
    }
}

/// The report of the part that this process does.
struct Log {
    path: String,
    ticket: Ticket,
    report: RefCell<Report>,
}

impl Log {
    fn open(part: Part) -> Result<Self, Failure> {
        let path = part.report_path();
        let content = files::read(path.as_str().into())?.unwrap_or_default();
        let report: Report = serde_json::from_slice(&content)?;
        Ok(Self { path, ticket: report.ticket.clone(), report: RefCell::new(report) })
    }

    fn change(&self, change: impl FnOnce(&mut Report)) {
        let mut report = self.report.borrow_mut();
        change(&mut report);
        // A report that is behind must not end the work of hours.
        let written = files::write_private(self.path.as_str().into(), json!(*report).to_string());
        if let Err(error) = written {
            tracing::warn!("{}", with_causes(&error));
        }
    }

    fn begin(&self, step: impl Display) {
        tracing::info!("{step}");
        self.change(|report| report.steps.push(Text::lossy(step)));
    }

    fn end(&self, end: End) {
        match &end {
            Ok(_) => tracing::info!("done: {}", self.ticket.command),
            Err(failure) => tracing::warn!("{}: {}", self.ticket.command, failure.message),
        }
        self.change(|report| report.end = Some(end));
    }
}

fn host() -> LocalHost {
    LocalHost::new("this node")
}

/// Executes a request as the superuser of this node's instance.
async fn ask<A: DeserializeOwned>(request: &TypedRequest<A>) -> Result<A, Failure> {
    Ok(request.parse_answer(&answer(postgres::request(request.untyped())).await?)?)
}

/// Runs the command of a request, and returns its output.
async fn answer(request: Command) -> Result<Vec<u8>, Failure> {
    let output = host().run(&request.deadline(REQUEST_MAX)).await?;
    if output.success() {
        return Ok(output.stdout);
    }
    Err(Failure::new(Cause::Other, output.ennead_error()))
}

/// Returns the role that reads or loads, given the answer to `Request::StandIn`. Returns `None`,
/// which means the superuser, only with `--superuser`.
fn acting(stand_in: Option<Identifier>, is_superuser: bool) -> Result<Option<Identifier>, Failure> {
    if stand_in.is_none() && !is_superuser {
        return Err(Failure::new(Cause::Usage, "the database belongs to the superuser")
            .hint("if you trust all functions in it, add --superuser"));
    }
    Ok(stand_in.filter(|_| !is_superuser))
}

//! The primary's node: waits for the copy, and restores from it.

use std::time::Duration;

use ennead_components::postgres;
use ennead_database::Identifier;
use ennead_host::Host as _;
use ennead_host::clock::{Stopwatch, pause_for};
use tokio_util::sync::CancellationToken;

use super::channel::{Call, Caller, State};
use super::client::Client;
use super::{Log, database, host, table};
use crate::partial::order::{LoadOrder, Object, Offer};
use crate::partial::{Cause, End, Failure, MARK, Ticket};

/// The pause between two questions to the copy's node: at first, and at most.
const PAUSE: (Duration, Duration) = (Duration::from_millis(100), Duration::from_secs(2));

pub(super) async fn run(order: &LoadOrder, log: &Log, stop: &CancellationToken) {
    let caller = match Caller::new(&order.channel) {
        Ok(caller) => caller,
        Err(failure) => return log.end(Err(failure)),
    };

    let client = Client { order, log, stop, caller: &caller };
    let destination = order.wanted.object.destination();
    let end = marked(destination.as_ref(), Box::pin(restore(&client))).await;
    log.end(match end {
        Err(failure) if failure.cause == Cause::Other => Err(explain(failure, log, &caller).await),
        end => end,
    });
    // Without this call, the copy's node stops listening a little later.
    let _ = caller.ask::<()>(Call::End).await;
}

async fn restore(client: &Client<'_>) -> End {
    let object = &client.order.wanted.object;
    let offer = Box::pin(wait_for_offer(client));
    let offer = client.stop.run_until_cancelled(offer).await.ok_or_else(Failure::stopped)??;

    match (object, offer) {
        (Object::Database(names), Offer::Database { blueprint, bytes, unpublished }) => {
            let restore = database::restore(client, names, *blueprint, bytes);
            let mut done = Box::pin(restore).await?;
            done.unpublished.extend(unpublished);
            Ok(done)
        }
        (
            Object::Table { database: named, table, replaces_in },
            Offer::Table { database, owner },
        ) if named.as_ref().is_none_or(|named| *named == database) => {
            let may_replace = replaces_in.contains(&database);
            let restore = table::restore(client, &database, table, owner, may_replace);
            let is_marked = object.destination().as_ref() == Some(&database);
            marked((!is_marked).then_some(&database), Box::pin(restore)).await
        }
        _ => {
            let node = &client.log.ticket.copy;
            Err(Failure::new(Cause::Other, format!("{node} offers what nobody has asked for")))
        }
    }
}

/// Waits for as long as the copy's node answers. That node ends a copy that stalls.
async fn wait_for_offer(client: &Client<'_>) -> Result<Offer, Failure> {
    let node = &client.log.ticket.copy;
    let (mut pause, mut silence) = (PAUSE.0, Stopwatch::start());
    loop {
        match client.caller.ask(Call::State).await {
            Ok(State::Ready(offer)) => return Ok(offer),
            Ok(State::Failed) => {
                return Err(Failure::new(Cause::Other, format!("{node} has no copy to offer")));
            }
            Ok(State::Preparing) => silence = Stopwatch::start(),
            Err(error) if silence.elapsed() > client.stall_limit() => {
                let message = format!("the copy on {node} cannot be reached: {error}");
                return Err(Failure::new(Cause::Other, message).hint(
                    "see `ennead status`; after an upgrade of ennead, run `ennead up` first",
                ));
            }
            Err(error) => tracing::debug!("{node} does not answer: {error}"),
        }
        pause_for(pause).await;
        pause = (pause * 5 / 4).min(PAUSE.1);
    }
}

/// Does some work, during which deploys can see that a database is being restored.
async fn marked<T>(database: Option<&Identifier>, work: impl Future<Output = T>) -> T {
    let Some(database) = database else { return work.await };
    let mark = async {
        let session = postgres::idle_session(&format!("{MARK}{database}"));
        loop {
            // It ends if PostgreSQL restarts.
            let _ = host().run(&session).await;
            pause_for(PAUSE.1).await;
        }
    };
    tokio::select! { done = work => done, never = Box::pin(mark) => never }
}

/// Names a failover, or the loss of the copy's node, as the likely cause of a failure.
async fn explain(failure: Failure, log: &Log, caller: &Caller) -> Failure {
    let Ticket { copy, primary, .. } = &log.ticket;
    let role = host().run_ok(&postgres::query("SELECT pg_is_in_recovery()")).await;
    let leads = role.is_ok_and(|role| role.stdout_text().trim() == "f");

    match primary {
        Some(node) if !leads => failure.hint(format!(
            "the database on {node} has stopped, or is no longer the primary: run the command again"
        )),
        _ if caller.ask::<State>(Call::State).await.is_err() => {
            failure.hint(format!("{copy}, which has the copy, does not answer"))
        }
        _ => failure,
    }
}

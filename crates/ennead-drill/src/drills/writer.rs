//! A client that writes to the database while users visit an application.

use std::time::Duration;

use ennead_host::clock::{Stopwatch, now};
use ennead_model::NodeName;
use ennead_node::drill_client::{Endpoint, ProbeConfig};
use ennead_platform::progress::tell_while;
use ennead_platform::session::Session;
use ennead_terminal::error::{CommandError, OrExit as _};
use ennead_terminal::exit_code::Exit;
use jiff::Timestamp;

use super::database::ground;
use crate::traffic::client::SERVED_MAX;
use crate::watch::{Watch, read_back};
use crate::{History, Measured, Platform as _, check_history};

pub(super) struct Writer<'a> {
    session: &'a Session,
    node: &'a NodeName,
    config: ProbeConfig,
    watch: Watch,
}

impl<'a> Writer<'a> {
    /// Starts to write on a node. It stops by itself after `at_most`.
    pub(super) async fn start(
        session: &'a Session,
        node: &'a NodeName,
        at_most: Duration,
    ) -> Result<Self, CommandError> {
        Self::with(session, node, Self::config(session, at_most)?).await
    }

    /// Like [`Writer::start`], but through the pooler of a worker, as an application that waits.
    pub(super) async fn start_pooled(
        session: &'a Session,
        worker: &'a NodeName,
        at_most: Duration,
    ) -> Result<Self, CommandError> {
        let (name, address) = ground(session)?.pooler;
        let pooler = Endpoint { node: worker.to_string(), address };
        Self::with(session, worker, Self::config(session, at_most)?.patient(name, pooler)).await
    }

    fn config(session: &Session, at_most: Duration) -> Result<ProbeConfig, CommandError> {
        let run = format!("drill-{}", now().as_second());
        Ok(ProbeConfig { duration_s_max: at_most.as_secs(), ..ground(session)?.probe(&run) })
    }

    async fn with(
        session: &'a Session,
        node: &'a NodeName,
        config: ProbeConfig,
    ) -> Result<Self, CommandError> {
        let pipe = session.open_probe(node).await.or_exit(Exit::DrillFailed)?;
        let watch = Watch::start(pipe, &config, Stopwatch::start()).await;
        Ok(Self { session, node, config, watch: watch.or_exit(Exit::DrillFailed)? })
    }

    /// Waits until a new write is acknowledged.
    pub(super) async fn written(&self) -> Result<(), CommandError> {
        let written = self.watch.wait_until_written(self.watch.now_us(), SERVED_MAX).await;
        written.map(drop).or_exit(Exit::DrillFailed)
    }

    /// Returns when the probe's clock began.
    pub(super) fn origin(&self) -> Timestamp {
        now() - Duration::from_micros(self.watch.now_us())
    }

    /// Stops, and compares the acknowledged writes with the database.
    pub(super) async fn check(self) -> Result<(Measured, History), String> {
        let history = self.watch.stop().await;
        let pipe = self.session.open_probe(self.node).await.map_err(|error| error.to_string())?;
        let kept = tell_while("reading all writes back", read_back(pipe, &self.config)).await;
        let kept = kept.map_err(|error| format!("cannot read the writes back: {error}"))?;
        Ok((check_history(&history, &kept), history))
    }
}

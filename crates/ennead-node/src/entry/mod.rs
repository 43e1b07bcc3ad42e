//! `ennead node entry`: keeps the platform reachable for users. Runs on every load balancer of an
//! entry.
//!
//! ```text
//! floating_ips.rs  Keepalived's master holds the site's floating IPs           each site
//! watch.rs         yields or closes if it cannot serve; health.rs decides      each load balancer
//! fitness.rs       tells Keepalived whether this node can serve
//! probe.rs         tells the others, and asks them
//! standby.rs       holds a lost site's address; floating_ip_sites.rs decides   each network zone
//! leader.rs        one load balancer leads                                     whole platform
//! dns_failover.rs  the leader keeps lost sites out of DNS; sites.rs decides
//! lost_site.rs     the leader switches its site off if that was given up
//! cloud.rs         moves floating IPs, with a token or through token_proxy.rs  each load balancer
//! certificate.rs   the leader orders certificates with acme.rs, all nodes load them
//! renewal.rs       asks the CA when to renew each
//! account.rs       the account with the CA, which a lockout replaces
//! challenge.rs     all answer the CA's HTTP challenges
//! name_servers.rs  waits until the record of a DNS challenge is public
//! status.rs        reports which of these tasks fail                           each load balancer
//! ```

mod account;
mod acme;
mod certificate;
mod challenge;
mod cloud;
mod deafness;
mod dns_failover;
mod fitness;
mod floating_ip_sites;
mod floating_ips;
mod health;
mod leader;
mod lost_site;
mod name_servers;
mod probe;
mod renewal;
mod sites;
mod standby;
mod status;
pub(crate) mod token_proxy;
mod watch;

pub(crate) use floating_ips::{holds, way_to};
pub use status::{STATUS_FILE, Status, StatusError};

use std::net::Ipv4Addr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use camino::Utf8Path;
use ennead_components::keepalived::{NAMES_PATH, config};
use ennead_host::clock::pause_for;
use ennead_host::{HostError, files};
use thiserror::Error;

use crate::disks::read_json;
use crate::etcd::{Etcd, TlsFiles};
use crate::world::{RealWorld, World};
use certificate::Certificates;
pub(crate) use config::Config;
use dns_failover::Records;
use leader::Election;
use standby::Zone;
pub(crate) use status::Board;
use watch::Watch;

/// Interval between checks of the sites, and between renewals of the leadership.
const LEAD_EVERY: Duration = Duration::from_secs(5);
/// Timeout for a check of the sites and DNS records.
const LEAD_MAX: Duration = Duration::from_mins(1);
/// Timeout for a check of the certificates, including an order.
const CERTIFICATE_MAX: Duration = Duration::from_mins(10);
/// Timeout for a request to etcd.
pub(crate) const ETCD_MAX: Duration = Duration::from_secs(3);

/// The daemon cannot start, or the account cannot be replaced.
#[derive(Debug, Error)]
pub enum EntryError {
    /// A file cannot be read.
    #[error(transparent)]
    Host(#[from] HostError),
    /// A file is missing or invalid.
    #[error("cannot use {path}: {why}")]
    Config {
        /// The file.
        path: String,
        /// The problem.
        why: String,
    },
    /// The CA or etcd has failed.
    #[error("cannot replace the account at {directory}: {why}")]
    Account {
        /// URL of the CA's ACME directory.
        directory: String,
        /// The problem.
        why: String,
    },
}

/// Runs until the process ends. Problems with the cloud, etcd or other nodes are reported in
/// [`STATUS_FILE`], not returned as errors.
///
/// # Errors
/// [`EntryError`] if it cannot start.
pub async fn run(path: &Utf8Path) -> Result<(), EntryError> {
    let (config, etcd) = load(path)?;
    let (board, leads) = (Board::new(), AtomicBool::new(false));
    tokio::join!(
        Box::pin(fail_over(&RealWorld, &config, &etcd, &leads, &board)),
        token_proxy::serve(&config),
        keep_certificate(&config, Arc::clone(&etcd), &leads, &board),
        board.publish(Utf8Path::new(STATUS_FILE)),
    );
    Ok(())
}

/// Runs the loops that decide where users go. Never returns. `leads` gets whether this node leads.
pub(crate) async fn fail_over(
    world: &dyn World,
    config: &Config,
    etcd: &Arc<Etcd>,
    leads: &AtomicBool,
    board: &Board,
) {
    let (watch, zone) = (Watch::new(world, config), Zone::new(world, config));
    tokio::join!(
        Box::pin(watch.run(etcd, board)),
        fitness::report(&watch),
        Box::pin(zone.run(etcd, &watch, board)),
        floating_ips::keep(config, &watch, &zone, board),
        lead(config, &watch, &zone, Arc::clone(etcd), leads, board),
    );
}

/// Replaces the platform's account with the CA of its public certificates, if it has one.
pub async fn replace_account(path: &Utf8Path) -> Result<(), EntryError> {
    let (config, etcd) = load(path)?;
    let Some(acme) = &config.acme else { return Ok(()) };
    let failed = |why| EntryError::Account { directory: acme.directory.clone(), why };
    account::replace(&etcd, acme).await.map_err(failed)
}

fn load(path: &Utf8Path) -> Result<(Config, Arc<Etcd>), EntryError> {
    let invalid = |why: String| EntryError::Config { path: path.to_string(), why };
    let config: Config =
        toml::from_str(&read_file(path)?).map_err(|error| invalid(error.to_string()))?;
    if config.format_version != config::VERSION {
        return Err(invalid(format!(
            "its format version is {}; this binary supports only {}",
            config.format_version,
            config::VERSION
        )));
    }

    let tls = TlsFiles::read(&config.etcd).map_err(invalid)?;
    let etcd = Arc::new(Etcd::new(&config.etcd.endpoints, &tls, ETCD_MAX).map_err(invalid)?);
    Ok((config, etcd))
}

fn read_file(path: &Utf8Path) -> Result<String, EntryError> {
    files::read_text(path)?.ok_or_else(|| EntryError::Config {
        path: path.to_string(),
        why: "it does not exist".to_owned(),
    })
}

/// Stands for election and, while this node leads, maintains the DNS records. Returns at once if
/// the node has no token for the cloud; otherwise it never returns.
async fn lead(
    config: &Config,
    watch: &Watch<'_>,
    zone: &Zone<'_>,
    etcd: Arc<Etcd>,
    leads: &AtomicBool,
    board: &Board,
) {
    if !config.proxies.is_empty() {
        return;
    }
    let mut election = Election::new(etcd, config.node.as_str(), config.etcd.lease_s);

    let mut records = Records::default();
    loop {
        let elected = async {
            // A load balancer that cannot serve users must not decide about others.
            let is_fit = watch.tracker().health.fault().is_none();
            let round = if is_fit && probe::answers(watch.world, Ipv4Addr::LOCALHOST).await {
                election.round().await
            } else {
                election.resign().await.map(|()| false)
            };
            round.map_err(|error| error.to_string())
        };
        let is_leader =
            board.round("the election in etcd", LEAD_MAX, elected).await.unwrap_or_default();

        if leads.swap(is_leader, Ordering::Relaxed) != is_leader {
            tracing::info!(node = %config.node, is_leader, "this node gained or lost the lead");
            records = Records::default();
        }

        let update = async { if is_leader { records.round(config, zone).await } else { Ok(()) } };
        board.round("the DNS records", LEAD_MAX, update).await;
        pause_for(LEAD_EVERY).await;
    }
}

/// Installs certificates, and orders them while this node leads. Returns at once if the platform's
/// own CA issues them; otherwise it never returns.
async fn keep_certificate(config: &Config, etcd: Arc<Etcd>, leads: &AtomicBool, board: &Board) {
    let Some(mut acme) = config.acme.clone() else { return };
    let mut certificates = Certificates::new(etcd);
    loop {
        match read_json::<Vec<String>>(NAMES_PATH) {
            Ok(Some(names)) => acme.names = names,
            Ok(None) => {}
            Err(problem) => tracing::warn!("{}", problem.error),
        }

        let round = certificates.round(config, &acme, leads.load(Ordering::Relaxed));
        board.round("the public certificates", CERTIFICATE_MAX, round).await;
        board.change(|status| {
            status.life_left = certificates.life_left();
            status.failed_orders = certificates.failed_orders();
        });
        pause_for(Duration::from_secs(acme.pace.check_s)).await;
    }
}

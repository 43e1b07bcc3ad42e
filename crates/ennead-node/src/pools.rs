//! Renews a PgBouncer's pools when the defaults of their sessions change.
//!
//! PgBouncer keeps its connections for an hour. It also remembers the time zone and the date style
//! of a pool's first connection indefinitely, and sets them for every later client. `RECONNECT`
//! resets both, and lets open transactions finish. PostgreSQL has no event for `ALTER DATABASE`, so
//! this polls.

use std::collections::BTreeSet;
use std::time::Duration;

use camino::Utf8Path;
use ennead_components::leaf::CA_PATH;
use ennead_database::superuser::PLATFORM;
use ennead_database::{Connection, Error, Identifier, sql};
use ennead_host::clock::{pause_for, timeout};
use ennead_host::files;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use serde::Deserialize;
use tokio_postgres::{Config, NoTls, SimpleQueryMessage};
use tokio_postgres_rustls::MakeRustlsConnect;

const PAUSE: Duration = Duration::from_secs(2);
const ROUND_MAX: Duration = Duration::from_secs(10);

/// The settings of databases and roles, and the server's settings that PgBouncer remembers. The
/// server's other settings reach open connections by themselves. So that no application can disturb
/// the pools of another, a role counts only in databases that it may connect to, and a huge value
/// is not read.
const DEFAULTS: &str = "SELECT datname AS database, rolname AS role,
        CASE WHEN pg_column_size(setconfig) < 2000 THEN md5(setconfig::text) ELSE s.xmin::text END AS digest
    FROM pg_db_role_setting s JOIN pg_database d ON setdatabase IN (0, d.oid) LEFT JOIN pg_roles r ON r.oid = setrole
    WHERE setrole = 0 OR has_database_privilege(setrole, d.oid, 'CONNECT')
    UNION ALL SELECT NULL, NULL, current_setting(name) || name FROM unnest(ARRAY['TimeZone', 'DateStyle',
        'IntervalStyle', 'standard_conforming_strings', 'default_transaction_read_only']) name";

/// Settings for the sessions of a role in a database. `None` stands for all.
#[derive(PartialEq, Eq, PartialOrd, Ord, Deserialize)]
struct Defaults {
    database: Option<String>,
    role: Option<String>,
    digest: String,
}

/// A row of `SHOW POOLS`.
struct Pool {
    database: Identifier,
    role: String,
    is_connecting: bool,
}

/// How to reach PostgreSQL and PgBouncer's console.
pub struct Logins<'a> {
    /// A connection string.
    pub database: &'a str,
    /// The paths of a certificate and its key, if the database asks for them.
    pub certificate: Option<(&'a Utf8Path, &'a Utf8Path)>,
    /// A connection string.
    pub console: &'a str,
}

#[derive(Default)]
struct Watcher {
    session: Option<Connection>,
    /// Empty at first, so that a change from before the start is not missed.
    old: BTreeSet<Defaults>,
    /// The databases whose pools are still to be renewed.
    stale: BTreeSet<String>,
}

/// Runs until the process is stopped.
pub async fn run(logins: &Logins<'_>) {
    let (mut watcher, mut last_problem) = (Watcher::default(), None);
    loop {
        let result = timeout(ROUND_MAX, watcher.round(logins)).await;
        let problem = result.unwrap_or_else(|| Err(Error::new("no answer in time"))).err();
        let problem = problem.map(|error| error.to_string());

        if let Some(problem) = problem.as_ref().filter(|_| problem != last_problem) {
            tracing::info!(problem, "new settings cannot reach the pools; trying again");
        }
        pause_for(PAUSE).await;
        last_problem = problem;
    }
}

impl Watcher {
    async fn round(&mut self, logins: &Logins<'_>) -> Result<(), Error> {
        // After an error or a timeout, the session is gone.
        let session = match self.session.take() {
            Some(session) => session,
            None => logins
                .open_database()
                .await
                .map_err(|error| error.context("PostgreSQL"))?
                .for_polling(),
        };
        let new: BTreeSet<Defaults> = session.rows(DEFAULTS, &[]).await?.into_iter().collect();
        self.session = Some(session);

        if new == self.old && self.stale.is_empty() {
            return Ok(());
        }
        self.renew(logins, new).await.map_err(|error| error.context("PgBouncer"))
    }

    async fn renew(&mut self, logins: &Logins<'_>, new: BTreeSet<Defaults>) -> Result<(), Error> {
        let console = Connection::open(&logins.console.parse()?, NoTls).await?;
        let changed: Vec<&Defaults> = new.symmetric_difference(&self.old).collect();
        let mut affected = pools(&console).await?;
        affected.retain(|pool| changed.iter().any(|defaults| defaults.apply_to(pool)));
        self.stale.extend(affected.iter().map(|pool| pool.database.as_str().to_owned()));
        self.old = new;

        for database in self.stale.clone() {
            let mut its_pools = pools(&console).await?;
            its_pools.retain(|pool| pool.database.as_str() == database);
            // PgBouncer would treat the interrupted login as a failed one, and disconnect clients.
            if its_pools.iter().any(|pool| pool.is_connecting) {
                continue;
            }
            if let Some(pool) = its_pools.first() {
                console.run(sql!("RECONNECT {}", pool.database)).await?;
            }
            self.stale.remove(&database);
        }
        Ok(())
    }
}

impl Defaults {
    fn apply_to(&self, pool: &Pool) -> bool {
        self.database.as_ref().is_none_or(|name| name == pool.database.as_str())
            && self.role.as_ref().is_none_or(|name| *name == pool.role)
    }
}

/// Returns the pools of applications' own databases. All applications share `postgres`, so none may
/// have its pools renewed.
async fn pools(console: &Connection) -> Result<Vec<Pool>, Error> {
    let read = |message: &SimpleQueryMessage| {
        let SimpleQueryMessage::Row(row) = message else { return None };
        let column = |name: &str| row.try_get(name).ok().flatten();
        let others = ["pgbouncer", "postgres", PLATFORM];
        let database = column("database").filter(|it| !others.contains(it))?;
        Some(Pool {
            database: Identifier::new(database).ok()?,
            role: column("user")?.to_owned(),
            is_connecting: column("sv_login")? != "0",
        })
    };
    Ok(console.client().simple_query("SHOW POOLS").await?.iter().filter_map(read).collect())
}

impl Logins<'_> {
    async fn open_database(&self) -> Result<Connection, Error> {
        let config: Config = self.database.parse()?;
        let Some((certificate, key)) = self.certificate else {
            return Connection::open(&config, NoTls).await;
        };

        // The files are read for each login, because they are renewed.
        let read = |path: &Utf8Path| files::read(path).map(Option::unwrap_or_default);
        let chain: Result<_, _> = CertificateDer::pem_slice_iter(&read(certificate)?).collect();
        let key = PrivateKeyDer::from_pem_slice(&read(key)?).map_err(Error::new)?;
        let tls = crate::drill_client::trusting(&read(CA_PATH.into())?).map_err(Error::new)?;
        let tls = tls.with_client_auth_cert(chain.map_err(Error::new)?, key).map_err(Error::new)?;
        Connection::open(&config, MakeRustlsConnect::new(tls)).await
    }
}

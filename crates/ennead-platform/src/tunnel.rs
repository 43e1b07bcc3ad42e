//! A local port that leads to a database, with a role for this person.

use std::net::Ipv4Addr;
use std::time::Duration;

use ennead_components::postgres;
use ennead_database::superuser::{self, Request, Roles};
use ennead_database::{Identifier, Password};
use ennead_host::clock::{pause_for, wait_until};
use ennead_host::environment;
use ennead_host::ssh::{Forward, SshHost};
use ennead_model::{DatabaseName, NodeName, sha256_hex};
use ennead_terminal::error::{CommandError, OrExit as _};
use ennead_terminal::exit_code::Exit;
use ennead_terminal::ui;
use ennead_vault::random_password;
use tokio::time::timeout;

use super::database::{ask, identifier, primary, query};
use crate::progress::tell_while;
use crate::session::Session;

/// How often a tunnel checks that its node is the primary, and how long the answer may take.
const CHECK: Duration = Duration::from_secs(2);
const SILENCE_MAX: Duration = Duration::from_secs(20);
/// Longer than a failover takes without a guard.
const NEXT_PRIMARY_MAX: Duration = Duration::from_mins(1);

/// An open tunnel. [`Tunnel::keep_during`] closes it.
pub struct Tunnel<'a> {
    session: &'a Session,
    node: NodeName,
    database: DatabaseName,
    role: Identifier,
    password: Password,
    host: SshHost,
    forward: Forward,
}

impl<'a> Tunnel<'a> {
    /// Creates a role for this person, which may read the database, or also write to it.
    pub async fn open(
        session: &'a Session,
        primary: NodeName,
        database: &DatabaseName,
        writes: bool,
    ) -> Result<Self, CommandError> {
        let person = environment::person();
        let person: String =
            person.chars().take_while(char::is_ascii_alphanumeric).take(30).collect();
        let role = identifier(&format!("{person}-tunnel-{:.6}", sha256_hex(random_password())))?;
        let password = Password::new(random_password());

        let access = if writes { "write" } else { "read" };
        let open = Request::open_tunnel(superuser::Tunnel {
            database: database.clone(),
            role: role.clone(),
            password: password.clone(),
            writes,
            until: None,
        });
        let what = format!("database tunnel {database}, to {access} as {role}");
        session.audited(&what, 1, ask(session, &primary, &open)).await?;

        let host = session.pool().host(&primary).await.or_exit(Exit::ApplyFailed)?;
        let forward =
            host.forward(Ipv4Addr::LOCALHOST, postgres::PORT).await.or_exit(Exit::ApplyFailed)?;
        Ok(Self {
            session,
            node: primary,
            database: database.clone(),
            role,
            password,
            host,
            forward,
        })
    }

    /// Returns its URL, with the password. SSH has verified the server.
    pub fn url(&self) -> String {
        let Self { role, database, .. } = self;
        let (password, port) = (self.password.expose(), self.forward.port());
        format!("postgresql://{role}:{password}@127.0.0.1:{port}/{database}?sslmode=require")
    }

    /// Waits for some work, and closes the tunnel. Fails if its node stops being the primary first:
    /// a replica would show old rows.
    pub async fn keep_during<T>(self, work: impl Future<Output = T>) -> Result<T, CommandError> {
        let Self { session, node, database, role, host, forward, .. } = self;
        let done = tokio::select! {
            done = work => Some(done),
            () = while_primary(session, &node) => None,
            () = host.keep_open() => None,
        };
        forward.close().await;

        let request = Request::close_tunnel(database, Roles::Named(role.clone()));
        let close = async || ask(session, &primary(session).await?, &request).await;
        if let Some(done) = done {
            return close().await.map(|()| done);
        }

        // The next primary may not be there yet.
        let closed = wait_until(NEXT_PRIMARY_MAX, CHECK, || async {
            close().await.map_err(|error| error.message)
        });
        if let Err(late) =
            tell_while("waiting for a primary, to remove the tunnel's role", closed).await
        {
            ui::say(format!("The role {role} stays until it expires: {}", late.last_seen));
        }

        let message =
            format!("the tunnel has ended, because {node} no longer answers as the primary");
        Err(CommandError::failed(message).hint("run the same command again"))
    }
}

/// Returns once a node is not the primary, or does not answer.
async fn while_primary(session: &Session, node: &NodeName) {
    loop {
        pause_for(CHECK).await;
        let check = query(session, node, "SELECT pg_is_in_recovery()");
        if !matches!(timeout(SILENCE_MAX, check).await, Ok(Ok(answer)) if answer.trim() == "f") {
            return;
        }
    }
}

//! The roles of people who have a database login of their own.

use ennead_components::postgres::is_reserved;
use ennead_components::vpn::Person;
use ennead_database::superuser::{Request, Roles, Tunnel};
use ennead_database::{Identifier, Password, Text};
use ennead_model::{Node, SiteName, components};
use ennead_platform::database::{ask, exists, identifier, primary};
use ennead_platform::logs::warn;
use ennead_platform::session::Session;
use ennead_terminal::error::CommandError;
use ennead_vault::random_password;

fn role(person: &Person) -> Result<Identifier, CommandError> {
    identifier(&format!("{}-login", person.name))
}

/// Creates a person's role, and returns its URL; `None` if they have no login. The load balancers
/// of `site` come first.
pub async fn create(
    session: &Session,
    person: &Person,
    site: &SiteName,
) -> Result<Option<String>, CommandError> {
    let Some(login) = &person.login else { return Ok(None) };
    let (database, primary) = (&login.database, primary(session).await?);
    if is_reserved(database.as_str()) || !exists(session, &primary, database).await? {
        return Err(CommandError::usage(format!("no application has a database {database}"))
            .hint("see `ennead database list`"));
    }

    let (role, password) = (role(person)?, random_password());
    let until = person.expires.map_or_else(|| "infinity".to_owned(), |time| time.to_string());
    let open = Request::open_tunnel(Tunnel {
        database: database.clone(),
        role: role.clone(),
        password: Password::new(&password),
        writes: login.writes,
        until: Some(Text::lossy(&until)),
    });
    ask(session, &primary, &open).await?;

    let mut balancers: Vec<&Node> = session.spec().fleet.running(components::HAPROXY).collect();
    balancers.sort_by_key(|node| node.site != *site);
    let hosts: Vec<_> =
        balancers.iter().map(|it| format!("{}:{}", it.address, login.port())).collect();
    let options = "sslmode=require&connect_timeout=5";
    Ok(Some(format!("postgresql://{role}:{password}@{}/{database}?{options}", hosts.join(","))))
}

/// Removes the roles of these people, and ends their sessions. A database that does not answer must
/// not keep anybody in the VPN.
pub async fn remove(session: &Session, people: &[Person]) {
    for person in people {
        let Some(login) = &person.login else { continue };
        let removed = async {
            let primary = primary(session).await?;
            if exists(session, &primary, &login.database).await? {
                let close =
                    Request::close_tunnel(login.database.clone(), Roles::Named(role(person)?));
                ask(session, &primary, &close).await?;
            }
            ennead_platform::passwords::end_orphaned_sessions(session).await;
            Ok::<_, CommandError>(())
        };
        if let Err(error) = removed.await {
            let (name, why) = (&person.name, error.message);
            warn(&format!(
                "the role {name}-login stays until it expires, without a way to it: {why}"
            ));
        }
    }
}

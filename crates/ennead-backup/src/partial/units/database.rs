//! Restores one database, while the others stay in use.
//!
//! It is loaded under another name and compared with the copy. Only then does it get its name, and
//! from then on, a request to stop is ignored.

use ennead_components::postgres;
use ennead_database::superuser::{Blueprint, Request, Swap, Unvetted};
use ennead_database::{Identifier, Text};

use super::client::Client;
use super::{acting, answer, ask};
use crate::partial::order::Names;
use crate::partial::sandbox::load::{Loaded, Problem, Task};
use crate::partial::{ALL_OR_NOTHING, Cause, Done, End, Failure};

const PRIVILEGE: &str =
    "if something in it belongs to the superuser, and you trust its functions, add --superuser";
/// How many differences are shown.
const LISTED_MAX: usize = 20;

/// `bytes` is the database's size in the copy.
pub(super) async fn restore(
    client: &Client<'_>,
    names: &Names,
    blueprint: Blueprint,
    bytes: u64,
) -> End {
    let Names { original, unfinished, name, keep_as } = names;
    let room = client.room().await;
    if bytes > room.bytes() {
        return Err(room.refuse(original, bytes));
    }

    let is_superuser = client.order.wanted.is_superuser;
    let (blueprint, left_out) = if is_superuser {
        (blueprint, Vec::new())
    } else {
        let (original, allowed) = (original.clone(), client.order.extensions.clone());
        ask(&Request::vet(Unvetted { original, allowed, blueprint })).await?
    };

    let (new_roles, Loaded { count, gaps, .. }) = match fill(client, names, &blueprint).await {
        Ok(filled) => filled,
        Err(failure) => {
            // If this fails too, the next restore of the database removes it.
            let _ = ask(&Request::abandon_restored(unfinished.clone())).await;
            return Err(failure.hint(format!("{name} was not changed")));
        }
    };

    // The operator may have dropped it meanwhile, to make room.
    let exists = ask(&Request::exists(name.clone())).await?;
    let replaced = keep_as.clone().filter(|_| exists);
    let (restored, owner) = (unfinished.clone(), blueprint.owner.clone());
    let defaults = blueprint.defaults.clone();
    let swap = Swap { restored, name: name.clone(), keep_as: replaced.clone(), owner, defaults };
    let slots = ask(&Request::swap_restored(swap)).await.map_err(|it| it.hint(ALL_OR_NOTHING))?;

    let mut done = Done { gaps, database: Some(name.clone()), replaced, ..Done::default() };
    done.gaps.extend(left_out);
    let jobs = Request::restore_jobs(name.clone(), blueprint.clone(), is_superuser);
    done.gaps.extend(ask(&jobs).await.unwrap_or_else(|failure| {
        vec![Text::lossy(format!("not restored: the jobs of pg_cron: {}", failure.message))]
    }));
    done.gaps.extend(slots.iter().map(|slot| {
        Text::lossy(format!(
            "the replication slot {slot} belongs to the replaced database: its reader must copy everything again"
        ))
    }));
    if let Err(Failure { message, .. }) = admit(&client.order.admission, &mut done).await {
        done.gaps.push(Text::lossy(format!(
            "its applications may not work until `ennead deploy`: {message}"
        )));
    }
    done.gaps.extend(match ask(&Request::describe(name.clone())).await {
        Ok(now) => blueprint.lost_grants(&now),
        Err(it) => vec![Text::lossy(format!("not checked: grants on extensions: {}", it.message))],
    });

    let is_in_use = !client.order.admission.is_empty();
    done.notes = notes(names, count, &done, &new_roles, is_in_use);
    Ok(done)
}

/// Creates the database, loads it, and compares it with the copy. Also returns the roles that had
/// to be created again.
async fn fill(
    client: &Client<'_>,
    Names { original, unfinished, .. }: &Names,
    blueprint: &Blueprint,
) -> Result<(Vec<Identifier>, Loaded), Failure> {
    client.log.begin(format!("copying {original} to {}", client.node()));
    let new_roles = ask(&Request::create_restored(unfinished.clone(), blueprint.clone())).await?;

    let database = Identifier::from(unfinished);
    let stand_in = ask(&Request::stand_in(database.clone(), None)).await?;
    let role = acting(stand_in, client.order.wanted.is_superuser)?;
    let task = Task::Database { owner: blueprint.owner.clone() };
    let ended = client.run(&database, role.as_ref(), task).await?;

    match ended.result? {
        Ok(_) if client.stop.is_cancelled() => Err(Failure::stopped()),
        Ok(loaded) => Ok((new_roles, loaded)),
        Err(Problem::Differs(mut hints)) => {
            hints.truncate(LISTED_MAX);
            let message = format!("the restored {original} differs from the copy");
            Err(Failure { hints, ..Failure::new(Cause::Other, message) })
        }
        // PostgreSQL's tools do not tell a missing privilege from other errors.
        Err(Problem::Forbidden(why) | Problem::Failed(why)) => {
            let failure = Failure::new(Cause::Other, why);
            Err(if role.is_some() { failure.hint(PRIVILEGE) } else { failure })
        }
        Err(Problem::NoRoom(_) | Problem::Unconfirmed) => {
            Err(Failure::new(Cause::Other, "the sandbox has answered as if for a table"))
        }
    }
}

/// Lets applications log in. Only the request for Supabase has an answer.
async fn admit(requests: &[Request], done: &mut Done) -> Result<(), Failure> {
    for request in requests {
        let answer = answer(postgres::request(request)).await?;
        let unpublished: Option<Vec<Text>> = serde_json::from_slice(&answer)?;
        done.unpublished.extend(unpublished.into_iter().flatten());
    }
    Ok(())
}

fn notes(
    Names { original, name, .. }: &Names,
    tables: u64,
    done: &Done,
    new_roles: &[Identifier],
    is_in_use: bool,
) -> Vec<Text> {
    let mut notes = vec![format!(
        "{name} is restored: its schema and the rows of {tables} tables are the same as in the copy"
    )];
    notes.extend(done.replaced.iter().map(|replaced| {
        format!(
            "Its previous contents are in {replaced}. To delete them: ennead database drop {replaced}"
        )
    }));

    for role in new_roles.iter().filter(|role| !(is_in_use && role.as_str() == original.as_str())) {
        notes.push(format!(
            "The role {role} was gone, and is back without a login. If it needs one: ALTER ROLE ... LOGIN, \
             and \\password, in `ennead psql`."
        ));
    }
    notes.iter().map(Text::lossy).collect()
}

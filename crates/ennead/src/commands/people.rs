//! `ennead people`: lists who has access, adds an operator, and removes somebody.

use std::collections::BTreeSet;

use ennead_access::lockout::{self, Up, advice};
use ennead_access::people::{Door, Way, Ways, edited_spec};
use ennead_components::vpn;
use ennead_model::PersonName;
use ennead_platform::progress::tell_while;
use ennead_platform::session::{OperatorVault, Session, vault_error};
use ennead_platform::{Global, paths};
use ennead_terminal::units::minute;
use ennead_vault::{Lockout, Reach, VaultFiles, check_recipient};
use serde::Serialize;

use crate::cli::people::RemoveArgs;
use crate::error::CommandError;
use crate::exit_code::Exit;
use crate::ui::{self, Tone};

/// What is left after a removal that changes no secrets.
const SECRETS_STAY: &str = "No secret changes. A deploy key can read the secrets of its \
    applications: if this person had one and you do not trust them, run `ennead secret rotate --all`.";

/// The output of `list --json`.
#[derive(Debug, Serialize)]
struct Listed {
    #[serde(flatten)]
    found: Ways,
    /// The command that has to be run again, without `ennead`; null if none is unfinished.
    unfinished: Option<String>,
}

pub(crate) async fn list(global: &Global, json: bool) -> Result<Exit, CommandError> {
    let session = Session::open(global).await?;
    let found = collect(global, &session).await?;
    let unfinished = session.vault().lockout();
    if json {
        ui::json(&Listed { found, unfinished: unfinished.map(Lockout::command) });
        return Ok(Exit::Done);
    }

    let row = |way: &Way| {
        let you = if matches!(way.door, Door::Vault { is_you: true }) { " (you)" } else { "" };
        let expires = way.expires.map_or_else(|| "never".to_owned(), minute);
        let added_by = way.added_by.as_deref().unwrap_or("-");
        let name = format!("{}{you}", way.name);
        vec![name.into(), way.door.describe().into(), expires.into(), added_by.into()]
    };
    ui::table(&["NAME", "ACCESS", "EXPIRES", "ADDED BY"], found.ways.iter().map(row).collect());

    found.gaps.into_iter().chain(unfinished.map(Lockout::reminder)).for_each(|it| warn(&it));
    ui::say("The members and tokens of the Hetzner project have all rights too.");
    Ok(Exit::Done)
}

/// Prints the operator's public keys, and creates one if there is none. Needs no spec.
pub(crate) fn print_key(global: &Global) -> Result<Exit, CommandError> {
    let files = VaultFiles::beside(&global.spec, &paths::config_home());
    for key in files.own_recipients().map_err(|error| vault_error(&error))? {
        ui::line(key);
    }
    Ok(Exit::Done)
}

pub(crate) async fn add(
    global: &Global,
    name: &str,
    key: &str,
    is_returning: bool,
) -> Result<Exit, CommandError> {
    let key = check_recipient(name, key).map_err(|error| vault_error(&error))?;
    // It does not save the vault, which is refused while the list beside it differs. This command
    // repairs that list.
    let session = Session::open(global).await?;
    session.find_nodes().await?;

    let mut vault = OperatorVault::of(global, session.spec());
    let own = vault.files().own_recipients().map_err(|error| vault_error(&error))?;
    let former = session.vault().recipients().find(|(_, known)| *known == key).map(|it| it.0);
    if former.is_none() && session.vault().has_revoked(&key) && !is_returning {
        return Err(CommandError::blocked("this key belongs to an operator who was removed")
            .hint("if they have come back, and nobody else can have their key, add --returning"));
    }

    let adding = async {
        if !vault.exists()? {
            vault.open(false)?;
        }
        vault.files().add_recipient(name, &key).map_err(|error| vault_error(&error))
    };
    if former == Some(name) {
        adding.await?;
        ui::line(format!("{name} is an operator already."));
    } else {
        session.audited(&format!("people add {name}"), 1, adding).await?;
        ui::line(format!("{name} is an operator now, and can read all secrets."));
        if let Some(former) = former {
            warn(&format!("this was the key of {former}, who is now listed as {name}"));
        }
    }

    ui::line(format!("- {}", advice::share(global, &session)));
    if !own.contains(&key) {
        print_next_steps(&session, name);
    }
    Ok(Exit::Done)
}

/// Prints what a new operator needs besides the vault.
fn print_next_steps(session: &Session, name: &str) {
    let spec = session.spec();
    if !session.is_lab() {
        ui::line(format!("- Create an API token for {name} in the Hetzner Console."));
    }
    if !spec.options.firewall.ssh_from.is_empty() {
        ui::line(
            "- Add their address to `ssh_from` in [components.firewall], and run `ennead up`.",
        );
    }
    if !vpn::gateways(&spec.fleet).is_empty() {
        let profile = if name.parse::<PersonName>().is_ok() { name } else { "NAME" };
        ui::line(format!("- For the VPN, run `ennead vpn add {profile}` and `ennead up`."));
    }
    ui::line(format!(
        "- `ennead ssh` needs no SSH key. For other SSH clients, add their public key with the \
         comment {name} to `ssh_public_keys` in [operator], and run `ennead up`."
    ));
}

pub(crate) async fn remove(
    global: &Global,
    args: &RemoveArgs,
    up: &impl Up,
) -> Result<Exit, CommandError> {
    let names: BTreeSet<String> = args.names.iter().cloned().collect();
    let unfinished = OperatorVault::of_spec(global)?.open(false)?.lockout().cloned();

    let reach = match &unfinished {
        Some(lockout) if names.is_subset(&lockout.names) => {
            if args.dry_run {
                ui::line(lockout.reminder());
                return Ok(Exit::Done);
            }
            ui::say(format!("Continuing `ennead {}`.", lockout.command()));
            lockout.reach
        }
        _ => {
            let (reach, plan) = Box::pin(plan(global, &names, unfinished.as_ref())).await?;
            if args.dry_run {
                ui::line(plan.join("\n"));
                return Ok(Exit::Done);
            }
            ui::say(plan.join("\n"));
            lockout::confirm(args.yes)?;
            Box::pin(lockout::begin(global, names, reach)).await?;
            reach
        }
    };
    Box::pin(lockout::finish(global, up)).await?;

    ui::line(format!("Removed: {}.", args.names.join(", ")));
    if reach == Reach::Secrets {
        ui::line(Box::pin(advice::last(global)).await?.join("\n"));
    } else {
        let session = Session::open(global).await?;
        ui::line(advice::share(global, &session));
        ui::line(SECRETS_STAY);
        if let Some(studio) = advice::studio(session.spec()).filter(|_| reach == Reach::Network) {
            warn(studio);
        }
    }
    Ok(Exit::Done)
}

/// Returns how far these people could get, and the lines that say what their removal does.
async fn plan(
    global: &Global,
    names: &BTreeSet<String>,
    unfinished: Option<&Lockout>,
) -> Result<(Reach, Vec<String>), CommandError> {
    let session = Session::open(global).await?;
    let Ways { ways, gaps } = collect(global, &session).await?;
    for gap in &gaps {
        warn(gap);
    }
    refuse(&ways, names)?;

    let (theirs, others): (Vec<Way>, Vec<Way>) = ways.into_iter().partition(|it| it.is_of(names));
    let reaches = theirs.iter().map(|way| way.door.reach()).chain(unfinished.map(|it| it.reach));
    let reach = reaches.max().unwrap_or(Reach::Applications);

    let mut lines =
        if reach == Reach::Secrets { advice::first(session.vault()) } else { Vec::new() };
    lines.push("ennead does this:".to_owned());
    for way in &theirs {
        let added = way.added_by.as_ref().filter(|_| !names.contains(&way.name));
        let added = added.map(|who| format!("; {who} added it and saw its key"));
        let (name, opens) = (&way.name, way.door.describe());
        lines.push(format!("- removes {name} ({opens}{});", added.unwrap_or_default()));
    }
    if edited_spec(global, &theirs)?.is_some() {
        lines.push(format!("- edits `ssh_public_keys` in {};", global.spec));
    }
    if let Some(earlier) = unfinished {
        lines.push(format!("- starts the unfinished `ennead {}` again;", earlier.command()));
    }

    match reach {
        Reach::Secrets => lines.extend(advice::steps(session.vault())),
        Reach::Network => {
            lines.push("- runs `up`, which also applies other changes of the spec.".to_owned());
            lines.push(SECRETS_STAY.to_owned());
            lines.extend(advice::studio(session.spec()).map(str::to_owned));
        }
        Reach::Applications => lines.push(SECRETS_STAY.to_owned()),
    }

    let stays = |way: &&Way| reach < Reach::Secrets || !matches!(way.door, Door::DeployKey { .. });
    let stay: BTreeSet<&str> = others.iter().filter(stays).map(|way| way.name.as_str()).collect();
    let stay = Vec::from_iter(stay).join(", ");
    lines.push(format!("These stay: {stay}. If one is the same person, name it too."));
    Ok((reach, lines))
}

/// Fails for an unknown or incomplete name, and for the operator who runs the command.
fn refuse(ways: &[Way], names: &BTreeSet<String>) -> Result<(), CommandError> {
    for name in names {
        let only = BTreeSet::from([name.clone()]);
        if !ways.iter().any(|way| way.is_of(&only)) {
            return Err(CommandError::usage(format!("nobody is called {name}"))
                .hint("`ennead people list` shows all names")
                .hint("if they could read the secrets earlier, run `ennead secret rotate --all`"));
        }

        // `anna` finds the SSH key anna@laptop, but not the recipient anna@example.com.
        let recipients = ways.iter().filter(|way| matches!(way.door, Door::Vault { .. }));
        let alike: Vec<&Way> =
            recipients.filter(|way| way.name.split('@').next() == Some(name)).collect();
        if let Some(way) = alike.first().filter(|_| !alike.iter().any(|it| it.is_of(names))) {
            return Err(CommandError::usage(format!("{} would keep the secrets", way.name))
                .hint("if that is the same person, name it too")
                .hint("otherwise, use full names, `ennead vpn remove` or `ennead app deploy-key remove`"));
        }
    }

    let is_you = |way: &&Way| matches!(way.door, Door::Vault { is_you: true });
    let Some(you) = ways.iter().filter(is_you).find(|way| way.is_of(names)) else { return Ok(()) };
    if ways.iter().any(|way| matches!(way.door, Door::Vault { is_you: false })) {
        return Err(CommandError::usage(format!("{} is you", you.name))
            .hint("another operator has to run this, because you would see the new secrets"));
    }
    Err(CommandError::usage(format!("{} is you, and the last operator", you.name))
        .hint("add your successor with `ennead people add`, and let them run this"))
}

async fn collect(global: &Global, session: &Session) -> Result<Ways, CommandError> {
    tell_while("asking the nodes", Box::pin(Ways::collect(global, session))).await
}

fn warn(text: &str) {
    ui::say(format!("{}: {text}", ui::paint("warning", Tone::Warn)));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_short_name_does_not_leave_its_recipient_behind() {
        let way = |name: &str, door| Way { name: name.into(), door, expires: None, added_by: None };
        let ways = [way("anna", Door::Vpn), way("anna@example.com", Door::Vault { is_you: false })];

        assert!(refuse(&ways, &["anna".into()].into()).is_err());
        assert!(refuse(&ways, &["anna".into(), "anna@example.com".into()].into()).is_ok());
    }
}

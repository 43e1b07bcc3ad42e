//! `ennead secret`: lists secrets without their values, and changes them.

pub(crate) mod certs;
mod import;
mod recipients;
mod rotate;

use ennead_access::lockout::Up;
use ennead_access::lockout::advice::why_immutable;
use ennead_host::{PrivateDirectory, clock, environment, files, terminal};
use ennead_platform::Global;
use ennead_platform::session::{OperatorVault, check_spec, vault_error};
use ennead_terminal::confirm::require_name;
use ennead_vault::{SecretFacts, Vault, is_login};
use secrecy::{ExposeSecret as _, SecretString};
use serde::Serialize;

use crate::cli::secrets::SecretsCommand;
use crate::error::{CommandError, OrExit};
use crate::exit_code::Exit;
use crate::ui::{self, Cell, Tone};

/// The default editor, which every Debian system has.
const EDITOR: &str = "vi";

/// The operator's next step.
const ROLL_OUT: &str = "run `ennead up` next, or `ennead deploy` for secrets of applications";

const ROLL_OUT_LOGIN: &str =
    "run `ennead deploy` next. It revokes the former value once the old replicas have stopped";

/// A secret in the output of `list --json`.
#[derive(Debug, Serialize)]
struct Listed<'a> {
    name: &'a str,
    purpose: String,
    /// When its value was set; null if unknown.
    since: Option<String>,
    /// Whole days since then.
    age_days: Option<i64>,
    /// Whether another service issues it, and nobody has set it yet.
    unset: bool,
    /// Whether `up` can change it on a running platform.
    can_change: bool,
}

/// Lists or changes secrets.
pub(crate) async fn run(
    global: &Global,
    command: &SecretsCommand,
    up: &impl Up,
) -> Result<Exit, CommandError> {
    let (spec, _) = check_spec(&global.spec)?.accepted()?;
    let mut vault = OperatorVault::of(global, &spec);
    match command {
        SecretsCommand::List { json } => list(&vault.open(false)?, *json),
        SecretsCommand::Set { name, empty } => set(&mut vault, name, *empty).await?,
        SecretsCommand::Remove { name, confirm } => remove(&mut vault, name, confirm.as_deref())?,
        SecretsCommand::Import { app } => import::run(&spec, &mut vault, app)?,
        SecretsCommand::Edit => edit(&mut vault).await?,
        SecretsCommand::Rotate { name: None, dry_run, yes, .. } => {
            rotate::run(global, *dry_run, *yes, up).await?;
        }
        SecretsCommand::Rotate { name: Some(name), .. } => {
            refuse_immutable(name)?;
            refuse_issued(&vault.open(false)?, name)?;
            let is_of_apps = vault.change(|vault, _| {
                vault.rotate_secret(name, clock::now())?;
                Ok(vault.secrets().any(|it| it.name == name && is_login(name, it.kind)))
            })?;
            let next = if is_of_apps { ROLL_OUT_LOGIN } else { ROLL_OUT };
            ui::say(format!("{name} has a new value; {next}."));
        }
        SecretsCommand::Recipients(command) => recipients::run(&mut vault, command)?,
    }
    Ok(Exit::Done)
}

fn list(vault: &Vault, json: bool) {
    let now = clock::now();
    let age = |since| now.duration_since(since).as_hours().div_euclid(24);
    let secrets: Vec<_> = vault.secrets().map(|secret| (secret, secret.since.map(age))).collect();

    if json {
        let secrets = secrets.iter().map(|(secret, age_days)| Listed {
            name: secret.name,
            purpose: secret.kind.to_string(),
            since: secret.since.map(|since| since.to_string()),
            age_days: *age_days,
            unset: secret.is_unset,
            can_change: why_immutable(secret.name).is_none(),
        });
        return ui::json(&secrets.collect::<Vec<_>>());
    }

    let row = |(secret, age): &(SecretFacts<'_>, Option<i64>)| {
        let age = age.map_or_else(|| "unknown".to_owned(), |days| format!("{days} days"));
        let age = if secret.is_unset { Cell("unset".to_owned(), Tone::Warn) } else { age.into() };
        vec![secret.name.into(), age, Cell(secret.kind.to_string(), Tone::Plain)]
    };
    ui::table(&["SECRET", "AGE", "PURPOSE"], secrets.iter().map(row).collect());
}

async fn set(vault: &mut OperatorVault, name: &str, empty: bool) -> Result<(), CommandError> {
    refuse_immutable(name)?;
    // Check this before the operator types the value.
    vault.open(false)?.check_secret(name).map_err(|error| vault_error(&error))?;

    let value = if empty {
        SecretString::default()
    } else if terminal::is_typed() {
        let first = prompt(&format!("Value for {name} (not shown):")).await?;
        let second = prompt("Repeat the value:").await?;
        if first.expose_secret() != second.expose_secret() {
            return Err(CommandError::usage("the two values differ").hint("nothing was changed"));
        }
        first
    } else {
        terminal::read_piped().or_exit(Exit::Usage)?
    };

    if !empty {
        refuse_empty(name, value.expose_secret())?;
        warn_of_strays(name, value.expose_secret());
    }

    let changed = vault.change(|vault, _| vault.set_secret(name, &value, clock::now()))?;
    ui::say(if changed {
        format!("{name} is set; {ROLL_OUT}.")
    } else {
        format!("{name} has this value already.")
    });
    Ok(())
}

fn remove(
    vault: &mut OperatorVault,
    name: &str,
    confirm: Option<&str>,
) -> Result<(), CommandError> {
    vault.change(|vault, wanted| vault.check_removal(name, wanted))?;
    require_name(name, confirm)?;
    vault.change(|vault, wanted| vault.remove_secret(name, wanted))?;
    ui::say(format!(
        "{name} is removed from the vault. Whatever runs keeps it until the next `ennead deploy` \
         or `ennead up`. If a provider has issued it, revoke it there."
    ));
    Ok(())
}

async fn prompt(question: &str) -> Result<SecretString, CommandError> {
    ui::say(question);
    let typed = terminal::read_hidden().await.or_exit(Exit::Usage)?;
    typed.ok_or_else(|| CommandError::usage("interrupted").hint("nothing was changed"))
}

async fn edit(vault: &mut OperatorVault) -> Result<(), CommandError> {
    let original = vault.open(false)?;
    let edited = edit_text(&original.to_edit()).await?;
    let edited = original.read_edit(&edited).map_err(|error| vault_error(&error))?;

    for (name, value) in &edited {
        refuse_immutable(name)?;
        refuse_empty(name, value.expose_secret())?;
    }
    if edited.is_empty() {
        ui::say("Nothing was changed.");
        return Ok(());
    }

    vault.change(|vault, _| vault.apply_edit(&original, &edited, clock::now()))?;
    let names: Vec<&str> = edited.keys().map(String::as_str).collect();
    ui::say(format!("{} changed; {ROLL_OUT}.", names.join(", ")));
    Ok(())
}

/// Opens a text in the operator's editor. Its file is private, and always removed afterwards.
async fn edit_text(text: &SecretString) -> Result<SecretString, CommandError> {
    let dir = PrivateDirectory::create().or_exit(Exit::Usage)?;
    let path = dir.path().join("secrets.txt");
    files::write_private(&path, text.expose_secret()).or_exit(Exit::Usage)?;

    let editor = ["VISUAL", "EDITOR"].into_iter().find_map(environment::read);
    let editor = editor.unwrap_or_else(|| EDITOR.to_owned());
    if !terminal::edit(&editor, &path).await.or_exit(Exit::Usage)? {
        return Err(CommandError::usage(format!("the editor {editor:?} failed"))
            .hint("nothing was changed; set $EDITOR to use another one"));
    }

    let edited = ennead_host::input::settings(&path).or_exit(Exit::Usage)?.ok_or_else(|| {
        CommandError::usage("the editor left no file").hint("nothing was changed")
    })?;
    Ok(edited.into())
}

fn refuse_immutable(secret: &str) -> Result<(), CommandError> {
    let Some(why) = why_immutable(secret) else { return Ok(()) };
    let message = format!("{secret} cannot be changed on a running platform: {why}");
    Err(CommandError::usage(message).hint("nothing was changed"))
}

/// A command that has failed prints nothing, and the old value may be the only key to some data.
fn refuse_empty(name: &str, value: &str) -> Result<(), CommandError> {
    if !value.trim().is_empty() {
        return Ok(());
    }
    Err(CommandError::usage(format!("the value for {name} is empty, so nothing was changed"))
        .hint(format!("if it should be empty, run `ennead secret set {name} --empty`")))
}

/// Shells and word processors add such characters, and nobody sees the value again.
fn warn_of_strays(name: &str, value: &str) {
    let what = if value.contains(['\u{a0}', '\u{200b}', '\u{feff}']) {
        "an invisible character, such as a no-break space"
    } else if value.starts_with(['“', '„', '‘']) {
        "typographic quotes"
    } else if value.starts_with([' ', '\t']) || value.ends_with([' ', '\t']) {
        "a space at its start or end"
    } else {
        return;
    };
    ennead_platform::logs::warn(&format!(
        "the value of {name} has {what}; if that is a mistake, set it again"
    ));
}

fn refuse_issued(vault: &Vault, name: &str) -> Result<(), CommandError> {
    if vault.secrets().any(|it| it.name == name && it.kind.is_issued()) {
        return Err(CommandError::usage(format!("{name} comes from another service"))
            .hint(format!("get a new value there, and run `ennead secret set {name}`")));
    }
    Ok(())
}

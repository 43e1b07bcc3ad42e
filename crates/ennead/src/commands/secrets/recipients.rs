//! `ennead secret recipients`: manages who can read the secrets.

use ennead_platform::session::{OperatorVault, vault_error};
use ennead_vault::Vault;
use serde::Serialize;

use crate::cli::secrets::RecipientsCommand;
use crate::error::CommandError;
use crate::ui::{self, Cell, Tone};

/// A recipient in the output of `list --json`.
#[derive(Debug, Serialize)]
struct Listed {
    /// Null for the identities that created the vault, until the first recipient is added.
    name: Option<String>,
    recipient: String,
    mine: bool,
}

/// Lists, adds or removes recipients.
pub(super) fn run(
    vault: &mut OperatorVault,
    command: &RecipientsCommand,
) -> Result<(), CommandError> {
    match command {
        RecipientsCommand::List { json } => {
            let opened = vault.open(false)?;
            let own = own_recipients(vault)?;
            list(&opened, &own, *json);
        }
        RecipientsCommand::Mine => own_recipients(vault)?.iter().for_each(ui::line),
        RecipientsCommand::Add { name, recipient } => {
            create_if_missing(vault)?;
            vault.files().add_recipient(name, recipient).map_err(|error| vault_error(&error))?;
            ui::say(format!("{name} can open the secrets; {}", share_both(vault)));
        }
        RecipientsCommand::Remove { who, own } => {
            create_if_missing(vault)?;
            vault.files().remove_recipient(who, *own).map_err(|error| vault_error(&error))?;
            ui::say(format!("{who} can no longer open the secrets; {}", share_both(vault)));
            ui::say(
                "They can still read old copies: `ennead secret rotate --all` changes what is in them.",
            );
        }
    }
    Ok(())
}

/// Creates the vault if it does not exist. Does not add missing secrets to an existing one: it
/// cannot be saved while its recipients differ from the list next to it, and these commands fix
/// that difference.
fn create_if_missing(vault: &mut OperatorVault) -> Result<(), CommandError> {
    if !vault.files().exists().map_err(|error| vault_error(&error))? {
        vault.open(false)?;
    }
    Ok(())
}

fn own_recipients(vault: &mut OperatorVault) -> Result<Vec<String>, CommandError> {
    vault.files().own_recipients().map_err(|error| vault_error(&error))
}

fn share_both(vault: &mut OperatorVault) -> String {
    let files = vault.files();
    format!("share {} and {}.", files.vault_path(), files.recipients_path())
}

fn list(vault: &Vault, own: &[String], json: bool) {
    let mut listed: Vec<Listed> = vault
        .recipients()
        .map(|(name, recipient)| Listed {
            name: Some(name.to_owned()),
            recipient: recipient.to_owned(),
            mine: own.iter().any(|one| one == recipient),
        })
        .collect();
    if listed.is_empty() {
        let unnamed = |one: &String| Listed { name: None, recipient: one.clone(), mine: true };
        listed.extend(own.iter().map(unnamed));
    }

    if json {
        return ui::json(&listed);
    }

    let row = |one: Listed| {
        let mine = if one.mine { "you" } else { "" };
        vec![
            Cell::from(one.name.unwrap_or_else(|| "-".to_owned())),
            Cell(mine.to_owned(), Tone::Good),
            Cell::from(one.recipient),
        ]
    };
    ui::table(&["NAME", "", "RECIPIENT"], listed.into_iter().map(row).collect());
}

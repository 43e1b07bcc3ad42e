//! `ennead secret recipients`: lists and removes the keys that open the vault.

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

/// Lists or removes recipients.
pub(super) fn run(
    vault: &mut OperatorVault,
    command: &RecipientsCommand,
) -> Result<(), CommandError> {
    match command {
        RecipientsCommand::List { json } => {
            let opened = vault.open(false)?;
            let own = vault.files().own_recipients().map_err(|error| vault_error(&error))?;
            list(&opened, &own, *json);
        }
        RecipientsCommand::Remove { who, own } => {
            let files = vault.files();
            files.remove_recipient(who, *own).map_err(|error| vault_error(&error))?;
            let (path, list) = (files.vault_path(), files.recipients_path());
            ui::say(format!("{who} can no longer open the secrets; share {path} and {list}."));
            ui::say(
                "They can still read old copies: `ennead secret rotate --all` changes what is in them.",
            );
        }
    }
    Ok(())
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

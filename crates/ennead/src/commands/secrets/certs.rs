//! `ennead cert`: lists certificates with their expiry, and renews them.

use ennead_components::Usage;
use ennead_host::clock;
use ennead_platform::Global;
use ennead_platform::session::{OperatorVault, Session};
use ennead_vault::{CertificateFacts, TrustPhase, Vault};
use jiff::Timestamp;
use serde::Serialize;

use crate::cli::secrets::{CertsCommand, CertsRotateArgs};
use crate::error::CommandError;
use crate::exit_code::Exit;
use crate::ui::{self, Cell, Tone};

/// The output of `list --json`.
#[derive(Debug, Serialize)]
struct Certificates {
    /// The progress of replacing the CA.
    authority: TrustPhase,
    certificates: Vec<Listed>,
}

#[derive(Debug, Serialize)]
struct Listed {
    name: String,
    node: String,
    usage: Usage,
    /// The number of the CA that issued the newest version.
    authority: u32,
    not_after: Timestamp,
    /// Whole days until `not_after`; negative if the certificate has expired.
    days_left: i64,
    renew_at: Timestamp,
    state: State,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
enum State {
    Good,
    /// A newer version is in the vault, and `up` has yet to roll it out.
    Waits,
    /// Its renewal is due.
    Due,
    Ended,
}

impl State {
    fn of(cert: &CertificateFacts<'_>, now: Timestamp) -> Self {
        let used = cert.used();
        match () {
            () if used.not_after <= now => Self::Ended,
            () if used.is_due(now) => Self::Due,
            () if cert.on_node.is_some() => Self::Waits,
            () => Self::Good,
        }
    }

    fn cell(self) -> Cell {
        match self {
            Self::Good => Cell("good".to_owned(), Tone::Good),
            Self::Waits => Cell("not rolled out".to_owned(), Tone::Warn),
            Self::Due => Cell("due".to_owned(), Tone::Warn),
            Self::Ended => Cell("expired".to_owned(), Tone::Bad),
        }
    }
}

/// Lists or renews certificates.
pub(crate) async fn run(global: &Global, command: &CertsCommand) -> Result<Exit, CommandError> {
    match command {
        CertsCommand::List { json } => list(&OperatorVault::of_spec(global)?.open(false)?, *json),
        CertsCommand::Rotate(args) if args.ca => rotate_ca(global).await?,
        CertsCommand::Rotate(args) => rotate(global, args)?,
    }
    Ok(Exit::Done)
}

fn list(vault: &Vault, json: bool) {
    let now = clock::now();
    let listed = |cert: CertificateFacts<'_>| Listed {
        name: cert.name.to_owned(),
        node: cert.node.to_owned(),
        usage: cert.usage,
        authority: cert.authority,
        not_after: cert.used().not_after,
        days_left: cert.used().days_left(now),
        renew_at: cert.used().renew_at(),
        state: State::of(&cert, now),
    };
    let certificates: Vec<Listed> = vault.certificates().map(listed).collect();

    if json {
        return ui::json(&Certificates { authority: vault.trust_phase(), certificates });
    }

    let row = |cert: Listed| {
        vec![
            Cell::from(cert.name),
            Cell::from(cert.node),
            Cell::from(usage(cert.usage)),
            Cell::from(day(cert.not_after)),
            Cell::from(cert.days_left.to_string()),
            Cell::from(day(cert.renew_at)),
            cert.state.cell(),
        ]
    };
    let header = ["NAME", "NODE", "USAGE", "NOT AFTER", "DAYS LEFT", "RENEW AT", "STATE"];
    ui::table(&header, certificates.into_iter().map(row).collect());

    if vault.trust_phase() != TrustPhase::Single {
        let word = ui::paint("CA", Tone::Warn);
        let next = "continue with `ennead up`, then `ennead cert rotate --ca`";
        ui::line(format!("{word}: {}; {next}.", vault.trust_phase().meaning()));
    }
}

fn usage(usage: Usage) -> &'static str {
    match usage {
        Usage::Server => "server",
        Usage::Client => "client",
        Usage::Both => "both",
    }
}

fn day(time: Timestamp) -> String {
    time.strftime("%Y-%m-%d").to_string()
}

fn rotate(global: &Global, args: &CertsRotateArgs) -> Result<(), CommandError> {
    let mut vault = OperatorVault::of_spec(global)?;
    let count = vault.change(|vault, wanted| {
        vault.reissue(wanted, clock::now(), |name, node| {
            args.name.as_deref().is_none_or(|it| it == name)
                && args.node.as_ref().is_none_or(|it| it.as_str() == node)
        })
    })?;

    if count == 0 {
        return Err(CommandError::usage("no certificate has this name and node")
            .hint("`ennead cert list` shows all"));
    }
    ui::say(format!("{count} certificates are renewed; `ennead up` rolls them out."));
    Ok(())
}

async fn rotate_ca(global: &Global) -> Result<(), CommandError> {
    let session = Session::open_to_change(global).await?;
    let inventory = session.observe().await?;
    let phase = session.advance_trust(&inventory)?;

    ui::say(format!("After the next `ennead up`: {}.", phase.meaning()));
    ui::say(match phase {
        TrustPhase::Single => "Then the replacement is complete.",
        _ => "Then run this command again for the next phase.",
    });
    Ok(())
}

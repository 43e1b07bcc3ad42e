//! Locks people out and changes all secrets, for `people remove` and `secret rotate --all`.
//!
//! ```text
//! unlisting     out of the lists; a new SSH key for ennead
//! closing SSH   up, end other connections; also finishes a replacement of the CA that had begun
//! changing      new secrets; for each of the CA's three phases: up, new secrets for applications
//! ```
//! The vault has the stage, and each step may be repeated. Like `node update`, it takes the
//! platform's lock for each step.

pub mod advice;

use std::collections::BTreeSet;

use ennead_audit::{Tally, Verdict};
use ennead_deploy::renew_secrets;
use ennead_host::{Agent, clock};
use ennead_model::components;
use ennead_platform::progress::{say_with_time, tell_while};
use ennead_platform::session::{OperatorVault, Session, cancelled_by_ctrl_c};
use ennead_platform::{Global, ssh, supabase};
use ennead_terminal::error::CommandError;
use ennead_terminal::exit_code::Exit;
use ennead_terminal::ui;
use ennead_vault::{Lockout, Reach, Requirements, Stage, TrustPhase, Vault, VaultError};
use futures::future::try_join_all;

use crate::people;

/// The name of the platform's lock.
const LOCK: &str = "lock out";
/// How often in a row `up` runs for one phase, if the platform differs again soon after.
const TRIES_MAX: u32 = 3;

/// Runs `ennead up`.
pub trait Up: AsyncFn() -> Result<Exit, CommandError> {}
impl<T: AsyncFn() -> Result<Exit, CommandError>> Up for T {}

/// Asks the operator whether to carry out the plan, unless they have said so with `--yes`.
pub fn confirm(yes: bool) -> Result<(), CommandError> {
    if yes || ui::prompt("Type yes to continue:").as_deref() == Some("yes") {
        return Ok(());
    }
    Err(CommandError::usage("not confirmed; nothing was changed").hint("type yes, or pass --yes"))
}

/// Records a new lockout. An unfinished one becomes a part of it and starts again, because these
/// people know the secrets that it has made.
pub async fn begin(
    global: &Global,
    mut names: BTreeSet<String>,
    mut reach: Reach,
) -> Result<(), CommandError> {
    let session = Session::open_to_change(global).await?;
    session.refuse_trial()?;
    if session.observe_cloud().await?.cloud.servers.is_empty() {
        let message = format!("{} has no servers", session.spec().platform);
        return Err(CommandError::blocked(message).hint("run `ennead up` first"));
    }
    let _lock = session.lock(LOCK, true).await?;
    session.require_newest().await?;

    if let Some(earlier) = session.vault().lockout() {
        names.extend(earlier.names.iter().cloned());
        reach = reach.max(earlier.reach);
    }
    let audit = ennead_model::Digest(String::new());
    let mut lockout = Lockout { names, reach, stage: Stage::Unlisting, audit };
    lockout.audit = session.begin_audit(&lockout.command(), None).await?.hash();

    OperatorVault::of(global, session.spec()).change(|vault, _| {
        vault.set_lockout(Some(lockout));
        Ok(())
    })
}

/// Carries out what is left of the lockout in the vault.
pub async fn finish(global: &Global, up: &impl Up) -> Result<(), CommandError> {
    Session::open(global).await?.refuse_trial()?;
    let cancel = cancelled_by_ctrl_c()?;
    let mut tries = 0;

    loop {
        let vault = OperatorVault::of_spec(global)?.open(false)?;
        let Some(lockout) = vault.lockout() else { return Ok(()) };
        let step = Step { global, lockout };

        let done = if cancel.is_cancelled() {
            Err(CommandError::failed("stopped"))
        } else if lockout.stage == Stage::Unlisting {
            Box::pin(step.unlist(&vault, up)).await
        } else {
            Box::pin(step.round(vault.trust_phase(), up, &mut tries)).await
        };
        done.map_err(|error| error.hint(lockout.reminder()))?;
    }
}

/// One step of a lockout, which ends with a change of the vault.
struct Step<'a> {
    global: &'a Global,
    lockout: &'a Lockout,
}

impl Step<'_> {
    async fn unlist(&self, vault: &Vault, up: &impl Up) -> Result<(), CommandError> {
        let Lockout { names, reach, .. } = self.lockout;
        if !names.is_empty() {
            let session = Session::open(self.global).await?;
            let _lock = session.lock(LOCK, true).await?;
            let unlisting = Box::pin(people::unlist(self.global, &session, names));
            tell_while("removing keys and profiles", unlisting).await?;
        }

        // The vault keeps only one former key, so every node must have the current one.
        let has_former_keys = vault.former_operator_key().is_some();
        if *reach == Reach::Network || *reach == Reach::Secrets && has_former_keys {
            run(up).await?;
        }

        let session = Session::open_to_change(self.global).await?;
        let _lock = session.lock(LOCK, true).await?;
        if *reach < Reach::Secrets {
            return self.end(&session).await;
        }
        if has_former_keys {
            require_no_other_keys(&session).await?;
        }

        self.go_to(&session, Some(Stage::ClosingSsh), |vault, wanted| {
            vault.forget_former_keys(session.vault());
            vault.replace_operator_key(&wanted.platform)
        })
    }

    /// Rolls the vault out to nodes and applications, and begins what comes next. `tries` counts
    /// the rounds in a row after which nothing could begin.
    async fn round(
        &self,
        phase: TrustPhase,
        up: &impl Up,
        tries: &mut u32,
    ) -> Result<(), CommandError> {
        let is_closing = self.lockout.stage == Stage::ClosingSsh;
        say_with_time(match (is_closing, phase) {
            (true, TrustPhase::Single) => "closing SSH and the VPN",
            (true, _) => "closing SSH and the VPN, and finishing the earlier replacement of the CA",
            (false, TrustPhase::Introduced) => "round 1 of 3: new secrets are introduced",
            (false, TrustPhase::Switched) => "round 2 of 3: only new secrets are used",
            (false, TrustPhase::Single) => "round 3 of 3: old secrets stop working",
        });
        run(up).await?;

        let session = Session::open_to_change(self.global).await?;
        let _lock = session.lock(LOCK, true).await?;
        if is_closing {
            require_no_other_keys(&session).await?;
            let nodes = session.spec().fleet.nodes.keys();
            try_join_all(nodes.map(|node| ssh::end_other_connections(&session, node))).await?;
            Box::pin(people::revoke_deploy_keys(&session)).await?;
        }
        let renewing =
            session.audited("renew secrets of applications", 1, renew_secrets::all(&session));
        tell_while("giving applications their secrets", Box::pin(renewing)).await?;

        if phase != TrustPhase::Single {
            // On a busy platform, an instance may answer late. Then `up` looks again.
            let inventory = session.observe().await?;
            *tries += 1;
            if *tries < TRIES_MAX && !session.plan(&inventory, &[]).is_empty() {
                return Ok(());
            }
            *tries = 0;
            return session.advance_trust(&inventory).map(drop);
        }
        if !is_closing {
            let signing_out = Box::pin(supabase::sign_out_all(&session));
            tell_while("signing out Supabase's users", signing_out).await?;
            Box::pin(replace_acme_account(&session)).await?;
            return self.end(&session).await;
        }

        self.go_to(&session, Some(Stage::Changing), |vault, wanted| {
            vault.rotate_all(wanted, clock::now(), advice::is_replaced_at_once).map(drop)
        })
    }

    async fn end(&self, session: &Session) -> Result<(), CommandError> {
        let command = self.lockout.command();
        if let Some(audit) = session.resume_audit(&self.lockout.audit, &command).await? {
            let tally =
                Tally { verdict: Verdict::Done, steps: 1, changed: 1, failed: 0, not_started: 0 };
            audit.end(tally, true).await?;
        }
        self.go_to(session, None, |_, _| Ok(()))
    }

    /// Changes the vault together with the stage. Does nothing if another run has gone on.
    fn go_to(
        &self,
        session: &Session,
        stage: Option<Stage>,
        change: impl FnOnce(&mut Vault, &Requirements) -> Result<(), VaultError>,
    ) -> Result<(), CommandError> {
        OperatorVault::of(self.global, session.spec()).change(|vault, wanted| {
            if vault.lockout() != Some(self.lockout) {
                return Ok(());
            }
            vault.set_lockout(stage.map(|stage| Lockout { stage, ..self.lockout.clone() }));
            change(vault, wanted)
        })
    }
}

async fn run(up: &impl Up) -> Result<(), CommandError> {
    match up().await? {
        Exit::Done => Ok(()),
        exit => Err(CommandError::new(exit, "`up` cannot go on").hint("see `ennead plan`")),
    }
}

/// Comes last, because until then, old certificates could read the new account's key in etcd.
async fn replace_acme_account(session: &Session) -> Result<(), CommandError> {
    let spec = session.spec();
    let balancer = spec.fleet.running(components::KEEPALIVED).next();
    let (Some(node), Some(_)) = (balancer, &spec.options.haproxy.acme_contact) else {
        return Ok(());
    };

    say_with_time("replacing the ACME account of the public certificates");
    let replace = Agent::ReplaceAcmeAccount.command();
    session.run_on(&node.name, replace).await.map(drop)
}

/// Fails unless every node answers, and admits only the spec's keys and ennead's current one.
async fn require_no_other_keys(session: &Session) -> Result<(), CommandError> {
    let hint = "`ennead status` shows why `up` leaves it out";
    let checks = session.spec().fleet.nodes.keys().map(async |node| {
        if ssh::other_keys(session, node).await.map_err(|error| error.hint(hint))?.is_empty() {
            return Ok(());
        }
        Err(CommandError::blocked(format!("{node} still admits an old SSH key")).hint(hint))
    });
    try_join_all(checks).await.map(drop)
}

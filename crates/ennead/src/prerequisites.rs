//! Tests what only the operator can provide: secrets from other services, and buckets.

use ennead_deploy::buckets::{Cause, Failure, Key, Sender, backups};
use ennead_host::LocalHost;
use ennead_model::{Finding, Ref, RefKind, RefResolver as _, Severity};
use ennead_planner::check::{has_errors, unaccepted_risks};
use ennead_platform::session::{OperatorVault, Session};
use ennead_platform::{Global, findings};
use ennead_spec::{Risk, Spec};
use ennead_vault::Vault;

use crate::cli::UpArgs;
use crate::error::CommandError;
use crate::exit_code::Exit;

/// Fails before the first `up` of a platform, unless its secrets are set, its buckets have passed,
/// and it takes no risk that the spec does not accept. Later runs may be repairs, so they only
/// warn, unless an application's key is known to open the backups. The requests come from this
/// machine, because the nodes may not exist.
pub(crate) async fn require(
    global: &Global,
    session: &Session,
    args: &UpArgs,
    is_first: bool,
) -> Result<(), CommandError> {
    // A replacement has deleted its server already, and must not stop halfway.
    if args.is_replacement {
        return Ok(());
    }
    let (spec, host) = (session.spec(), LocalHost::new("this machine"));
    let sender = Sender { host: &host, is_node: false, is_hurried: !is_first };

    if !session.is_lab() {
        let mut found = examine(global, spec, session.vault(), sender, is_first).await;
        found.retain(|it| is_first || it.code != "bucket-lock");
        for risk in unaccepted_risks(spec) {
            found.push(as_error_if(is_first, risk));
        }
        found.extend(slow_build());
        findings::say(&found, Severity::Warning);
        if has_errors(&found) {
            return Err(CommandError::new(Exit::Findings, "nothing was bought or changed")
                .hint("fix the errors above, then run the same command again"));
        }
    }

    let Some(of_backups) = backups::of(session).filter(|_| !args.allow_open_backups) else {
        return Ok(());
    };
    let apps: Vec<_> = spec.fleet.apps.values().collect();
    for (app, of) in backups::users(&spec.fleet, &apps) {
        let secret = &session.secret(&of.secret_name())?;
        match backups::refuse_key(sender, of_backups, app, Key { of, secret }).await {
            Ok(()) => {}
            Err(failure) if is_first || failure.cause == Cause::OpenBackups => {
                return Err(failure.error);
            }
            Err(failure) => findings::say(&[finding(failure, false)], Severity::Warning),
        }
    }
    Ok(())
}

/// Returns the findings of `check --live`. They are errors until `up` has run outside the lab.
pub(crate) async fn check(global: &Global, spec: &Spec) -> Vec<Finding> {
    // `check` has already noted a vault that it cannot open.
    let vault = OperatorVault::of(global, spec).preview(false);
    let is_lab = global.endpoint.is_none() && spec.cloud.is_lab();
    let (Ok(vault), false) = (vault, is_lab) else { return Vec::new() };

    let host = LocalHost::new("this machine");
    let sender = Sender { host: &host, is_node: false, is_hurried: false };
    examine(global, spec, &vault, sender, !vault.is_in_cloud).await
}

/// Returns findings about unset secrets, and about the bucket with the backups.
async fn examine(
    global: &Global,
    spec: &Spec,
    vault: &Vault,
    sender: Sender<'_>,
    is_first: bool,
) -> Vec<Finding> {
    let unset = OperatorVault::of(global, spec).unset(vault);
    let mut found = Vec::new();
    for name in &unset {
        let finding = if is_first { Finding::error } else { Finding::warning };
        let message = format!("{name} comes from another service, and is not set");
        found.push(
            finding("secret-unset", "secrets", message).hint(format!("ennead secret set {name}")),
        );
    }

    let Some(of) = spec.options.backup.bucket_in(&spec.fleet) else { return found };
    let secret = vault.resolve(&Ref::new(RefKind::Secret, of.secret_name())).ok();
    let Some(secret) = secret.filter(|_| !unset.contains(&of.secret_name().as_str())) else {
        return found;
    };

    let key = Key { of, secret: &secret };
    if let Err(failure) = backups::require_answer(sender, key).await {
        found.push(finding(failure, is_first));
        return found;
    }

    let lock = backups::judge_lock(sender, key, spec.options.backup.retention_days).await;
    let lock = lock.unwrap_or_else(|failure| Finding {
        code: "bucket-lock".to_owned(),
        ..finding(failure, false)
    });
    if lock.severity == Severity::Note || spec.accepted_risks.contains(&Risk::UnlockedBucket) {
        found.push(lock);
    } else {
        let refusal = Risk::UnlockedBucket.refusal(&lock.place, &lock.message, &lock.hint);
        found.push(as_error_if(is_first, refusal));
    }
    found
}

fn as_error_if(is_error: bool, finding: Finding) -> Finding {
    Finding { severity: if is_error { Severity::Error } else { Severity::Warning }, ..finding }
}

fn finding(Failure { error, .. }: Failure, is_error: bool) -> Finding {
    let finding = if is_error { Finding::error } else { Finding::warning };
    finding("bucket-test", "buckets", error.message).hint(error.hints.join("; "))
}

/// Returns a warning if this binary, which the nodes get too, was compiled without optimization.
fn slow_build() -> Option<Finding> {
    let message = "this build is not optimized, so it takes more of the nodes' CPU time";
    let hint = "use a release, or `cargo build --release --package ennead`";
    let finding = Finding::warning("slow-build", "ennead", message).hint(hint);
    (env!("ENNEAD_OPT_LEVEL") == "0").then_some(finding)
}

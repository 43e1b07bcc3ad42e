//! `ennead secret rotate --all`: after a leak, renews all secrets that can change without
//! downtime, and lists the rest.

use ennead_components::{ALL, SecretKind, supabase};
use ennead_host::clock;
use ennead_platform::session::OperatorVault;
use ennead_vault::{SecretFacts, TrustPhase, Vault};

use crate::error::CommandError;
use crate::ui;

/// Renews the secrets, and prints what is left to do.
pub(super) fn run(vault: &mut OperatorVault) -> Result<(), CommandError> {
    // The vault keeps only one former key, so keys are not replaced again before the nodes have the
    // new ones.
    let has_old_nodes = vault.open(false)?.former_operator_key().is_some();

    let can_change = |secret: &SecretFacts<'_>| why_skipped(secret).is_none();
    let path = vault.path();
    let count = vault.change(|vault, wanted| vault.rotate_all(wanted, clock::now(), can_change))?;

    let vault = vault.open(false)?;
    ui::say(format!(
        "{count} passwords, {} certificates and {} SSH keys are renewed; `ennead up` rolls them out, and `ennead \
         deploy` those of applications.",
        vault.certificates().count(),
        if has_old_nodes { "no" } else { "all" }
    ));
    if has_old_nodes {
        ui::say(
            "SSH keys can be renewed again after `ennead up` has rolled out the current ones to every node.",
        );
    }

    ui::say(format!(
        "Replace your copies of {path}: after `ennead up`, older ones cannot reach the nodes."
    ));

    ui::say("Left to do:");
    let rows = remaining(&vault).into_iter().map(|(name, why)| vec![name.into(), why.into()]);
    ui::table(&["NAME", "REASON, AND WHAT TO DO"], rows.collect());
    Ok(())
}

fn remaining(vault: &Vault) -> Vec<(&str, String)> {
    let rounds = if vault.trust_phase() == TrustPhase::Introduced { "twice" } else { "once" };
    let ca = format!(
        "nodes must first trust the new one; after `ennead up`, run `ennead cert rotate --ca && ennead up` {rounds}"
    );
    let wireguard = "sites would lose their connection during the change; replace each node with one that has a new name";
    let mut rows = vec![("certificate authority", ca), ("WireGuard keys", wireguard.to_owned())];

    for secret in vault.secrets() {
        let again = || {
            let name = secret.name.strip_prefix("database-")?;
            Some(format!(
                "the old password works until the next change; after `ennead deploy`, run `ennead secret rotate \
                 database-{name} && ennead deploy`"
            ))
        };
        rows.extend(why_skipped(&secret).or_else(again).map(|why| (secret.name, why)));
    }
    rows
}

/// Returns why a password is not renewed, and what to do instead.
fn why_skipped(secret: &SecretFacts<'_>) -> Option<String> {
    let name = secret.name;
    if !matches!(secret.kind, SecretKind::Generated(_)) {
        return Some(format!("replace it at its issuer, then `ennead secret set {name}`"));
    }
    if let Some(why) = why_immutable(name) {
        return Some(why.to_owned());
    }

    let quiet = format!(
        "at a quiet time, run `ennead secret rotate {name}`, `ennead up` and `ennead deploy`"
    );
    if name == supabase::JWT_SECRET {
        return Some(format!("ends all sessions and the keys in your frontends; {quiet}"));
    }
    if name == supabase::SIGNING_KEY {
        return None;
    }
    if name.starts_with(supabase::PREFIX) || name.starts_with("cache-") {
        return Some(format!("running applications could not log in until the deploy; {quiet}"));
    }
    // The cluster's database contains a digest of the first token.
    name.starts_with("k3s-").then(|| "K3s refuses a worker with another one".to_owned())
}

/// Returns why a secret cannot change on a running platform.
pub(super) fn why_immutable(secret: &str) -> Option<&'static str> {
    if ennead_vault::phased_secrets().any(|name| name == secret) {
        return Some(
            "nodes must first accept the new one; it changes with the CA: `ennead cert rotate --ca`",
        );
    }
    let mut kept = ALL.iter().flat_map(|component| component.kept_secrets);
    kept.find(|(name, _)| *name == secret).map(|(_, why)| *why)
}

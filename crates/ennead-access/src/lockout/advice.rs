//! What a lockout changes, and what it leaves to the operator.

use ennead_components::{ALL, SecretKind, disks, supabase, vpn};
use ennead_platform::session::{OperatorVault, Session};
use ennead_platform::{Global, passwords};
use ennead_spec::Spec;
use ennead_terminal::error::CommandError;
use ennead_vault::{SecretFacts, Vault, phased_secrets};

use crate::people::{Door, Ways};

const HETZNER: &str = "In the Hetzner Console, remove every member who must not stay, and replace \
    the project's API tokens. Members and tokens can become root on every server, or delete it.";
const PROVIDERS: &str =
    "Replace the secrets of other providers there, then `ennead secret set NAME`";

/// Returns why a secret cannot be changed by itself on a running platform.
pub fn why_immutable(secret: &str) -> Option<&'static str> {
    if is_phased(secret) {
        return Some(
            "nodes must first accept the new one; `ennead secret rotate --all` changes it",
        );
    }
    why_kept(secret)
}

/// Returns whether a secret gets its new value in the first round.
pub(super) fn is_replaced_at_once(secret: &SecretFacts<'_>) -> bool {
    matches!(secret.kind, SecretKind::Generated(_))
        && !is_phased(secret.name)
        && why_kept(secret.name).is_none()
}

fn is_phased(secret: &str) -> bool {
    phased_secrets().any(|name| name == secret)
}

fn why_kept(secret: &str) -> Option<&'static str> {
    let mut kept = ALL.iter().flat_map(|component| component.kept_secrets);
    if let Some((_, why)) = kept.find(|(name, _)| *name == secret) {
        return Some(*why);
    }
    // Each worker has a password `k3s-NODE`. The cluster's database has a digest of the first.
    let why = "K3s refuses a worker with another one; it works only in the private network";
    secret.starts_with("k3s-").then_some(why)
}

/// Returns the lines with which the plan of a change of all secrets begins.
pub fn first(vault: &Vault) -> Vec<String> {
    let mut lines = vec!["First, what only you can do:".to_owned(), format!("- {HETZNER}")];
    lines.extend(providers(vault).map(|it| format!("- {it}")));
    lines
}

/// Returns the rest of that plan: its steps, what users notice, and what stays.
pub fn steps(vault: &Vault) -> Vec<String> {
    let mut lines = Vec::from(
        [
            "- replaces ennead's SSH key with one `up`, and ends all other SSH connections;",
            "- revokes all deploy keys: add those that you need again afterwards;",
            "- replaces the platform's passwords, keys and CA in three rounds. Each runs `up`, and \
             restarts the running versions of applications whose secrets have changed. \
             One with a volume is down while it restarts;",
            "- revokes the old passwords of databases, and ends their sessions;",
            "- replaces the ACME account, if there is one, and orders its certificates again.",
            "`up` also applies other changes of the spec: `ennead plan` shows them.",
        ]
        .map(str::to_owned),
    );
    if has_supabase(vault) {
        lines.push(
            "Supabase's secret key opens all its data from anywhere, so all API keys change: all \
             users are signed out, and frontends fail until they have the new key."
                .to_owned(),
        );
    }
    lines.extend(unchanged(vault));
    lines
}

/// Returns what is left to the operator after all secrets were changed.
pub async fn last(global: &Global) -> Result<Vec<String>, CommandError> {
    let session = Session::open(global).await?;
    let vault = session.vault();
    let mut lines = unchanged(vault);

    let mut todo = vec![share(global, &session)];
    let Ways { ways, gaps } = Ways::collect(global, &session).await?;
    todo.extend(gaps);
    for way in ways.iter().filter(|way| matches!(way.door, Door::DeployKey { .. })) {
        todo.push(format!(
            "The deploy key {0} was added while old secrets still worked: `ennead app deploy-key \
             remove {0}`.",
            way.name
        ));
    }
    if !session.spec().fleet.apps.is_empty() {
        todo.push("Give CI and developers new keys with `ennead app deploy-key add`.".to_owned());
    }
    if has_supabase(vault) {
        todo.push("Give your frontends the new key from `ennead supabase keys`.".to_owned());
        todo.push(
            "Delete the accounts in Supabase that must not stay. A restore of an earlier state \
             brings back its accounts and sessions."
                .to_owned(),
        );
    }
    todo.extend(for_components(&session).into_iter().map(str::to_owned));

    let roles = passwords::unknown_roles(&session).await?;
    if !roles.is_empty() {
        todo.push(format!(
            "The vault does not have the passwords of these roles: {}. `\\password ROLE` in \
             `ennead psql --superuser` sets another.",
            roles.join(", ")
        ));
    }
    todo.push(
        "Root can leave a back door on a server, and until the last round, old keys opened the \
         tunnels and Kubernetes. If you suspect an attack, run `ennead node replace NODE` \
         for each server, and then `ennead secret rotate --all`."
            .to_owned(),
    );
    todo.extend(providers(vault));
    todo.push(format!("{HETZNER} Then run `ennead up`, which gives nodes the new token."));

    lines.push("What only you can do, unless you have done it:".to_owned());
    lines.extend(todo.iter().map(|it| format!("- {it}")));
    Ok(lines)
}

/// Returns what is left to do for the optional components that the platform runs.
fn for_components(session: &Session) -> Vec<&'static str> {
    let spec = session.spec();
    let mut todo = Vec::new();
    if !vpn::gateways(&spec.fleet).is_empty() {
        todo.push(
            "The VPN's gateways keep their keys, because profiles contain them. They let nobody \
             in, but somebody on a person's network path could pose as a gateway. To change them: \
             `ennead vpn rotate`, then `ennead up`.",
        );
    }
    if spec.options.prometheus.grafana {
        todo.push(
            "In Grafana, `admin` has a new password. End the open sessions there, and remove the \
             users and tokens that should not stay.",
        );
    }
    if spec.options.haproxy.acme_contact.is_some() {
        todo.push(
            "The public certificates are being ordered again, with a new account: `ennead status` \
             names those that fail. With the keys of the old ones, somebody on a visitor's network \
             path can pose as your sites until those expire or you have them revoked.",
        );
    }
    todo
}

/// Returns the sentence that names the files which colleagues need.
pub fn share(global: &Global, session: &Session) -> String {
    let vault = OperatorVault::of(global, session.spec()).path();
    format!("Share {vault}, the spec and the files beside them with the other operators.")
}

/// Returns what a person on the VPN can take with them; `None` without Supabase's Studio.
pub fn studio(spec: &Spec) -> Option<&'static str> {
    spec.fleet.apps.contains_key("supabase-studio").then_some(
        "Studio shows Supabase's secret key and JWT secret to everybody on the VPN. They open all \
         of Supabase's data from the internet, also after a profile is removed or has expired. To \
         change them then, run `ennead secret rotate --all`, which signs out all users.",
    )
}

fn has_supabase(vault: &Vault) -> bool {
    vault.secrets().any(|secret| secret.name == supabase::JWT_SECRET)
}

/// Returns a sentence with the secrets that other providers have issued, if there are any.
fn providers(vault: &Vault) -> Option<String> {
    let is_issued =
        |secret: &SecretFacts<'_>| secret.kind.is_issued() || *secret.kind == SecretKind::InValue;
    let names: Vec<&str> = vault.secrets().filter(is_issued).map(|secret| secret.name).collect();
    (!names.is_empty()).then(|| format!("{PROVIDERS}: {}.", names.join(", ")))
}

/// Returns the lines about what a copy of the old vault still opens.
fn unchanged(vault: &Vault) -> Vec<String> {
    let mut lines = vec!["This stays open to whoever has the old secrets:".to_owned()];
    let mut own = Vec::new();
    for secret in vault.secrets() {
        if let Some(why) = why_kept(secret.name) {
            lines.push(format!("- {}: {why}.", secret.name));
        } else if matches!(secret.kind, SecretKind::Variable { .. } | SecretKind::Shared) {
            own.push(secret.name);
        }
    }

    if vault.secrets().any(|secret| secret.name == disks::RECOVERY) {
        lines.push(
            "- The keys of encrypted disks, which root could read: with a disk or a snapshot from \
             Hetzner, they open the node's data and secrets, also later ones. `ennead node replace \
             NODE` gives a node's own disk a new key."
                .to_owned(),
        );
    }
    lines.push("- Their own copies of earlier backups, disks and snapshots.".to_owned());
    if !own.is_empty() {
        lines.push(format!(
            "- Whatever the applications' own secrets open: {}. Unless one encrypts stored data, \
             replace it at its issuer and `ennead secret set NAME`, or else `ennead secret rotate \
             NAME`; then `ennead deploy`.",
            own.join(", ")
        ));
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_with_studio_does_the_vpn_give_away_secrets() {
        let advice = |more: &str| {
            let compact = ennead_spec::preset("compact").unwrap().text;
            let (node, _) = compact.split_once("[nodes.").unwrap().1.split_once(']').unwrap();
            let vpn = format!("[components.vpn]\ngateways = [\"{node}\"]\n");
            let text = format!("{compact}{vpn}[supabase]\nhost = \"api.example.com\"\n{more}");
            let parsed = ennead_spec::parse_spec(&text, ennead_model::Catalogue::embedded());
            studio(&parsed.spec.unwrap())
        };

        assert_eq!(advice(""), None);
        assert!(advice("[apps.supabase-studio]\n").unwrap().contains("secret rotate --all"));
    }
}

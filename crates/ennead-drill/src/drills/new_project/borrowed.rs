//! Lends a first run the bucket for backups and the receivers of alerts of the operator's own spec.

use camino::Utf8Path;
use ennead_host::{clock, input};
use ennead_model::{Ref, RefKind, RefResolver as _};
use ennead_platform::Global;
use ennead_platform::session::{OperatorVault, check_spec, vault_error};
use ennead_spec::Spec;
use ennead_terminal::error::{CommandError, OrExit as _};
use ennead_terminal::exit_code::Exit;
use ennead_vault::Vault;
use toml::{Table, Value};

/// The keys of `[components.prometheus]` that name receivers. Without `heartbeat`: its service
/// would raise the alarm when the platform is deleted.
const RECEIVERS: [&str; 4] = ["webhooks", "slack", "email", "pagerduty"];

/// The operator's own spec.
pub(super) struct Lender {
    document: Table,
    spec: Spec,
    vault: Vault,
}

impl Lender {
    /// Reads a spec and its secrets, and changes neither.
    pub(super) fn open(global: &Global, path: &Utf8Path) -> Result<Self, CommandError> {
        let (spec, _) = check_spec(path)?.accepted()?;
        let text = input::settings(path).or_exit(Exit::Usage)?.unwrap_or_default();

        let global = Global { spec: path.to_owned(), ..global.clone() };
        let vault = OperatorVault::of(&global, &spec).preview(false);
        let vault = vault.map_err(|error| vault_error(&error))?;
        Ok(Self { document: text.parse().or_exit(Exit::Usage)?, spec, vault })
    }

    /// Copies the bucket and the receivers into the spec of the first run.
    pub(super) fn lend_tables(&self, to: &mut Table) {
        let mut paths = Vec::from(RECEIVERS.map(|key| vec!["components", "prometheus", key]));
        if let Some(name) = &self.spec.options.backup.bucket {
            paths.extend([vec!["components", "backup", "bucket"], vec!["buckets", name.as_str()]]);
        }
        for path in paths {
            copy(&self.document, to, &path);
        }
    }

    /// Copies the secrets that those need. Fails if one is unset.
    pub(super) fn lend_secrets(&self, global: &Global, to: &Spec) -> Result<(), CommandError> {
        let mut own = OperatorVault::of(global, to);
        let unset = own.open(false)?;
        for name in own.unset(&unset) {
            if self.vault.secrets().any(|it| it.name == name && it.is_unset) {
                return Err(CommandError::usage(format!(
                    "{name} is not set, so nothing was bought"
                ))
                .hint(format!("run `ennead secret set {name}` for the spec that --like names")));
            }
            let value =
                self.vault.resolve(&Ref::new(RefKind::Secret, name)).or_exit(Exit::Internal)?;
            own.change(|vault, _| vault.set_secret(name, &value.into(), clock::now()))?;
        }
        Ok(())
    }
}

/// Copies the value at a path of keys, if there is one.
fn copy(from: &Table, to: &mut Table, path: &[&str]) {
    let Some((key, rest)) = path.split_first() else { return };
    match (from.get(*key), rest) {
        (Some(value), []) => drop(to.insert((*key).to_owned(), value.clone())),
        (Some(Value::Table(from)), _) => {
            if let Value::Table(to) = to.entry(*key).or_insert_with(|| Table::new().into()) {
                copy(from, to, rest);
            }
        }
        _ => {}
    }
}

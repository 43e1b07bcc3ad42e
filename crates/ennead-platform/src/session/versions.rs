//! Refuses a command if the platform runs a version of ennead that the command cannot work with.

use std::collections::BTreeMap;
use std::sync::Once;

use ennead_hcloud::Client;
use ennead_host::clock;
use ennead_model::CloudInventory;
use ennead_model::inventory::{LABEL_MAINTENANCE, LOST};
use ennead_planner::plan::objects::{LABEL_MANAGED_BY, LABEL_PLATFORM, MANAGED_BY};
use ennead_planner::version::{Difference, Mismatch, Versions};
use ennead_spec::Spec;
use ennead_terminal::error::CommandError;
use ennead_terminal::ui;
use ennead_vault::Vault;

use super::{OperatorVault, Purpose, Session, own_clock};
use crate::{Global, VersionRule};

impl Session {
    /// Fails unless the command may go on with these servers. Every way to a node passes here.
    pub(super) fn require_version(&self, cloud: &CloudInventory) -> Result<(), CommandError> {
        static WARNED: Once = Once::new();

        let servers = cloud.servers.values().filter_map(|it| versions_in_use(&it.labels));
        let Some(mismatch) = Versions::together(servers).and_then(Versions::mismatch) else {
            return Ok(());
        };

        let (platform, rule) = (&self.spec.platform, self.global.version_rule);
        judge(platform, rule, &mismatch)?;
        if rule == VersionRule::Emergency {
            WARNED.call_once(|| {
                let word = ui::paint("warning", ui::Tone::Warn);
                ui::say(format!(
                    "{word}: {platform} {}; run `ennead up` afterwards",
                    mismatch.what
                ));
            });
        }
        Ok(())
    }
}

/// Opens the vault. A command that is refused does not write it: the platform's own version might
/// not read it afterwards.
pub(super) async fn open_vault(
    global: &Global,
    spec: &Spec,
    client: &Client,
    vault: &mut OperatorVault,
    purpose: Purpose,
) -> Result<Vault, CommandError> {
    if purpose == Purpose::Change {
        require_without_vault(client, &spec.platform, global.version_rule).await?;
        // Opening renews certificates, which this clock dates.
        own_clock::require_right(clock::now(), client.last_date().as_deref())?;
    }

    let error = match vault.open_for(purpose) {
        Ok(vault) => return Ok(vault),
        Err(error) => error,
    };
    // The vault of another version may look damaged.
    match require_without_vault(client, &spec.platform, VersionRule::Upgrade).await {
        Ok(()) => Err(error),
        Err(refused) => Err(error.hint(format!("{}; {}", refused.message, refused.hints.concat()))),
    }
}

/// Like [`Session::require_version`], but needs no vault. Succeeds if the cloud does not answer:
/// the command asks again before it reaches a node.
async fn require_without_vault(
    client: &Client,
    platform: &str,
    rule: VersionRule,
) -> Result<(), CommandError> {
    let ours = format!("{LABEL_MANAGED_BY}={MANAGED_BY},{LABEL_PLATFORM}={platform}");
    let servers = client.servers(&ours).await.unwrap_or_default();
    let servers = servers.iter().filter_map(|it| versions_in_use(&it.labels));
    let mismatch = Versions::together(servers).and_then(Versions::mismatch);
    mismatch.map_or(Ok(()), |mismatch| judge(platform, rule, &mismatch))
}

/// The servers of a lost site miss upgrades, and get theirs when they rejoin.
fn versions_in_use(labels: &BTreeMap<String, String>) -> Option<Versions> {
    let is_lost = labels.get(LABEL_MAINTENANCE).is_some_and(|it| it == LOST);
    (!is_lost).then(|| Versions::of_server(labels, None))
}

fn judge(platform: &str, rule: VersionRule, mismatch: &Mismatch) -> Result<(), CommandError> {
    let hint = match (rule, mismatch.difference) {
        (VersionRule::Any, _)
        | (VersionRule::Upgrade | VersionRule::Emergency, Difference::Upgradable) => return Ok(()),
        // A platform in trouble must not have to be upgraded first.
        (VersionRule::Emergency, Difference::TooOld) => {
            format!("install ennead {}, and run the same command with it", mismatch.newest)
        }
        (VersionRule::Same | VersionRule::Upgrade | VersionRule::Emergency, _) => {
            mismatch.hint.clone()
        }
    };
    Err(CommandError::blocked(format!("{platform} {}", mismatch.what)).hint(hint))
}

#[cfg(test)]
mod tests {
    use ennead_planner::version::Version;

    use super::*;

    #[test]
    fn no_emergency_waits_for_up() {
        let hint = |rule, difference| {
            let (newest, hint) = (Version::new(0, 5, 0), "up".to_owned());
            let mismatch = Mismatch { difference, newest, what: String::new(), hint };
            judge("shop", rule, &mismatch).err().map(|error| error.hints.concat())
        };

        assert_eq!(hint(VersionRule::Emergency, Difference::Upgradable), None);
        assert!(hint(VersionRule::Emergency, Difference::TooOld).unwrap().contains("0.5.0"));
        assert!(hint(VersionRule::Emergency, Difference::Newer).is_some());
        assert_eq!(hint(VersionRule::Same, Difference::Upgradable).unwrap(), "up");
    }
}

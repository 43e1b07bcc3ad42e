//! WireGuard's keys, and how they are replaced.
//!
//! Nodes of different sites are connected twice, through two interfaces with keys of their own.
//! They accept packets from both and send through one. In the phases of replacing the CA:
//!
//! ```text
//! introduced   the idle interface gets new keys
//! switched     nodes send through it
//! single       the other one, idle now, gets new keys
//! ```
//! So nodes that are one phase apart agree on the keys of every interface that one of them sends
//! through. The VPN's gateways have separate keys, because people's profiles contain them.

use ennead_components::wireguard::INTERFACES;
use ring::hmac::{HMAC_SHA256, Key, sign};
use serde::{Deserialize, Serialize};

use crate::ca_rotation::TrustPhase;
use crate::contents::{KeyPair, Secret, Vault};
use crate::keys::{random_text, wireguard_key_pair_of};

/// The seeds from which all nodes' keys are derived once they have been replaced. Until then, each
/// node's first key serves `wg0` and the VPN, and is the seed for `wg1`.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Seeds {
    /// For each of the [`INTERFACES`].
    tunnels: [Option<Secret>; 2],
    is_second_in_use: bool,
    vpn: Option<Secret>,
}

impl Seeds {
    pub(super) fn is_empty(&self) -> bool {
        self.tunnels.iter().all(Option::is_none) && !self.is_second_in_use && self.vpn.is_none()
    }

    pub(super) fn in_use(&self) -> &'static str {
        INTERFACES[usize::from(self.is_second_in_use)]
    }

    pub(super) fn advance(&mut self, phase: TrustPhase) {
        if phase == TrustPhase::Switched {
            self.is_second_in_use = !self.is_second_in_use;
        } else {
            self.tunnels[usize::from(!self.is_second_in_use)] = Some(Secret::new(random_text()));
        }
    }
}

impl Vault {
    /// Gives the VPN's gateways new keys. Every profile then needs their new public keys.
    pub fn rotate_vpn_keys(&mut self) {
        self.wireguard_seeds.vpn = Some(Secret::new(random_text()));
    }

    /// Returns the names of all keys: `INTERFACE/NODE` for tunnels, and `NODE` for the VPN.
    pub(super) fn wireguard_names(&self) -> Vec<String> {
        let mut names = Vec::new();
        for node in self.wireguard.keys() {
            names.push(node.to_string());
            names.extend(INTERFACES.map(|interface| format!("{interface}/{node}")));
        }
        names
    }

    pub(super) fn wireguard_key(&self, name: &str) -> Option<KeyPair> {
        let Seeds { tunnels: [first, second], vpn, .. } = &self.wireguard_seeds;
        let own = self.wireguard.get(name.rsplit('/').next()?)?;
        let seed = match name.split_once('/') {
            None => vpn.as_ref(),
            Some((interface, _)) if interface == INTERFACES[0] => first.as_ref(),
            Some((interface, _)) if interface == INTERFACES[1] => {
                second.as_ref().or(Some(&own.private))
            }
            Some(_) => return None,
        };

        let Some(seed) = seed else { return Some(own.clone()) };
        let bytes = sign(&Key::new(HMAC_SHA256, seed.expose().as_bytes()), name.as_bytes());
        Some(wireguard_key_pair_of(bytes.as_ref().try_into().ok()?))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Requirements, Rollout};

    fn key(vault: &Vault, name: &str) -> String {
        vault.wireguard_key(name).unwrap().public
    }

    #[test]
    fn neighbouring_phases_share_the_tunnels_in_use_and_three_replace_all_keys() {
        let now = "2026-11-23T12:00:00Z".parse().unwrap();
        let wanted = Requirements::nothing("demo", ["a", "b"].map(|it| it.parse().unwrap()));
        let mut vault = Vault::new();
        vault.ensure(&wanted, now).unwrap();
        // Running platforms have this key in `wg0` and in people's profiles.
        let first = vault.wireguard["a"].public.clone();
        assert_eq!(key(&vault, "wg0/a"), first);

        for _ in 0..2 {
            let leaked: Vec<_> = vault.wireguard_names().iter().map(|it| key(&vault, it)).collect();
            for _ in 0..3 {
                let before = vault.clone();
                vault.advance_trust(&wanted, &Rollout::Everywhere, now).unwrap();
                for sender in [&before, &vault] {
                    let name = format!("{}/a", sender.wireguard_seeds.in_use());
                    assert_eq!(key(&before, &name), key(&vault, &name));
                }
            }
            assert!(["wg0/a", "wg1/a"].iter().all(|name| !leaked.contains(&key(&vault, name))));
            assert_ne!(key(&vault, "wg0/a"), key(&vault, "wg0/b"));
        }

        assert_eq!(key(&vault, "a"), first);
        let before = vault.clone();
        vault.rotate_vpn_keys();
        assert_ne!(key(&vault, "a"), first);
        assert_eq!(key(&vault, "wg0/a"), key(&before, "wg0/a"));
    }
}

//! All secret texts of a vault, to keep them out of reports.

use ennead_model::{Ref, RefKind};

use crate::contents::Vault;

impl Vault {
    /// Returns every secret value by its reference or name: passwords, private keys, the salt.
    /// Certificates and public keys are not secrets.
    pub fn secret_texts(&self) -> Vec<(String, secrecy::SecretString)> {
        let mut texts = Vec::new();
        for (kind, _) in RefKind::ALL {
            let is_secret = matches!(
                kind,
                RefKind::Secret
                    | RefKind::Scram
                    | RefKind::Key
                    | RefKind::WgPrivate
                    | RefKind::HostKey
            );
            for name in self.names(kind).into_iter().filter(|_| is_secret) {
                if let Some(value) = self.value(kind, &name) {
                    texts.push((Ref::new(kind, name).to_string(), value.into_owned().into()));
                }
            }
        }

        for earlier in self.passphrases().into_iter().skip(1) {
            texts.push((format!("{earlier:?}"), earlier.value.into()));
        }
        texts.push(("the salt".to_owned(), self.salt.expose().to_owned().into()));
        texts.extend(self.operator_key().map(|key| ("the operator's key".to_owned(), key)));

        let authorities = self.authority.iter().chain(self.overlap.iter().map(|it| &it.other));
        texts.extend(authorities.map(|authority| {
            let name = format!("the key of CA {}", authority.number);
            (name, authority.key.expose().to_owned().into())
        }));
        texts
    }
}

//! The former passwords of databases and caches, which work until no replica has them.

use ennead_components::SecretKind;
use ennead_components::kubernetes::apps::is_database_secret;
use ennead_components::valkey::is_cache_secret;

use crate::contents::{Password, Secret, Vault};

/// Returns whether applications log in with a secret, and keep it until they are deployed again.
pub fn is_login(name: &str, kind: &SecretKind) -> bool {
    is_cache_secret(name, kind) || is_database_secret(name, kind)
}

impl Password {
    pub(super) fn keep_former(&mut self, value: Secret) {
        self.earlier.splice(0..0, self.other.replace(value));
    }

    pub(super) fn forget_former(&mut self) {
        self.other = None;
        self.earlier.clear();
    }
}

impl Vault {
    /// Returns the former values of a database's or a cache's password, the newest first.
    pub fn former_values(&self, name: &str) -> Vec<&str> {
        let password = self.secrets.get(name).filter(|it| is_login(name, &it.kind));
        let former = password.into_iter().flat_map(|it| it.other.iter().chain(&it.earlier));
        former.map(Secret::expose).collect()
    }

    /// Forgets them, because replicas have the value of `deployed`. Keeps them if the password has
    /// changed again since.
    pub fn forget_former_values(&mut self, name: &str, deployed: &Self) {
        let deployed = deployed.secrets.get(name).map(|it| it.value.expose());
        if let Some(password) = self.secrets.get_mut(name)
            && is_login(name, &password.kind)
            && deployed == Some(password.value.expose())
        {
            password.forget_former();
        }
    }
}

#[cfg(test)]
mod tests {
    use ennead_model::RefKind;

    use super::*;
    use crate::Requirements;

    #[test]
    fn every_password_that_a_replica_may_have_works_until_it_is_forgotten() {
        let now = "2026-11-23T12:00:00Z".parse().unwrap();
        let mut wanted = Requirements::nothing("demo", []);
        wanted.secrets.insert("cache-shop".to_owned(), String::new().into());
        let mut vault = Vault::new();
        vault.ensure(&wanted, now).unwrap();
        let value = |vault: &Vault, kind| vault.value(kind, "cache-shop").unwrap().into_owned();

        let first = value(&vault, RefKind::Secret);
        vault.rotate_secret("cache-shop", now).unwrap();
        let (second, deployed) = (value(&vault, RefKind::Secret), vault.clone());
        vault.rotate_secret("cache-shop", now).unwrap();
        vault.forget_former_values("cache-shop", &deployed);
        assert_eq!(value(&vault, RefKind::OtherSecret), format!("{second} >{first}"));

        vault.forget_former_values("cache-shop", &vault.clone());
        assert_eq!(value(&vault, RefKind::OtherSecret), value(&vault, RefKind::Secret));
    }
}

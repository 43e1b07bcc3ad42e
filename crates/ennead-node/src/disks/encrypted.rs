//! The encrypted directory of a file system, and how its key is sealed and unsealed.
//!
//! The key is in the directory itself. Sealed copies are stored next to the directory: one sealed
//! with the recovery key, and one sealed by `clevis` for each helper. A helper is another node,
//! whose `tang` must take part in unsealing. Running nodes have these files: keep their names and
//! formats.

use std::time::Duration;

use base64::Engine as _;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use camino::{Utf8Path, Utf8PathBuf};
use ennead_components::disks::Helper;
use ennead_host::clock::timeout;
use ennead_host::{Command, Host, files};
use ennead_model::sha256_hex;
use rustix::io::Errno;
use serde_json::json;
use sha2::{Digest as _, Sha256};
use tokio::net::TcpStream;

use super::cannot;
use super::fscrypt::{self, Key};
use crate::problem::{Problem, chain};

const CONNECT_DEADLINE: Duration = Duration::from_secs(2);
const UNSEAL_DEADLINE: Duration = Duration::from_secs(20);

pub(crate) struct EncryptedDir<'a> {
    host: &'a dyn Host,
    /// Contains the directory and its seals.
    pub(super) root: &'a Utf8Path,
    path: Utf8PathBuf,
    seals: Utf8PathBuf,
}

impl<'a> EncryptedDir<'a> {
    pub(crate) fn new(host: &'a dyn Host, root: &'a str) -> Self {
        let root = Utf8Path::new(root);
        Self { host, root, path: root.join("encrypted"), seals: root.join("seals") }
    }

    pub(crate) fn exists(&self) -> Result<bool, Problem> {
        Ok(files::exists(&self.path)?)
    }

    /// While the directory is locked, the names of its files are encrypted too.
    pub(crate) fn is_unlocked(&self) -> bool {
        self.path.join("key").exists()
    }

    /// Creates the directory with a new key. It gets its final name only once the recovery key can
    /// unlock it.
    pub(crate) async fn create(&self, recovery_key: &str) -> Result<(), Problem> {
        let (root, staging) = (self.root, self.root.join("encrypted.new"));
        for dir in [&staging, &self.seals] {
            files::remove_all(dir)?;
            files::make_private_directory(dir)?;
        }

        let key: Key = rand::random();
        match fscrypt::add_key(root, &key).and_then(|id| fscrypt::encrypt(&staging, id)) {
            Ok(()) => {}
            Err(Errno::OPNOTSUPP | Errno::NOTTY) => {
                return Err(Problem::new(format!(
                    "the file system of {root} cannot encrypt: it has to be ext4. In the lab, run \
                     `ennead lab up --own-disks`, then `ennead node replace` for each node"
                )));
            }
            Err(error) => return Err(cannot("encrypt", &staging, error)),
        }

        files::write_private(&staging.join("key"), key)?;
        self.seal_for_recovery(&staging.join("key"), recovery_key).await?;

        let rename = ["--no-target-directory", staging.as_str(), self.path.as_str()];
        self.host.run_ok(&Command::new("mv").args(rename)).await?;
        self.host.run_ok(&Command::new("sync").arg(root.as_str())).await?;
        Ok(())
    }

    /// Unlocks the directory with the recovery key, or else with the first helper that can.
    pub(crate) async fn unlock(
        &self,
        helpers: &[Helper],
        recovery_key: Option<&str>,
    ) -> Result<(), Problem> {
        if let Some(recovery_key) = recovery_key
            && !self.is_unlocked()
        {
            // After a rotation this fails, and only the helpers can unlock it.
            self.log_failure(self.unlock_with_recovery_key(recovery_key).await);
        }

        let seals = files::list(&self.seals)?;
        for helper in helpers {
            let prefix = format!("{}-", helper.address);
            for name in seals.iter().filter(|name| name.starts_with(&prefix)) {
                if !self.is_unlocked() && answers(helper).await {
                    let decrypt = clevis(&self.seals.join(name)).arg("decrypt");
                    self.log_failure(self.try_key(&decrypt.deadline(UNSEAL_DEADLINE)).await);
                }
            }
        }

        if self.is_unlocked() {
            return Ok(());
        }

        let names: Vec<&str> = helpers.iter().map(|helper| helper.name.as_str()).collect();
        let (root, names) = (self.root, names.join(", "));
        let advice = if recovery_key.is_some() {
            "the recovery key does not fit; if it was rotated, run `ennead up --allow-older` with the previous secrets"
        } else {
            "`ennead up` unlocks it with the recovery key"
        };
        Err(Problem::new(format!(
            "{root} is locked, and none of {names} could unlock it: {advice}"
        )))
    }

    /// Unlocks the directory without helpers. The error is the cause alone, without advice.
    pub(crate) async fn unlock_with_recovery_key(&self, recovery_key: &str) -> Result<(), String> {
        let seal = self.seals.join("recovery");
        self.try_key(&jose("dec", recovery_key).args(["-i", seal.as_str()])).await
    }

    /// Unlocks the directory with the key that a command prints.
    async fn try_key(&self, unseal: &Command) -> Result<(), String> {
        let output = self.host.run_ok(unseal).await.map_err(|error| chain(&error))?;
        // These bytes may be part of the key, so they stay out of the error.
        let key = Key::try_from(output.stdout)
            .map_err(|bytes| format!("`{unseal}` printed {} bytes, not a key", bytes.len()))?;
        fscrypt::add_key(self.root, &key)
            .map_err(|error| format!("the kernel refuses the key: {error}"))?;

        if !self.is_unlocked() {
            return Err("the kernel has the key, but the directory is still locked".to_owned());
        }
        Ok(())
    }

    /// A failed attempt only means that the directory stays locked.
    fn log_failure(&self, attempt: Result<(), String>) {
        if let Err(why) = attempt {
            tracing::warn!("an attempt to unlock {} failed: {why}", self.root);
        }
    }

    /// Seals the key for recovery and for each helper that answers. Then removes the seals of
    /// former helpers.
    pub(super) async fn seal(&self, helpers: &[Helper], recovery_key: &str) -> Result<(), Problem> {
        let key = self.path.join("key");
        self.seal_for_recovery(&key, recovery_key).await?;

        for helper in self.helpers_without_seal(helpers).await {
            let pin = json!({ "url": format!("http://{}:{}", helper.address, helper.port) });
            let encrypt = clevis(&key).args(["encrypt", "tang", &pin.to_string(), "-y"]);
            files::write_private(&self.seal_of(helper), self.host.run_ok(&encrypt).await?.stdout)?;
        }

        let wanted: Vec<Utf8PathBuf> = helpers.iter().map(|helper| self.seal_of(helper)).collect();
        if !wanted.iter().any(|seal| seal.exists()) {
            return Err(Problem::new(
                "no other node answers, so this one could not start by itself: see `ennead status`",
            ));
        }

        for name in files::list(&self.seals)? {
            let seal = self.seals.join(&name);
            if name != "recovery" && !wanted.contains(&seal) {
                files::remove(&seal)?;
            }
        }
        Ok(())
    }

    /// Returns the helpers that answer, but cannot unlock the directory yet.
    pub(super) async fn helpers_without_seal<'h>(&self, helpers: &'h [Helper]) -> Vec<&'h Helper> {
        let mut lacking = Vec::new();
        for helper in helpers {
            if !self.seal_of(helper).exists() && answers(helper).await {
                lacking.push(helper);
            }
        }
        lacking
    }

    async fn seal_for_recovery(&self, key: &Utf8Path, recovery_key: &str) -> Result<(), Problem> {
        let encrypt = jose("enc", recovery_key).args(["--compact", "-I", key.as_str()]);
        let seal = self.host.run_ok(&encrypt).await?.stdout;
        Ok(files::write_private(&self.seals.join("recovery"), seal)?)
    }

    fn seal_of(&self, helper: &Helper) -> Utf8PathBuf {
        self.seals.join(format!("{}-{:.12}", helper.address, sha256_hex(&helper.generation)))
    }
}

/// Returns `jose jwe enc` or `dec` with the recovery key. The recovery key is random, so a plain
/// digest is enough to derive the AES key.
fn jose(verb: &str, recovery_key: &str) -> Command {
    let digest = BASE64_URL_SAFE_NO_PAD.encode(Sha256::digest(recovery_key));
    let key = json!({ "kty": "oct", "alg": "A256KW", "k": digest });
    Command::new("jose").args(["jwe", verb, "-k", "-"]).stdin(key.to_string())
}

/// Returns `clevis` with a file as its standard input.
fn clevis(input: &Utf8Path) -> Command {
    Command::new("sh").args(["-c", r#"exec clevis "$@" < "$0""#, input.as_str()])
}

async fn answers(helper: &Helper) -> bool {
    let connection = timeout(CONNECT_DEADLINE, TcpStream::connect((helper.address, helper.port)));
    matches!(connection.await, Some(Ok(_)))
}

#[cfg(test)]
mod tests {
    use ennead_host::FakeHost;

    use super::*;

    #[tokio::test]
    async fn a_failed_unlock_names_its_cause_and_no_key() {
        let host = FakeHost::new("node").answer("jose", 0, "short");
        let dir = EncryptedDir::new(&host, "/nowhere");

        let why = dir.unlock_with_recovery_key("secret").await.unwrap_err();
        assert!(why.ends_with("printed 5 bytes, not a key"), "{why}");
        assert!(!why.contains("short") && !why.contains("A256KW"), "{why}");
    }
}

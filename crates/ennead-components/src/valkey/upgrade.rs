//! Upgrades a platform whose caches were databases of one shared Valkey.
//!
//! Each node starts its new instances, and then stops its shared one. The node with the shared
//! primary comes last, and first copies the keys. Pods reach the new instances only after that,
//! because `kubelet`, which gives them the new host name, comes later. The shared data is never
//! changed, so a copy can start again.

use std::time::Duration;

use ennead_host::Command;

use super::Cache;
use super::apply::role;
use super::instance::{Local, client, failure};
use super::plan::PASSWORD_PATH;
use crate::component::ComponentError;

/// The shared Valkey.
pub(super) const SHARED: Cache = Cache { name: String::new(), port: 6379 };
pub(super) const ROLE_PATH: &str = "/var/lib/valkey/role.conf";
/// Its users and their databases. A node has been upgraded once this file is gone.
const USERS_PATH: &str = "/etc/valkey/users.acl";

/// Timeout for one batch of keys, and for replicas to receive the last one.
const BATCH_DEADLINE: Duration = Duration::from_mins(5);

/// Copies a batch of keys with their TTLs, and returns the next cursor. Keys are binary, so they
/// stay inside Valkey. Arguments: cursor, address, port, password.
const COPY: &str = "local found = server.call('SCAN', ARGV[1], 'COUNT', 2000)
if #found[2] > 0 then
  server.call('MIGRATE', ARGV[2], ARGV[3], '', 0, 60000, 'COPY', 'REPLACE',
    'AUTH2', 'admin', ARGV[4], 'KEYS', unpack(found[2]))
end
return found[1]";

pub(super) fn shared_only() -> Vec<Cache> {
    vec![SHARED]
}

/// Prepares the shared instance for a restart. Saves its role, which Sentinel is about to forget.
pub(super) async fn keep_role(local: &Local<'_>) -> Result<bool, ComponentError> {
    let users = local.read(USERS_PATH).await?;
    if users.is_empty() {
        return Ok(false);
    }

    // Valkey replays transactions as this user, and would drop them without these permissions.
    // Nobody can log in as this user.
    let others = users.lines().filter(|line| !line.starts_with("user default "));
    let users: Vec<&str> = others.chain(["user default off ~* &* +@all\n"]).collect();
    local.write(USERS_PATH, users.join("\n")).await?;

    if let Ok(info) = local.inspect_own(&SHARED).await {
        local.write(ROLE_PATH, role(&SHARED, info.source)).await?;
    }
    Ok(false)
}

/// Makes this node's shared instance the one whose keys are copied, after the primary was lost.
pub(super) async fn promote(local: &Local<'_>) -> Result<bool, ComponentError> {
    let promote = client(local.nodes.own, SHARED.port).args(["REPLICAOF", "NO", "ONE"]);
    local.require(promote, "the shared Valkey did not become the primary").await?;
    keep_role(local).await
}

/// Copies each cache's keys to its own primary, if this node has the shared primary.
pub(super) async fn copy_keys(local: &Local<'_>, memory_mib: u64) -> Result<bool, ComponentError> {
    let users = local.read(USERS_PATH).await?;
    if users.is_empty() {
        return Ok(false);
    }

    let is_primary = match local.inspect_own(&SHARED).await {
        // It may have the last copy of the keys.
        Ok(info) if !info.is_primary && !info.follows => {
            return Err(ComponentError::Advice {
                component: super::NAME,
                what: "the shared Valkey has lost its primary, so nobody would copy its keys"
                    .to_owned(),
                hint: "bring the primary back, or run `ennead node act valkey promote-shared` on \
                       this node; then run `ennead up` again",
            });
        }
        Ok(info) => info.is_primary,
        Err(_) if !local.read(ROLE_PATH).await?.is_empty() => false,
        Err(error) => {
            return Err(ComponentError::Advice {
                component: super::NAME,
                what: format!("the shared Valkey has the keys, but does not answer: {error}"),
                hint: "run `systemctl start valkey-server` on the node, then `ennead up` again",
            });
        }
    };

    if is_primary {
        for cache in &local.nodes.caches {
            if let Some(database) = database(&users, cache) {
                copy_cache(local, cache, database, memory_mib).await?;
            }
        }

        let sync = Command::new("sync").args(["--file-system", "/var/lib/valkey"]);
        local.host.run_ok(&sync.deadline(BATCH_DEADLINE)).await?;
    }

    local.host.remove(USERS_PATH.into()).await?;
    Ok(true)
}

/// Returns the number of a cache's database in the shared Valkey.
fn database<'a>(users: &'a str, cache: &Cache) -> Option<&'a str> {
    let start = format!("user app-{} ", cache.name);
    let rules = users.lines().find_map(|line| line.strip_prefix(&start))?;
    rules.split(' ').find_map(|rule| rule.strip_prefix("+select|"))
}

async fn copy_cache(
    local: &Local<'_>,
    cache: &Cache,
    database: &str,
    memory_mib: u64,
) -> Result<(), ComponentError> {
    let (own, group) = (local.nodes.own, cache.group());
    let is_own = local.inspect_own(cache).await?.is_primary;
    let primary = if is_own { own } else { local.primary(cache).await? };
    let set = async |command: Command, settings: &[&str]| {
        let command = command.args(["CONFIG", "SET"]).args(settings.iter().copied());
        local.require(command, &format!("the copy of {group} cannot change settings")).await
    };

    // Disconnects its clients. `MIGRATE` counts as a write, and uses TLS only with `tls-cluster`.
    let shared = || client(own, SHARED.port);
    local.run(shared().args(["ACL", "DELUSER", &format!("app-{}", cache.name)])).await?;
    set(shared(), &["min-replicas-to-write", "0", "tls-cluster", "yes"]).await?;

    // If the last attempt lacked memory, the other nodes get the new limit only after this one.
    for other in local.inspect_except(cache, own).await {
        set(client(other.address, cache.port), &["maxmemory", &format!("{memory_mib}mb")]).await?;
    }

    // Keys that do not fit must fail the copy, instead of evicting others.
    let allow = async |replicas: &str, policy: &str| {
        let settings = ["min-replicas-to-write", replicas, "maxmemory-policy", policy];
        set(client(primary, cache.port), &settings).await
    };
    allow("0", "noeviction").await?;

    let password = local.read(PASSWORD_PATH).await?;
    let mut cursor = 0_u64;
    loop {
        let arguments = [cursor.to_string(), primary.to_string(), cache.port.to_string()];
        let batch = shared().args(["-n", database, "-x", "EVAL", COPY, "0"]).args(arguments);
        let batch = batch.stdin(password.trim().to_owned()).deadline(BATCH_DEADLINE);
        let answer = local.host.run_ok(&batch).await?.stdout_text();

        cursor = answer.trim().parse().map_err(|_| not_copied(cache, answer.trim()))?;
        if cursor == 0 {
            break;
        }
    }
    allow(&local.nodes.replicas_least.to_string(), "volatile-lru").await?;

    let info = local.inspect(cache, primary).await?;
    if !info.is_primary {
        return Err(not_copied(cache, "its primary has changed"));
    }

    // Only keys without a TTL can be compared: the others may expire at any time.
    let keyspace = async |command: Command| local.run(command.args(["INFO", "keyspace"])).await;
    let had = lasting_keys(&keyspace(shared()).await?, database);
    let has = lasting_keys(&keyspace(client(primary, cache.port)).await?, "0");
    if has < had {
        return Err(not_copied(cache, &format!("{has} of {had} keys without a TTL have arrived")));
    }

    if info.replicas > 0 {
        local.wait_for_replicas(cache, primary, BATCH_DEADLINE).await?;
    }
    Ok(())
}

/// Counts the keys without a TTL, from a line such as `db0:keys=3,expires=1,avg_ttl=9`.
fn lasting_keys(keyspace: &str, database: &str) -> u64 {
    let start = format!("db{database}:keys=");
    let count = |line: &str| {
        let (keys, rest) = line.strip_prefix(&start)?.split_once(",expires=")?;
        keys.parse::<u64>().ok()?.checked_sub(rest.split(',').next()?.parse().ok()?)
    };
    keyspace.lines().find_map(count).unwrap_or_default()
}

fn not_copied(cache: &Cache, why: &str) -> ComponentError {
    let name = &cache.name;
    failure(format!(
        "the keys of {name} are kept, but were not copied to its own Valkey: {why}; run `ennead \
         up` again, with a higher `memory_mib` in [components.valkey] if it ran out of memory"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cache_gets_no_keys_of_one_whose_name_begins_like_its_own() {
        let users = "user app-shop-old on >x -select +select|7 -publish\n\
                     user app-shop on >y -select +select|1012 -publish\n";
        let of = |name: &str| database(users, &Cache::new(&name.parse().unwrap()));

        assert_eq!([of("shop"), of("shop-old"), of("sh")], [Some("1012"), Some("7"), None]);
        let keyspace = "db70:keys=9,expires=0,avg_ttl=0\r\ndb7:keys=3,expires=1,avg_ttl=9\r\n";
        assert_eq!(lasting_keys(keyspace, "7"), 2);
    }
}

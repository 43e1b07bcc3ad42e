//! Commands on a node: find the primary before a start, hand over before a stop, test instances.

use std::net::Ipv4Addr;
use std::time::Duration;

use ennead_host::clock::wait_until;
use ennead_host::{Command, Host};
use ennead_model::sha256_hex;
use futures::future::{join_all, try_join_all};

use super::action::Action;
use super::instance::{Local, client, failure, sentinel};
use super::plan::{NODES_PATH, SENTINEL_PATH, STATE_PATH};
use super::{Cache, NAME};
use crate::ComponentAction as _;
use crate::component::ComponentError;
use crate::home::Return;

/// Maximum time for which a primary pauses writes while a replica takes over. Measured: 1 to 3 s.
const HAND_OVER_DEADLINE: Duration = Duration::from_secs(10);
/// Initial pause between checks.
pub(super) const PAUSE: Duration = Duration::from_millis(100);

pub(super) async fn apply(
    host: &dyn Host,
    verb: &str,
    arguments: &serde_json::Value,
) -> Result<bool, ComponentError> {
    let action = Action::parse(verb, arguments)?;
    let needs_nothing =
        matches!(action, Action::Test | Action::HandOver(_) | Action::Leave | Action::StepDown);
    if needs_nothing && host.read(NODES_PATH.into()).await?.is_none() {
        // The component has left.
        return Ok(false);
    }

    let local = &Local::new(host).await?;
    let (own, caches) = (local.nodes.own, &local.nodes.caches);
    // A unit names its cache, which may have been removed since it started.
    let named = |name: &str| caches.iter().find(|cache| cache.name == name);

    match action {
        Action::Follow(name) => match named(&name) {
            Some(cache) => local.follow(cache).await,
            None => Ok(false),
        },
        Action::HandOver(name) => match named(&name) {
            Some(cache) => Ok(local.hand_over(cache, own).await?.is_some()),
            None => Ok(false),
        },
        Action::Leave => {
            any(caches, async |cache| Ok(local.hand_over(cache, own).await?.is_some())).await
        }
        Action::StepDown => any(caches, async |cache| local.step_down(cache).await).await,
        Action::Watch => local.watch().await,
        Action::StopUnused => local.stop_unused().await,
        Action::LoadUsers => any(caches, async |cache| local.load_users(cache).await).await,
        Action::ReturnHome(wanted) => {
            let away = join_all(caches.iter().map(|it| local.primary_away(it, &wanted))).await;
            wanted.when_settled(host, NAME, away.iter().any(Option::is_some)).await
        }
        Action::TakeOver(wanted) => {
            any(caches, async |cache| local.take_over(cache, &wanted).await).await
        }
        Action::Test => local.test().await.map(|()| false),
    }
}

/// Acts on all caches at once, and returns whether any has changed. A failure does not interrupt
/// the others.
async fn any<'a, F: Future<Output = Result<bool, ComponentError>>>(
    caches: &'a [Cache],
    act: impl Fn(&'a Cache) -> F,
) -> Result<bool, ComponentError> {
    let results = join_all(caches.iter().map(act)).await;
    results.into_iter().try_fold(false, |changed, result| Ok(changed | result?))
}

impl Local<'_> {
    /// Returns the node that should be a cache's primary, as this node is about to start.
    pub(super) async fn primary(&self, cache: &Cache) -> Result<Ipv4Addr, ComponentError> {
        let own = self.nodes.own;
        let others = self.inspect_except(cache, own).await;

        let state = self.read(STATE_PATH).await?;
        let is_member = |address: &Ipv4Addr| self.nodes.all.contains(address);
        let start = format!("sentinel monitor {} ", cache.group());
        let line = state.lines().find_map(|line| line.strip_prefix(&start));
        let saved = line.and_then(|line| line.split(' ').next()?.parse().ok()).filter(is_member);

        if let Some(known) = self.leader(&others).or(saved) {
            return Ok(known);
        }

        // A new cache reaches one node after another, and each node must make the same choice as
        // those before it. So must a node that replaces the primary.
        for other in &others {
            let chosen = match other.source {
                Some(source) => source,
                // A replica has the role of a primary while it sends its data to one.
                None => self.monitored_by(cache, other.address).await.unwrap_or(other.address),
            };
            if is_member(&chosen) {
                return Ok(chosen);
            }
        }
        Ok(self.nodes.all.first().copied().unwrap_or(own))
    }

    /// Returns the primary according to a node's Sentinel, if that answers.
    async fn monitored_by(&self, cache: &Cache, node: Ipv4Addr) -> Option<Ipv4Addr> {
        let ask = sentinel(node).args(["SENTINEL", "GET-MASTER-ADDR-BY-NAME", &cache.group()]);
        self.run(ask).await.ok()?.lines().next()?.parse().ok()
    }

    /// Writes Sentinel's initial settings if they have changed. Otherwise, Sentinel keeps what it
    /// has learned.
    async fn watch(&self) -> Result<bool, ComponentError> {
        let mut fresh = self.read(SENTINEL_PATH).await?;
        let mark = format!("# Made from {}\n", sha256_hex(&fresh));
        if self.read(STATE_PATH).await?.starts_with(&mark) {
            return Ok(false);
        }

        let caches = &self.nodes.caches;
        let primaries = try_join_all(caches.iter().map(|cache| self.primary(cache))).await?;
        for (cache, primary) in caches.iter().zip(primaries) {
            let monitor = format!("monitor {}", cache.group());
            fresh = fresh.replace(&format!("{monitor} PRIMARY"), &format!("{monitor} {primary}"));
        }

        self.write(STATE_PATH, mark + &fresh).await?;
        Ok(true)
    }

    /// Writes the role in which an instance starts. A former primary may be a replica now.
    async fn follow(&self, cache: &Cache) -> Result<bool, ComponentError> {
        self.keep_surviving_data(cache).await?;
        let primary = self.primary(cache).await?;
        let source = Some(primary).filter(|it| *it != self.nodes.own);

        self.write(&cache.role_path(), role(cache, source)).await?;
        Ok(true)
    }

    /// Stops the instances of caches that no application uses. Their data stays.
    async fn stop_unused(&self) -> Result<bool, ComponentError> {
        let find = ["/etc/valkey", "-maxdepth", "1", "-name", "valkey-*.conf", "-printf", "%f\\n"];
        let files = self.host.run_ok(&Command::new("find").args(find)).await?.stdout_text();
        let names =
            files.lines().filter_map(|it| it.strip_prefix("valkey-")?.strip_suffix(".conf"));
        let caches = names.filter_map(|name| Some(Cache::new(&name.parse().ok()?)));
        let unused: Vec<Cache> = caches.filter(|it| !self.nodes.caches.contains(it)).collect();

        // A new cache on an old cache's port would copy the keys from the old primary on another
        // node.
        let is_wanted = |port| self.nodes.caches.iter().any(|it| it.port == port);
        if let Some(Cache { name, port }) = unused.iter().find(|it| is_wanted(it.port)) {
            return Err(ComponentError::Advice {
                component: NAME,
                what: format!("a new cache has port {port}, which the cache {name} still uses"),
                hint: "give the new cache another name: cache = \"NAME\"",
            });
        }

        for cache in &unused {
            let disable = ["disable", "--now", "--quiet", "--", &cache.unit()];
            self.host.run_ok(&Command::new("systemctl").args(disable)).await?;

            // The settings are removed last, because an interrupted run finds the cache by them.
            for path in [cache.users_path(), cache.config_path()] {
                self.host.remove(path.as_str().into()).await?;
            }
        }
        Ok(!unused.is_empty())
    }

    /// Valkey does not tell with which password a client has logged in. So if the applications'
    /// user loses one, all its connections are closed.
    async fn load_users(&self, cache: &Cache) -> Result<bool, ComponentError> {
        let own = || client(self.nodes.own, cache.port);
        let running = self.run(own().args(["ACL", "LIST"])).await?;
        let is_revoked = loses_password(&running, &self.read(&cache.users_path()).await?);

        // One client sends both, so an interruption cannot leave only the first done.
        let close = if is_revoked { "CLIENT KILL USER default\n" } else { "" };
        let answers = self.run(own().stdin(format!("ACL LOAD\n{close}"))).await?;
        if answers.lines().next() != Some("OK") {
            let group = cache.group();
            return Err(failure(format!("{group} did not load its users: {}", answers.trim())));
        }
        Ok(is_revoked)
    }

    /// Promotes a replica that has all data, if `old` is a primary with replicas, and returns it.
    async fn hand_over(
        &self,
        cache: &Cache,
        old: Ipv4Addr,
    ) -> Result<Option<Ipv4Addr>, ComponentError> {
        if !self.inspect(cache, old).await.is_ok_and(|info| info.is_primary && info.replicas > 0) {
            return Ok(None);
        }

        let group = cache.group();
        let late = |why| failure(format!("no replica of {group} took over: {why}"));

        self.begin_failover(cache, old).await?;

        let leads = || async {
            let others = self.inspect_except(cache, old).await;
            self.leader(&others).ok_or("none is primary yet".to_owned())
        };
        Ok(Some(wait_until(HAND_OVER_DEADLINE, PAUSE, leads).await.map_err(late)?))
    }

    /// Pauses writes, and asks this node's Sentinel for a failover once the replicas have them all.
    async fn begin_failover(&self, cache: &Cache, old: Ipv4Addr) -> Result<(), ComponentError> {
        let group = cache.group();
        let pause = HAND_OVER_DEADLINE.as_millis().to_string();
        self.run(client(old, cache.port).args(["CLIENT", "PAUSE", &pause, "WRITE"])).await?;
        self.wait_for_replicas(cache, old, HAND_OVER_DEADLINE / 2).await?;

        let failover = sentinel(self.nodes.own).args(["SENTINEL", "FAILOVER", &group]);
        self.require(failover, &format!("Sentinel refused the failover of {group}")).await
    }

    /// Hands over from a node with a bad network. Its Sentinel may reach only one replica, which
    /// then takes no writes until this instance follows it. So this does not wait for the others.
    async fn step_down(&self, cache: &Cache) -> Result<bool, ComponentError> {
        let (own, group) = (self.nodes.own, cache.group());
        let successor = || async {
            let primary = self.monitored_by(cache, own).await;
            primary.filter(|it| *it != own).ok_or("its Sentinel names no other primary".to_owned())
        };

        // The Sentinels may have been faster.
        let info = self.inspect_own(cache).await?;
        if !info.is_primary || info.replicas == 0 || successor().await.is_ok() {
            return Ok(false);
        }

        self.begin_failover(cache, own).await?;
        // The pause must outlast the next wait: later writes would be lost.
        let pause = (HAND_OVER_DEADLINE * 3 / 2).as_millis().to_string();
        self.run(client(own, cache.port).args(["CLIENT", "PAUSE", &pause, "WRITE"])).await?;

        let late = |why| failure(format!("no replica of {group} took over: {why}"));
        let new = wait_until(HAND_OVER_DEADLINE, PAUSE, successor).await.map_err(late)?;
        self.demote(cache, own, new).await.map(|()| true)
    }

    /// Waits until the replicas have all of the primary's current data.
    async fn wait_for_replicas(
        &self,
        cache: &Cache,
        primary: Ipv4Addr,
        deadline: Duration,
    ) -> Result<(), ComponentError> {
        let last = self.inspect(cache, primary).await?.offset;
        let have_all = || async {
            let info = self.inspect(cache, primary).await.map_err(|error| error.to_string())?;
            if info.replicated >= last { Ok(()) } else { Err("one lacks writes".to_owned()) }
        };

        let late = |why| failure(format!("the replicas of {} are behind: {why}", cache.group()));
        wait_until(deadline, PAUSE, have_all).await.map_err(late)
    }

    /// Returns the primary, if it is outside the home site and all other instances follow it.
    async fn primary_away(&self, cache: &Cache, wanted: &Return) -> Option<Ipv4Addr> {
        let own = self.inspect_own(cache).await.ok().filter(|own| own.is_preferred)?;
        let followed = own.source.filter(|primary| !wanted.home.contains(primary))?;
        let info = self.inspect(cache, followed).await.ok()?;
        (info.is_primary && info.replicas + 1 == wanted.instances).then_some(followed)
    }

    /// Moves the primary's role to the home site.
    async fn take_over(&self, cache: &Cache, wanted: &Return) -> Result<bool, ComponentError> {
        let Some(old) = self.primary_away(cache, wanted).await else { return Ok(false) };
        let Some(new) = self.hand_over(cache, old).await? else { return Ok(false) };

        self.demote(cache, old, new).await.map(|()| true)
    }

    /// Makes the old primary follow. Sentinel would do this too, but only after the pause.
    pub(super) async fn demote(
        &self,
        cache: &Cache,
        old: Ipv4Addr,
        new: Ipv4Addr,
    ) -> Result<(), ComponentError> {
        let old = || client(old, cache.port);
        self.run(old().args(["REPLICAOF", &new.to_string(), &cache.port.to_string()])).await?;
        self.run(old().args(["CLIENT", "KILL", "TYPE", "normal"])).await?;
        self.run(old().args(["CLIENT", "UNPAUSE"])).await?;
        Ok(())
    }

    /// Checks that each instance is a primary or a connected replica, and that Sentinel answers.
    async fn test(&self) -> Result<(), ComponentError> {
        try_join_all(self.nodes.caches.iter().map(|cache| self.test_instance(cache))).await?;

        let output = self.run(sentinel(self.nodes.own).arg("PING")).await?;
        if output.trim() == "PONG" { Ok(()) } else { Err(failure("Sentinel does not answer")) }
    }

    async fn test_instance(&self, cache: &Cache) -> Result<(), ComponentError> {
        let own = self.inspect_own(cache).await?;
        let Some(source) = own.source.filter(|_| !own.follows) else { return Ok(()) };

        // Caches come and go on one node at a time, and only while the other nodes are healthy.
        let group = cache.group();
        let reply = self.run(sentinel(source).args(["SENTINEL", "MASTER", &group])).await;
        if reply.is_ok_and(|answer| answer.starts_with("ERR No such")) {
            return Ok(());
        }
        Err(failure(format!("the replica of {group} is not connected to its primary {source}")))
    }
}

/// Returns the settings that make an instance a replica of `source`, or else a primary.
fn role(cache: &Cache, source: Option<Ipv4Addr>) -> String {
    source.map_or_default(|source| format!("replicaof {source} {}\n", cache.port))
}

/// Returns whether the user `default` has a password in `running`, the output of `ACL LIST` with
/// digests, that it lacks in the file `wanted`.
fn loses_password(running: &str, wanted: &str) -> bool {
    let rules = |text: &str, sign: char| -> Vec<String> {
        let line = text.lines().find(|line| line.starts_with("user default ")).unwrap_or_default();
        line.split(' ').filter_map(|rule| rule.strip_prefix(sign)).map(str::to_owned).collect()
    };
    let kept: Vec<String> = rules(wanted, '>').iter().map(sha256_hex).collect();
    rules(running, '#').iter().any(|digest| !kept.contains(digest))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connections_are_closed_only_when_a_password_ends() {
        let running = format!("user admin on #00 ~*\nuser default on #{} ~*", sha256_hex("old"));
        assert!(!loses_password(&running, "user default on >new >old ~*"));
        assert!(loses_password(&running, "user default on >new >new ~*\nuser admin on >old"));
    }
}

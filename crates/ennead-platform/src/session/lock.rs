//! Prevents concurrent changes of a platform: with a lock on this machine, and with locks on some
//! nodes for operators on other machines. The kernel releases them when this process ends, even
//! after a crash.

use std::time::Duration;

use camino::Utf8Path;
use ennead_components::{home, kubernetes};
use ennead_host::clock::wait_until;
use ennead_host::files::FileLock;
use ennead_host::ssh::Conversation;
use ennead_host::store;
use ennead_host::{Command, clock, environment, files};
use ennead_model::{CloudInventory, Fleet, Node, NodeName};
use ennead_terminal::error::{CommandError, OrExit};
use ennead_terminal::exit_code::Exit;
use ennead_terminal::ui;
use futures::future::join_all;
use tokio::io::AsyncReadExt as _;

use super::Session;
use crate::paths;
use crate::progress::tell_while;

/// Timeout for `--wait`, which is longer than any change takes.
const WAIT_MAX: Duration = Duration::from_hours(2);
const PAUSE: Duration = Duration::from_millis(250);

const STAY: Duration = Duration::from_mins(10);

/// Number of nodes with a lock. There are several, so that one of them can reboot.
const NODES: usize = 3;

/// Prints `held`, and holds the lock until its standard input closes. If the lock is taken, prints
/// its holder. First waits for a primary that is returning to the home site.
const HOLD: &str = r#"[ ! -e "$4" ] || flock -w 25 "$4" true
exec 9>> "$1"
if flock -n 9; then printf %s "$3" > "$2"; echo held; exec cat > /dev/null
else cat "$2"; echo; fi"#;
const HELD: &str = "held\n";

/// Prevents other changes of the platform until it is dropped.
pub struct ChangeLock {
    _here: FileLock,
    on_nodes: Vec<Conversation>,
    /// Who holds it, and since when.
    who: String,
}

/// Why the lock was not taken.
#[derive(Debug)]
enum NotTaken {
    /// Who holds it, and since when.
    HeldBy(String),
    Failed(CommandError),
}

impl From<CommandError> for NotTaken {
    fn from(error: CommandError) -> Self {
        Self::Failed(error)
    }
}

impl Session {
    /// Takes the lock of a platform for a command.
    ///
    /// # Errors
    /// Somebody else is changing the platform. The error contains who, and since when. With `wait`,
    /// fails only after [`WAIT_MAX`].
    pub async fn lock(&self, command: &str, wait: bool) -> Result<ChangeLock, CommandError> {
        let time = clock::now().strftime("%Y-%m-%d %H:%M:%S UTC");
        let who = format!("`{command}` by {} since {time}", environment::person());
        let platform = &self.spec.platform;
        let busy = |holder: &str| {
            let message = format!("{platform} is being changed already: {holder}");
            CommandError::blocked(message)
                .hint("run the same command again when that change is finished; `up` and `down` can wait with --wait")
        };

        let holder = match self.try_lock(&who).await {
            Ok(lock) => return Ok(lock),
            Err(NotTaken::Failed(error)) => return Err(error),
            Err(NotTaken::HeldBy(holder)) if !wait => return Err(busy(&holder)),
            Err(NotTaken::HeldBy(holder)) => holder,
        };

        ui::say(format!("Waiting for {holder}."));
        let taken = wait_until(WAIT_MAX, PAUSE, || async {
            self.try_lock(&who).await.map_err(|why| match why {
                NotTaken::HeldBy(holder) => holder,
                NotTaken::Failed(error) => error.message,
            })
        });
        let taken = tell_while("waiting for another change to end", taken);
        taken.await.map_err(|late| busy(&late.last_seen))
    }

    /// Does some work, during which no primary returns to the home site by itself. If this process
    /// is killed, that restriction ends after [`STAY`].
    pub async fn keeping_primaries<T>(&self, work: impl Future<Output = T>) -> T {
        let fleet = &self.spec.fleet;
        let stay = async |time| {
            let nodes = fleet.nodes.values().filter(|node| home::may_take_over(fleet, node));
            let command = home::stay(time);
            // A node that does not answer moves nothing either.
            join_all(nodes.map(|node| self.pool.run(&node.name, &command))).await;
        };
        let renew = async {
            loop {
                clock::pause_for(STAY / 5).await;
                stay(STAY).await;
            }
        };

        stay(STAY).await;
        let done = tokio::select! { done = work => done, never = renew => never };
        stay(Duration::ZERO).await;
        done
    }

    /// Takes the lock on this machine, and on those nodes that answer. A new platform has no nodes
    /// yet.
    async fn try_lock(&self, who: &str) -> Result<ChangeLock, NotTaken> {
        let (path, holder) = paths::change_lock(&self.global, &self.spec);
        let here = lock_here(&path, &holder, who)?;

        let nodes = nodes_to_lock(&self.spec.fleet, &self.observe_cloud().await?.cloud);

        // Two operators who begin at the same moment may both be refused, but never both admitted.
        let answers = join_all(nodes.iter().map(|node| self.hold(node, who))).await;
        let mut on_nodes = Vec::new();
        for (child, answer) in answers.into_iter().flatten() {
            if answer != HELD {
                return Err(NotTaken::HeldBy(answer.trim_end().to_owned()));
            }
            on_nodes.push(child);
        }
        Ok(ChangeLock { _here: here, on_nodes, who: who.to_owned() })
    }

    /// Takes the lock again on a node that may have rebooted. The other nodes keep theirs, so that
    /// no waiting change gets in.
    pub(crate) async fn lock_again(
        &self,
        lock: &mut ChangeLock,
        node: &NodeName,
    ) -> Result<(), CommandError> {
        let taken = wait_until(WAIT_MAX, PAUSE, || async {
            match self.hold(node, &lock.who).await {
                Some((child, answer)) if answer == HELD => Ok(Some(child)),
                Some((_, holder)) if holder.trim_end() != lock.who => Err(holder),
                _ => Ok(None),
            }
        });
        let taken = tell_while("waiting for another change to end", taken).await;
        let busy = |late| CommandError::blocked(format!("{node} is being changed: {late}"));
        lock.on_nodes.extend(taken.map_err(busy)?);
        Ok(())
    }

    /// Starts [`HOLD`] on a node, and returns its first output; `None` if the node does not answer.
    async fn hold(&self, node: &NodeName, who: &str) -> Option<(Conversation, String)> {
        let arguments = [home::LOCK_PATH, home::HOLDER_PATH, who, home::STAY_PATH];
        let hold = Command::new("sh").args(["-c", HOLD, "sh"]).args(arguments);
        let mut child = self.pool.host(node).await.ok()?.spawn(&hold).await.ok()?;
        let mut output = [0; 512];
        let Ok(length @ 1..) = child.stdout.as_mut()?.read(&mut output).await else { return None };
        child.has_answered();
        Some((child, String::from_utf8_lossy(&output[..length]).into_owned()))
    }
}

fn lock_here(path: &Utf8Path, holder: &Utf8Path, who: &str) -> Result<FileLock, NotTaken> {
    // Also creates the directory.
    store::create(path, b"").or_exit(Exit::Internal)?;
    let Some(lock) = files::try_lock(path).or_exit(Exit::Internal)? else {
        let holder = files::read_text(holder).or_exit(Exit::Internal)?;
        let holder = holder.unwrap_or_else(|| "by another program here".to_owned());
        return Err(NotTaken::HeldBy(holder));
    };
    store::replace(holder, who.as_bytes()).or_exit(Exit::Internal)?;
    Ok(lock)
}

/// Returns the first running nodes, and the nodes that make changes themselves: deploy keys, and
/// instances that bring a primary home, take the lock of the node on which they run.
fn nodes_to_lock(fleet: &Fleet, cloud: &CloudInventory) -> Vec<NodeName> {
    let acts = |node: &Node| {
        node.components.contains(kubernetes::NAME) || home::may_take_over(fleet, node)
    };
    let running = cloud.servers.iter().filter(|(_, server)| server.is_running());
    let nodes = running.filter_map(|(name, _)| NodeName::new(name).ok()).enumerate();
    let nodes = nodes.filter(|(at, node)| *at < NODES || fleet.nodes.get(node).is_some_and(acts));
    nodes.map(|(_, node)| node).collect()
}

#[cfg(test)]
mod tests {
    use ennead_host::{Host as _, LocalHost};

    use super::*;
    use crate::testing::{dir, running, spec};

    #[test]
    fn a_second_change_on_this_machine_learns_who_holds_the_lock() {
        let (_guard, dir) = dir();
        let (path, holder) = (dir.join("new/lock"), dir.join("new/holder"));
        let _first = lock_here(&path, &holder, "Ann").unwrap();

        // Being refused must not make Bob the holder.
        for who in ["Bob", "Cay"] {
            let refused = lock_here(&path, &holder, who);
            assert!(matches!(refused, Err(NotTaken::HeldBy(holder)) if holder == "Ann"));
        }
    }

    #[tokio::test]
    async fn a_node_refuses_an_operator_while_a_deploy_key_holds_its_lock() {
        let (_guard, dir) = dir();
        let hold = async |lock: &str| {
            let [lock, holder, stay] =
                [lock, "holder", "stay"].map(|name| dir.join(name).into_string());
            let hold = Command::new("sh").args(["-c", HOLD, "sh", &lock, &holder, "Bob", &stay]);
            LocalHost::new("test").run(&hold).await.unwrap().stdout_text()
        };

        let _key = lock_here(&dir.join("taken"), &dir.join("holder"), "a key").unwrap();
        assert_eq!(hold("taken").await, "a key\n");
        assert_eq!(hold("free").await, HELD);
        assert_eq!(files::read_text(&dir.join("holder")).unwrap().unwrap(), "Bob");
    }

    #[test]
    fn the_first_running_nodes_are_locked_and_all_that_make_changes_themselves() {
        let spec = spec("");
        let mut cloud = running(&spec);
        let locked = |cloud: &CloudInventory, node: &str| {
            nodes_to_lock(&spec.fleet, cloud).iter().any(|locked| locked.as_str() == node)
        };

        assert!(locked(&cloud, "crm-app-hil-1"), "it is among the first");
        assert!(locked(&cloud, "crm-ctrl-ash-2"), "it serves deploy keys");
        assert!(!locked(&cloud, "crm-ctrl-hil-1"));

        for node in ["crm-app-ash-1", "crm-app-hil-1"] {
            cloud.servers.get_mut(node).unwrap().status = "off".to_owned();
        }
        assert!(!locked(&cloud, "crm-app-hil-1") && locked(&cloud, "crm-ctrl-hil-1"));
    }
}

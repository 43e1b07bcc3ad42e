//! Prevents concurrent changes of a platform: with a lock on this machine, and with locks on some nodes for operators
//! on other machines. The kernel releases them when this program ends, even after a crash.

use std::time::Duration;

use ennead_components::{home, kubernetes};
use ennead_host::clock::wait_until;
use ennead_host::files::FileLock;
use ennead_host::ssh::Conversation;
use ennead_host::{Command, clock, environment, files};
use ennead_model::{Node, NodeName};
use ennead_spec::store;
use futures::future::join_all;
use tokio::io::AsyncReadExt as _;

use super::Session;
use crate::error::{CommandError, OrExit};
use crate::exit_code::Exit;
use crate::progress::tell_while;
use crate::{paths, ui};

/// Timeout for `--wait`, which is longer than any change takes.
const WAIT_MAX: Duration = Duration::from_hours(2);
const PAUSE: Duration = Duration::from_millis(250);

const STAY: Duration = Duration::from_mins(10);

/// Number of nodes with a lock. There are several, so that one of them can reboot.
const NODES: usize = 3;

/// Prints `held`, and holds the lock until its standard input closes. If the lock is taken, prints its holder. A primary
/// that is just returning home is waited for.
const HOLD: &str = r#"[ ! -e "$4" ] || flock -w 25 "$4" true
exec 9>> "$1"
if flock -n 9; then printf %s "$3" > "$2"; echo held; exec cat > /dev/null
else cat "$2"; echo; fi"#;
const HELD: &str = "held\n";

/// Prevents other changes of the platform until it is dropped.
pub(crate) struct ChangeLock {
    _here: FileLock,
    _on_nodes: Vec<Conversation>,
}

impl Session {
    /// Takes the lock of a platform for a command.
    ///
    /// # Errors
    /// Somebody else is changing the platform. The error contains who, and since when. With `wait`, fails only after
    /// [`WAIT_MAX`].
    pub(crate) async fn lock(&self, command: &str, wait: bool) -> Result<ChangeLock, CommandError> {
        let time = clock::now().strftime("%Y-%m-%d %H:%M:%S UTC");
        let who = format!("`ennead {command}` by {} since {time}", environment::person());
        let platform = &self.spec.platform;
        let busy = |holder: &str| {
            let message = format!("{platform} is being changed already: {holder}");
            CommandError::new(Exit::Blocked, message)
                .hint("run the same command again when that change is finished; `up` and `down` can wait with --wait")
        };
        let holder = match self.try_lock(&who).await? {
            Ok(lock) => return Ok(lock),
            Err(holder) if !wait => return Err(busy(&holder)),
            Err(holder) => holder,
        };
        ui::say(format!("Waiting for {holder}."));
        let taken = wait_until(WAIT_MAX, PAUSE, || async {
            self.try_lock(&who).await.map_err(|error| error.message)?
        });
        let taken = tell_while("waiting for another change to end", taken);
        taken.await.map_err(|late| busy(&late.last_seen))
    }

    /// Does some work, during which no primary returns to the home site by itself. If this program is killed, that ends after
    /// [`STAY`].
    pub(crate) async fn keeping_primaries<T>(&self, work: impl Future<Output = T>) -> T {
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

    /// Takes the lock, or returns its holder.
    async fn try_lock(&self, who: &str) -> Result<Result<ChangeLock, String>, CommandError> {
        let (path, holder) = paths::change_lock(&self.global, &self.spec);
        // Also creates the folder.
        store::create(&path, b"").or_exit(Exit::Internal)?;
        let Some(here) = files::try_lock(&path).or_exit(Exit::Internal)? else {
            let known = files::read_text(&holder).or_exit(Exit::Internal)?;
            return Ok(Err(known.unwrap_or_else(|| "by another program here".to_owned())));
        };
        store::replace(&holder, who.as_bytes()).or_exit(Exit::Internal)?;
        let on_nodes = self.lock_nodes(who).await?;
        Ok(on_nodes.map(|on_nodes| ChangeLock { _here: here, _on_nodes: on_nodes }))
    }

    /// Takes the lock on the first nodes, except for those that do not answer. A new platform has no nodes yet.
    async fn lock_nodes(
        &self,
        who: &str,
    ) -> Result<Result<Vec<Conversation>, String>, CommandError> {
        let servers = self.observe_cloud().await?.cloud.servers;
        let running = servers.into_iter().filter(|(_, server)| server.is_running());
        let nodes = running.filter_map(|(name, _)| NodeName::new(name).ok()).enumerate();
        // Deploy keys, and instances that bring a primary home, take the lock of the node on which they run.
        let fleet = &self.spec.fleet;
        let acts = |node: &Node| {
            node.components.contains(kubernetes::NAME) || home::may_take_over(fleet, node)
        };
        let nodes =
            nodes.filter(|(at, node)| *at < NODES || fleet.nodes.get(node).is_some_and(acts));
        let nodes: Vec<NodeName> = nodes.map(|(_, node)| node).collect();
        // Connect in parallel, because a node that does not answer takes long.
        let hosts = join_all(nodes.iter().map(|node| self.pool.host(node))).await;
        let hold = Command::new("sh")
            .args(["-c", HOLD, "sh"])
            .args(home::CHANGE_LOCK)
            .args([who, home::STAY_PATH]);
        let mut held = Vec::new();
        for host in hosts.into_iter().flatten() {
            let Ok(mut talk) = host.spawn(&hold).await else { continue };
            let mut output = vec![0; 512];
            let Some(stdout) = talk.stdout.as_mut() else { continue };
            let Ok(length) = stdout.read(&mut output).await else { continue };
            if length == 0 {
                continue;
            }
            output.truncate(length);
            let output = String::from_utf8_lossy(&output).into_owned();
            if output != HELD {
                return Ok(Err(output.trim_end().to_owned()));
            }
            held.push(talk);
        }
        Ok(Ok(held))
    }
}

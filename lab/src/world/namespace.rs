//! Network namespaces of this machine, by name, and `ip` scripts in them.

use std::fs::File;
use std::net::{SocketAddr, TcpListener};
use std::os::fd::AsFd as _;

use camino::{Utf8Path, Utf8PathBuf};
use ennead_host::{Command, Host as _, LocalHost, files};
use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};

use super::cause::Cause;

/// Directory of named network namespaces, which `ip netns` uses too.
pub(crate) const DIR: &str = "/run/netns";

/// Returns the path of a namespace.
pub(crate) fn path(name: &str) -> Utf8PathBuf {
    Utf8Path::new(DIR).join(name)
}

/// Returns whether a namespace exists.
pub(crate) fn exists(name: &str) -> Result<bool, Cause> {
    Ok(files::exists(&path(name))?)
}

/// Returns the names of all namespaces that begin with a prefix.
pub(crate) fn list(prefix: &str) -> Result<Vec<String>, Cause> {
    let names = files::list(Utf8Path::new(DIR))?;
    Ok(names.into_iter().filter(|name| name.starts_with(prefix)).collect())
}

/// Runs `ip -batch` in the root namespace.
pub(crate) async fn script(lines: &[String]) -> Result<(), Cause> {
    batch(Command::new("ip").args(["-batch", "-"]), lines).await
}

/// Runs `ip -batch` in a namespace.
pub(crate) async fn script_in(name: &str, lines: &[String]) -> Result<(), Cause> {
    batch(Command::new("ip").args(["-n", name, "-batch", "-"]), lines).await
}

async fn batch(command: Command, lines: &[String]) -> Result<(), Cause> {
    let command = command.stdin(lines.join("\n") + "\n");
    LocalHost::new("lab").run_ok(&command).await?;
    Ok(())
}

/// Runs an `nft` script in a namespace, as one transaction.
pub(crate) async fn nft_in(name: &str, script: String) -> Result<(), Cause> {
    let net = format!("--net={}", path(name));
    let command = Command::new("nsenter").args([net.as_str(), "nft", "-f", "-"]).stdin(script);
    LocalHost::new("lab").run_ok(&command).await?;
    Ok(())
}

/// Removes a namespace; no-op if it does not exist. Its links, addresses, routes, rules and
/// connections disappear with the last process in it.
pub(crate) async fn remove(name: &str) -> Result<(), Cause> {
    if exists(name)? {
        let command = Command::new("ip").args(["netns", "delete", name]);
        LocalHost::new("lab").run_ok(&command).await?;
    }
    Ok(())
}

/// Opens a non-blocking listener in a namespace. A socket stays in the namespace in which it was
/// created.
pub(crate) async fn listen(name: &str, address: SocketAddr) -> Result<TcpListener, Cause> {
    let failed = move |error: std::io::Error| Cause(format!("listen on {address}: {error}"));
    let listener = inside(name, move || TcpListener::bind(address).map_err(failed)).await?;
    listener.set_nonblocking(true).map_err(failed)?;
    Ok(listener)
}

/// Runs a closure inside a namespace, on a separate thread.
#[expect(clippy::disallowed_methods, reason = "a namespace is entered by its file's descriptor")]
pub(crate) async fn inside<T: Send + 'static>(
    name: &str,
    work: impl FnOnce() -> Result<T, Cause> + Send + 'static,
) -> Result<T, Cause> {
    let path = path(name);
    let (sender, result) = tokio::sync::oneshot::channel();

    // Not on the runtime's thread pool, because this thread stays in the namespace until it ends.
    std::thread::spawn(move || {
        let enter = || {
            let file = File::open(&path).map_err(|error| Cause(format!("open {path}: {error}")))?;
            move_into_link_name_space(file.as_fd(), Some(LinkNameSpaceType::Network))
                .map_err(|error| Cause(format!("enter {path}: {error}")))
        };
        // The receiver may have been dropped.
        let _ = sender.send(enter().and_then(|()| work()));
    });
    result.await.map_err(|error| Cause::of(&error))?
}

//! The machine itself: operating system, memory, disk and the ennead binary on it.

use camino::Utf8Path;
use ennead_host::{Command, Host, environment, procfs};

use crate::problem::Problem;

pub(super) struct Machine {
    pub(super) ennead: String,
    pub(super) os: String,
    pub(super) memory_bytes: u64,
    pub(super) disk_free_bytes: u64,
    pub(super) disk_bytes: u64,
}

pub(super) async fn facts(host: &dyn Host) -> Result<Machine, Problem> {
    let os_release = host.read(Utf8Path::new("/etc/os-release")).await?.unwrap_or_default();

    let df = Command::new("df").args(["--block-size=1", "--output=used,avail", "/"]);
    let table = host.run_ok(&df).await?.stdout_text();
    let mut sizes = table.lines().next_back().unwrap_or_default().split_whitespace();
    let mut size = || sizes.next().and_then(|number| number.parse::<u64>().ok()).unwrap_or(0);
    let (used, free) = (size(), size());

    Ok(Machine {
        ennead: own_version(),
        os: pretty_name(&String::from_utf8_lossy(&os_release)),
        memory_bytes: procfs::memory().map_or(0, |memory| memory.mem_total),
        disk_free_bytes: free,
        disk_bytes: used + free,
    })
}

/// Returns the version and the digest of this binary. The digest is part of its file name.
fn own_version() -> String {
    let version = env!("CARGO_PKG_VERSION");
    let path = environment::executable().unwrap_or_default();
    let digest = path.file_name().and_then(|name| name.strip_prefix("ennead-"));
    format!("{version} {}", digest.unwrap_or("unknown"))
}

fn pretty_name(os_release: &str) -> String {
    let name = os_release.lines().find_map(|line| line.strip_prefix("PRETTY_NAME="));
    name.unwrap_or("unknown").trim_matches('"').to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_name_of_the_system_has_no_quotes() {
        assert_eq!(
            pretty_name("ID=debian\nPRETTY_NAME=\"Debian GNU/Linux 13 (trixie)\"\n"),
            "Debian GNU/Linux 13 (trixie)"
        );
    }
}

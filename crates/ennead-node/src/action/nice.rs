//! Applies a unit's configured nice value to its running processes. systemd applies it only at the
//! next start, and it is not worth a restart of the database.

use ennead_host::procfs::{self, Stat};
use ennead_host::{Command, Host, HostError};

/// Sets the nice value of all threads of a unit, unless its main process already has that value.
/// Returns whether anything was changed.
pub(super) async fn ensure(
    host: &dyn Host,
    unit: &str,
    main_pid: u32,
    nice: i8,
) -> Result<bool, HostError> {
    let stat = host.read(format!("/proc/{main_pid}/stat").as_str().into()).await?;
    let stat: Option<Stat> = stat.and_then(|stat| procfs::parse(&stat));
    if stat.is_none_or(|stat| stat.nice == i64::from(nice)) {
        return Ok(false);
    }

    let ps = Command::new("ps").args(["-e", "-L", "-ww", "-o", "tid=", "-o", "unit="]);
    let table = host.run_ok(&ps).await?.stdout_text();
    let threads = table.lines().filter_map(|line| line.trim().split_once(' '));
    let threads = threads.filter(|(_, owner)| owner.trim() == unit).map(|(thread, _)| thread);

    let renice = Command::new("renice").args(["--priority", &nice.to_string(), "--pid"]);
    // `renice` fails for a thread that has just ended, but still changes the others.
    host.run(&renice.args(threads)).await?;
    Ok(true)
}

//! Gives a running unit the nice value of its settings. systemd applies it only at the next start, and a restart of the
//! database is too high a price for that.

use ennead_host::{Command, Host, HostError};

/// Sets the nice value of all threads of a unit, unless its main process has it. Returns whether it did.
pub(super) async fn ensure(
    host: &dyn Host,
    unit: &str,
    main_pid: u32,
    nice: i8,
) -> Result<bool, HostError> {
    let stat = host.read(format!("/proc/{main_pid}/stat").as_str().into()).await?;
    if stat.and_then(|stat| nice_in(&String::from_utf8_lossy(&stat))).is_none_or(|now| now == nice)
    {
        return Ok(false);
    }
    let all = Command::new("ps").args(["-e", "-L", "-ww", "-o", "tid=", "-o", "unit="]);
    let all = host.run_ok(&all).await?.stdout_text();
    let threads = all.lines().filter_map(|line| line.trim().split_once(' '));
    let threads = threads.filter(|(_, of)| of.trim() == unit).map(|(thread, _)| thread);
    let renice = Command::new("renice").args(["--priority", &nice.to_string(), "--pid"]);
    // It fails for a thread that has just ended, but still changes the others.
    host.run(&renice.args(threads)).await?;
    Ok(true)
}

/// Returns the nice value in `/proc/PID/stat`: the 17th field after the program's name. Source: `proc_pid_stat(5)`.
fn nice_in(stat: &str) -> Option<i8> {
    stat.rsplit_once(')')?.1.split_whitespace().nth(16)?.parse().ok()
}

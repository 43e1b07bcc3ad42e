//! Installs Patroni. Debian's version can elect a replica that lacks acknowledged commits, so its
//! package provides only the libraries and the unit.

use ennead_host::{Command, Host};
use ennead_model::NodeAction;

use crate::Declaration;
use crate::action::{script, succeeds};
use crate::artifact::PATRONI;
use crate::component::ComponentError;

pub(super) const UNIT: &str = "patroni.service";
/// Copies the directory `$1` to `$2`, and compiles it. Artifacts may be read-only, and `patronictl`
/// takes twice as long if Python cannot keep its bytecode. After a power cut, `$2` is whole or
/// missing.
const COPY: &str = r#"rm -rf "$2.new"; cp -R "$1" "$2.new"; python3 -m compileall -q "$2.new"
sync -f "$2.new"; mv -T "$2.new" "$2""#;
const COPY_DEADLINE_S: u32 = 120;

fn directory() -> String {
    format!("/usr/local/lib/{}", PATRONI.id)
}

/// Returns the path of the daemon.
pub(super) fn program() -> String {
    format!("{}/bin/patroni", directory())
}

pub(super) fn add(to: &mut Declaration) {
    let directory = directory();
    to.packages.extend(["patroni", "python3-etcd"].map(str::to_owned));
    to.artifacts.push(PATRONI.id.to_owned());

    // Before the drop-in names it, in case the unit restarts by itself.
    let copy = Command::new("sh").args(["-ec", COPY, "sh", PATRONI.dir().as_str(), &directory]);
    to.directories.push(NodeAction::Command {
        argv: copy.into_argv(),
        stdin: None,
        user: "root".to_owned(),
        unless: Some(succeeds(&["test", "-d", &directory])),
        deadline_s: COPY_DEADLINE_S,
    });

    let text = format!("#!/bin/sh\n# Written by ennead.\nexec {directory}/bin/patronictl \"$@\"\n");
    to.files.push(script("/usr/local/bin/patronictl", text));
}

/// Returns whether the unit runs another version. A reload does not replace the process.
pub(super) async fn is_outdated(host: &dyn Host) -> Result<bool, ComponentError> {
    let show = Command::new("systemctl").args(["show", "--value", "--property=MainPID", UNIT]);
    let process = host.run_ok(&show).await?.stdout_text();
    let arguments = host.read(format!("/proc/{}/cmdline", process.trim()).as_str().into()).await?;

    let program = program();
    Ok(arguments.is_some_and(|it| !it.split(|byte| *byte == 0).any(|it| it == program.as_bytes())))
}

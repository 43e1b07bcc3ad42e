//! What a release must have passed. Each pass is an empty file in `target/test/passed/COMMIT`.

use std::process::Command;

use anyhow::Context as _;

use super::{USUAL, suites};

/// The name of a pass of `./test --promises`.
pub(super) const PROMISES: &str = "--promises";

/// Returns the commit that is checked out, unless a file differs from it.
pub(super) fn commit() -> Option<String> {
    let git = |arguments: &[&str]| {
        let output = Command::new("git").args(arguments).output().ok()?;
        output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
    };
    git(&["status", "--porcelain"]).filter(String::is_empty)?;
    git(&["rev-parse", "HEAD"])
}

/// Notes the passes of a run, if it began and ended on one commit.
pub(super) fn note_passes(began_on: Option<&str>, names: &[&str]) -> anyhow::Result<()> {
    let Some(commit) = commit().filter(|it| Some(it.as_str()) == began_on) else { return Ok(()) };
    let directory = format!("target/test/passed/{commit}");
    std::fs::create_dir_all(&directory)?;
    for name in names {
        std::fs::write(format!("{directory}/{name}"), "")?;
    }
    Ok(())
}

/// Runs what this commit has not passed yet, of `.ci/run`, the promises and `upgrade`.
pub(crate) fn require_passes() -> anyhow::Result<()> {
    const HINT: &str = "or build packages for yourself with `--untested`";
    let commit = commit().with_context(|| format!("commit your changes first, {HINT}"))?;
    let has_passed = |name: &&str| {
        std::fs::exists(format!("target/test/passed/{commit}/{name}")).unwrap_or(false)
    };

    let ci: Vec<&str> = suites::parts().chain(USUAL).collect();
    for (names, command) in
        [(&ci[..], ".ci/run"), (&[PROMISES], "./test --promises"), (&["upgrade"], "./test upgrade")]
    {
        if !names.iter().all(has_passed) {
            let _status = crate::without_package_variables("sh").args(["-c", command]).status()?;
            let is_proven = names.iter().all(has_passed);
            anyhow::ensure!(is_proven, "{commit:.8} has not passed `{command}`: fix that, {HINT}");
        }
    }
    Ok(())
}

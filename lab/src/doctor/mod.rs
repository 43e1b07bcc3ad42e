//! Checks whether this machine can run a lab, and how to install what is missing.
//!
//! Each operation is tried, because a kernel's configuration says little about what a container or
//! a virtual machine may do.

mod features;
mod probe;
mod trial;

use camino::Utf8Path;
use serde::Serialize;

use crate::world::cause::Cause;

/// What does not work if a requirement is not met.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case", tag = "need", content = "what")]
pub enum Need {
    /// Real servers do not start.
    Lab,
    /// Only this feature does not work.
    Feature(&'static str),
}

/// A requirement of a lab.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct DoctorCheck {
    /// The requirement.
    pub name: &'static str,
    /// What needs it.
    #[serde(flatten)]
    pub need: Need,
    /// Whether it is available.
    pub ok: bool,
    /// What was found.
    pub seen: String,
    /// How to fix it, on one line.
    pub fix: &'static str,
}

/// Tries everything that a lab needs, in the order in which problems are best fixed. `labs` is the
/// directory for labs, which must exist; nothing stays behind in it. `own_disks` is the lab's
/// setting.
pub async fn examine(labs: &Utf8Path, own_disks: bool) -> Vec<DoctorCheck> {
    let mut checks = requirements(labs, own_disks).await;
    checks.extend(features::checks().await);
    checks
}

/// Like [`examine`], but returns only the first missing requirement of real servers.
pub async fn missing(labs: &Utf8Path, own_disks: bool) -> Option<DoctorCheck> {
    requirements(labs, own_disks).await.into_iter().find(|it| !it.ok && it.need == Need::Lab)
}

async fn requirements(labs: &Utf8Path, own_disks: bool) -> Vec<DoctorCheck> {
    let mut checks = probe::checks(labs).await;
    // Otherwise, it would only fail for the same reason.
    if checks.iter().all(|check| check.ok) {
        checks.extend(trial::checks(labs, own_disks).await);
    }
    checks
}

fn check(
    name: &'static str,
    need: Need,
    tried: Result<String, Cause>,
    fix: &'static str,
) -> DoctorCheck {
    let ok = tried.is_ok();
    let seen = tried.unwrap_or_else(|why| why.to_string().replace('\n', "; "));
    DoctorCheck { name, need, ok, seen, fix }
}

/// Returns what to show for an operation that works.
fn works<T>(tried: Result<T, Cause>) -> Result<String, Cause> {
    tried.map(|_| "works".to_owned())
}

/// Returns what to show for a number that must not be too small.
fn at_least(actual: u64, min: u64, show: impl Fn(u64) -> String) -> Result<String, Cause> {
    let text = format!("{} of at least {}", show(actual), show(min));
    if actual >= min { Ok(text) } else { Err(Cause(text)) }
}

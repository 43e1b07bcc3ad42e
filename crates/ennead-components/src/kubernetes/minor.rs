//! The minor version of Kubernetes: the one that this ennead brings, and the one on a node.

use std::fmt;

use ennead_host::Host;
use ennead_model::{ComponentName, Observation, components};

use super::Distribution;
use super::access::SERVER;
use super::plan::unit_path;
use crate::Options;
use crate::artifact::{self, Artifact, K3S, KUBE};

/// The second number of a version: 36 for Kubernetes 1.36.3.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Minor(pub u32);

impl Minor {
    /// Returns the version of [`KUBE`] or [`K3S`].
    pub fn of(artifact: Artifact) -> Self {
        Self::parse(artifact.version()).expect("the artifact is a Kubernetes")
    }

    #[must_use]
    pub fn next(self) -> Self {
        Self(self.0.saturating_add(1))
    }

    fn parse(version: &str) -> Option<Self> {
        version.strip_prefix("1.")?.split('.').next()?.parse().ok().map(Self)
    }

    /// Finds the version in the path of a unit's program.
    fn of_unit(unit: &str) -> Option<Self> {
        Self::of_program(unit.lines().find_map(|line| line.strip_prefix("ExecStart="))?)
    }

    pub(super) fn of_program(path: &str) -> Option<Self> {
        Self::parse(path.strip_prefix(artifact::DIR)?.split_once('-')?.1)
    }
}

impl fmt::Display for Minor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "1.{}", self.0)
    }
}

/// Returns the version that `up` installs.
pub fn wanted(options: &Options) -> Minor {
    Minor::of(if options.kubernetes.distribution == Distribution::K3s { K3S } else { KUBE })
}

/// Returns the version that a control plane or a worker has reported.
pub fn reported(instance: &Observation) -> Option<Minor> {
    Minor::parse(instance.installed.as_ref()?)
}

/// Returns a component's version on this node; `None` if it is no part of Kubernetes, or has no
/// unit yet. The unit tells it also while the API does not answer.
pub async fn installed(host: &dyn Host, component: &ComponentName) -> Option<Minor> {
    let path = if component == components::KUBERNETES {
        unit_path(&SERVER)
    } else if component == components::KUBELET {
        "/etc/systemd/system/kubelet.service".to_owned()
    } else {
        return None;
    };

    let unit = host.read(path.as_str().into()).await.ok()??;
    Minor::of_unit(&String::from_utf8_lossy(&unit))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kubernetes::{k3s, program};

    #[test]
    fn the_units_of_both_distributions_tell_their_version() {
        for (template, program, artifact) in [
            (include_str!("templates/kube-apiserver.service"), program(), KUBE),
            (include_str!("../kubelet/templates/kubelet.service"), program(), KUBE),
            (include_str!("templates/k3s.service"), k3s::program(), K3S),
            (include_str!("../kubelet/templates/k3s.service"), k3s::program(), K3S),
        ] {
            let unit = template.replace("{{ program }}", program.as_str());
            assert_eq!(Minor::of_unit(&unit), Some(Minor::of(artifact)), "{unit}");
        }
    }
}

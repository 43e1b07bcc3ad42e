//! Binaries that Debian does not package, as *artifacts*: versioned directories that are built
//! once, cached outside the checkout, and copied to the nodes that need them.
//!
//! A script in `third-party/NAME` builds each of them. The scripts are compiled into ennead, so no
//! checkout is needed.

use camino::{Utf8Path, Utf8PathBuf};

pub use ennead_model::order::ARTIFACTS as DIR;

/// An artifact and how to build it.
#[derive(Debug, Clone, Copy)]
pub struct Artifact {
    /// Name, version, compiler and, if ennead changed the build, a revision: for example
    /// `kube-1.37.4-go1.27.5-1`. Also the name of its directory, whose content never changes.
    pub id: &'static str,
    /// What the build or download needs, and how long it takes or how large it is. The operator
    /// sees this before it starts.
    pub needs: &'static str,
    /// Source files by path. The build runs `sh make OUT VERSION` in a directory with all of them.
    pub sources: &'static [(&'static str, &'static str)],
}

/// The Kubernetes binaries.
pub const KUBE: Artifact = Artifact {
    id: "kube-1.37.4-go1.27.5-1",
    needs: "Go 1.21 or newer, once, about ten minutes",
    sources: &[
        ("make", include_str!("../../../../third-party/kubernetes/make")),
        ("image", include_str!("../../../../third-party/kubernetes/image")),
        ("go.mod", include_str!("../../../../third-party/kubernetes/go.mod")),
        ("go.sum", include_str!("../../../../third-party/kubernetes/go.sum")),
        ("main.go", include_str!("../../../../third-party/kubernetes/main.go")),
        ("dns.go", include_str!("../../../../third-party/kubernetes/dns.go")),
        (
            "policies/policies.go",
            include_str!("../../../../third-party/kubernetes/policies/policies.go"),
        ),
        ("pause/main.go", include_str!("../../../../third-party/kubernetes/pause/main.go")),
    ],
};

/// The official release of K3s, a single binary.
pub const K3S: Artifact = Artifact {
    id: "k3s-1.36.5",
    needs: "github.com, once, for 75 MB",
    sources: &[("make", include_str!("../../../../third-party/k3s/make"))],
};

/// `VictoriaLogs`, a single binary.
pub const LOGS: Artifact = Artifact {
    id: "logs-1.52.5-go1.27.5",
    needs: "Go 1.21 or newer, once, about two minutes",
    sources: &[
        ("make", include_str!("../../../../third-party/logs/make")),
        ("go.mod", include_str!("../../../../third-party/logs/go.mod")),
        ("go.sum", include_str!("../../../../third-party/logs/go.sum")),
    ],
};

/// Patroni's source, with programs that start it.
pub const PATRONI: Artifact = Artifact {
    id: "patroni-5.0.0-1",
    needs: "the Python Package Index, once, for 1 MB",
    sources: &[
        ("make", include_str!("../../../../third-party/patroni/make")),
        ("launch.py", include_str!("../../../../third-party/patroni/launch.py")),
    ],
};

/// Where the Debian package `ennead-artifacts` installs artifacts on the operator's machine.
pub const PACKAGE_DIR: &str = "/usr/lib/ennead/artifacts";

/// The artifacts in the Debian package `ennead-artifacts`. Without that package, ennead builds them
/// on the operator's machine. K3s is never packaged: ennead downloads it to that machine.
pub const PACKAGED: [Artifact; 3] = [KUBE, LOGS, PATRONI];

impl Artifact {
    /// Returns the artifact's directory on a node.
    pub fn dir(&self) -> Utf8PathBuf {
        Utf8Path::new(DIR).join(self.id)
    }

    pub fn version(&self) -> &'static str {
        self.id.split('-').nth(1).unwrap_or(self.id)
    }
}

/// Finds an artifact by its ID.
pub fn find(id: &str) -> Option<Artifact> {
    [KUBE, K3S, LOGS, PATRONI].into_iter().find(|artifact| artifact.id == id)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Otherwise, a build with a fixed module or compiler would replace nothing on nodes.
    #[test]
    fn an_id_names_what_is_built_and_its_compiler() {
        let has =
            |artifact: Artifact, text: &str| artifact.sources.iter().any(|it| it.1.contains(text));

        assert!(has(KUBE, &format!("k8s.io/kubernetes v{}\n", KUBE.version())));
        for artifact in [KUBE, LOGS] {
            let go = artifact.id.split('-').nth(2).unwrap();
            assert!(has(artifact, &format!("export GOTOOLCHAIN={go}\n")), "{}", artifact.id);
        }
    }
}

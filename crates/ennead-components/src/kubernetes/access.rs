//! How services and people log in to the API.

use askama::Template;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use camino::Utf8PathBuf;
use ennead_host::Command;

use crate::artifact::KUBE;
use crate::leaf::{CA_PATH, Purpose};
use crate::registry::PUSHER_NAME;
use crate::render::render;
use crate::{Usage, kubernetes};

/// Directory of the certificates of the control plane's services.
const TLS_DIRECTORY: &str = "/etc/kubernetes/tls";
/// The administrator's kubeconfig on each node of the control plane.
pub(super) const ADMIN_PATH: &str = "/etc/kubernetes/admin.conf";

/// The API server's certificate. The control plane's other certificates have the same directory.
pub(super) const SERVER: Purpose<'static> = Purpose {
    name: "kube-apiserver",
    common_name: "kube-apiserver",
    usage: Usage::Both,
    directory: TLS_DIRECTORY,
    owner: kubernetes::NAME.as_str(),
    group: kubernetes::NAME.as_str(),
};

/// The administrator's certificate. Each node of the control plane has its own, which the vault
/// calls `kubernetes-admin/NODE`.
pub const ADMIN: Purpose<'static> = Purpose {
    name: "kubernetes-admin",
    common_name: "kubernetes-admin",
    usage: Usage::Client,
    owner: "root",
    group: "root",
    ..SERVER
};

/// The certificate with which deploys push images, and deploy keys search logs. It opens nothing in
/// Kubernetes, because a registry decides where an upload is sent.
pub const PUSHER: Purpose<'static> =
    Purpose { name: PUSHER_NAME, common_name: PUSHER_NAME, ..ADMIN };

/// A service's kubeconfig, with the paths of its certificate and key.
#[derive(Template)]
#[template(path = "kubernetes/templates/login.conf", escape = "none")]
pub(crate) struct Login<'a> {
    /// `HOST:PORT` of an API server.
    pub(crate) server: &'a str,
    pub(crate) ca: &'a str,
    pub(crate) certificate: Purpose<'a>,
}

impl<'a> Login<'a> {
    pub(crate) fn text(server: &'a str, certificate: Purpose<'a>) -> String {
        render(&Login { server, ca: CA_PATH, certificate })
    }
}

/// A kubeconfig for a person's machine, which contains the certificate and the key.
#[derive(Template)]
#[template(path = "kubernetes/templates/administrator.conf", escape = "none")]
struct Administrator<'a> {
    platform: &'a str,
    server: &'a str,
    ca: String,
    certificate: String,
    key: String,
}

/// Returns a kubeconfig for the administrator of a platform. `server` is `HOST:PORT`; the CA,
/// certificate and key are PEM.
pub fn administrator(
    platform: &str,
    server: &str,
    ca: &str,
    certificate: &str,
    key: &str,
) -> String {
    let [ca, certificate, key] = [ca, certificate, key].map(|pem| STANDARD.encode(pem));
    render(&Administrator { platform, server, ca, certificate, key })
}

/// Returns the path of the binary that contains all of Kubernetes.
pub(crate) fn program() -> Utf8PathBuf {
    KUBE.dir().join("kube")
}

/// Runs the binary `$0`, or else the newest version of it. In an upgrade, a node lacks the new one
/// until its order, but `status`, deploy keys and a rollback must work before that.
const OR_NEWEST: &str = r#"kube=$0; [ -x "$0" ] || kube=$(ls -v "${0%/*/*}"/kube-*/kube | tail -n 1); exec "$kube" "$@""#;

/// Returns `kubectl` with the administrator's login, for a node of the control plane. Pass
/// manifests on standard input: `apply -f -`.
pub fn kubectl() -> Command {
    let login = format!("--kubeconfig={ADMIN_PATH}");
    Command::new("sh").args(["-c", OR_NEWEST, program().as_str(), "kubectl", &login])
}

#[cfg(test)]
mod tests {
    use ennead_host::{Host as _, LocalHost};

    use super::*;

    /// No scenario shows this, because the lab's servers have all artifacts of their machine.
    #[tokio::test]
    async fn kubectl_works_before_a_node_has_the_new_kubernetes() {
        let script = r#"cd "$(mktemp -d /var/tmp/kube.XXXXXX)"; trap 'rm -r "$PWD"' EXIT
            for id in kube-1.9 kube-1.10; do
                mkdir $id; echo "echo $id \$1" > $id/kube; chmod +x $id/kube
            done
            sh -c "$0" ./kube-1.9/kube own; sh -c "$0" ./kube-1.11/kube newest"#;
        let command = Command::new("sh").args(["-ec", script, OR_NEWEST]);

        let output = LocalHost::new("here").run_ok(&command).await.unwrap().stdout_text();
        assert_eq!(output.trim(), "kube-1.9 own\nkube-1.10 newest");
    }
}

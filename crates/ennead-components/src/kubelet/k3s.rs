//! A worker with the official release of K3s: kubelet and kube-proxy in one binary. Both have the
//! same settings and credentials as without K3s.

use askama::Template;
use camino::Utf8PathBuf;
use ennead_model::{Node, OnChange, Ref, RefKind};

use super::plan::{KUBELET, PROXY, SYSTEM, path};
use crate::action::{directory, file, secret_file, unit};
use crate::artifact::K3S;
use crate::kubernetes::k3s::{CONFIG_PATH, JOIN_PORT, directories, join_secret, program};
use crate::leaf::CA_PATH;
use crate::render::render;
use crate::{Declaration, SecretRequest, kubernetes};

/// The password with which a worker proves its name when it joins again. Otherwise, K3s would
/// generate one, and reject a replacement server of the same name, because its password would
/// differ.
const PASSWORD_PATH: &str = "/etc/rancher/node/password";

#[derive(Template)]
#[template(path = "kubelet/templates/k3s.yaml", escape = "none")]
struct Config<'a> {
    node: &'a Node,
    join_port: u16,
    join: &'a str,
}

#[derive(Template)]
#[template(path = "kubelet/templates/k3s.service", escape = "none")]
struct Unit {
    program: Utf8PathBuf,
}

#[derive(Template)]
#[template(path = "kubelet/templates/kube-policies.service", escape = "none")]
struct PoliciesUnit<'a> {
    program: Utf8PathBuf,
    node: &'a Node,
}

/// Runs our controller for network policies, because that of K3s starts after the pods.
fn add_policies(node: &Node, declaration: &mut Declaration) {
    let service = format!("{SYSTEM}/kube-policies.service");
    let text = render(&PoliciesUnit { program: kubernetes::program(), node });
    declaration.files.push(file(&service, text));

    let watches =
        [service.into(), path("kube-proxy.conf").into(), PROXY.cert_path(), CA_PATH.into()];
    declaration.units.push(unit("kube-policies.service", OnChange::Restart, &watches));
}

/// Adds K3s to the declaration of a worker.
pub(super) fn add(node: &Node, mut declaration: Declaration) -> Declaration {
    let join_path = path("join");
    let (request, join) = join_secret(&join_path);
    let password = format!("k3s-{}", node.name);
    let service = format!("{SYSTEM}/kubelet.service");
    let config = Config { node, join_port: JOIN_PORT, join: &join_path };

    add_policies(node, &mut declaration);
    declaration.artifacts.push(K3S.id.to_owned());
    declaration.directories.extend(directories());
    declaration.directories.push(directory("/etc/rancher/node", "root", "root", 0o755));
    declaration.files.extend([
        join,
        secret_file(
            PASSWORD_PATH,
            Ref::new(RefKind::Secret, &password).to_string(),
            "root",
            "root",
        ),
        file(CONFIG_PATH, render(&config)),
        file(&service, render(&Unit { program: program() })),
    ]);

    let purpose = format!("proves to K3s that a worker is {}", node.name);
    declaration.secrets.extend([request, SecretRequest::generated(password, purpose)]);

    let mut watches: Vec<Utf8PathBuf> = ["kubelet.yaml", "kubelet.conf", "reserve-memory"]
        .into_iter()
        .chain(["kube-proxy.yaml", "kube-proxy.conf"])
        .map(|name| path(name).into())
        .collect();
    watches.extend([service, join_path].map(Utf8PathBuf::from));
    watches.extend([CONFIG_PATH, CA_PATH].map(Utf8PathBuf::from));
    watches.extend([KUBELET, PROXY].map(|purpose| purpose.cert_path()));
    declaration.units.push(unit("kubelet.service", OnChange::Restart, &watches));
    declaration
}

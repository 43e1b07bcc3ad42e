//! Exporters: daemons that provide metrics for components without their own.

use askama::Template;
use ennead_model::{Condition, Node, OnChange};

use crate::action::{directory, file, https_ok_as, secret_file, unit};
use crate::leaf::CA_PATH;
use crate::monitoring::{SERVER, USER};
use crate::render::render;
use crate::{Declaration, Exporter};

/// Memory of one exporter, in MiB. Measured: 16.
const MEMORY_MIB: u32 = 32;
/// The arguments and passwords of exporters. Debian has them in `/etc/default`, which cannot be
/// encrypted.
const LOGINS: &str = "/etc/ennead/exporters";

#[derive(Template)]
#[template(path = "metrics/templates/exporter", escape = "none")]
struct Arguments<'a> {
    exporter: &'a Exporter,
    address: String,
}

#[derive(Template)]
#[template(path = "metrics/templates/exporter.conf", escape = "none")]
struct DropIn<'a> {
    user: &'a str,
    group: &'a str,
    arguments_path: &'a str,
}

/// Adds an exporter to a declaration. Returns a condition that holds if the exporter answers.
pub(super) fn add(declaration: &mut Declaration, node: &Node, exporter: &Exporter) -> Condition {
    let Exporter { package, port, user, .. } = exporter;
    let (arguments_path, name) = (format!("{LOGINS}/{package}"), format!("{package}.service"));
    let drop_in_directory = format!("/etc/systemd/system/{name}.d");
    let drop_in_path = format!("{drop_in_directory}/ennead.conf");
    let arguments = Arguments { exporter, address: node.address.to_string() };
    let mut watches =
        vec![arguments_path.clone().into(), drop_in_path.clone().into(), CA_PATH.into()];
    if let Some((path, text)) = exporter.file {
        declaration.files.push(file(path, text));
        watches.push(path.into());
    }

    declaration.packages.push(package.clone());
    declaration.directories.push(directory(&drop_in_directory, "root", "root", 0o755));
    declaration.directories.push(directory(LOGINS, "root", "root", 0o700));
    declaration.files.extend([
        file(
            &format!("/etc/default/{package}"),
            format!("# Written by ennead. See {arguments_path}.\n"),
        ),
        secret_file(&arguments_path, render(&arguments), "root", "root"),
        file(&drop_in_path, render(&DropIn { user, group: USER, arguments_path: &arguments_path })),
    ]);
    declaration.units.push(unit(&name, OnChange::Restart, &watches));
    declaration.memory_mib += MEMORY_MIB;

    let mut answers = https_ok_as(&SERVER, format!("https://{}:{port}/", node.address));
    if let Condition::Https { status, .. } = &mut answers {
        // It may ask for a password.
        status.push(401);
    }
    answers
}

//! `ennead kubectl` and `ennead vpn kubeconfig`: access to Kubernetes for operators.

use std::process::ExitCode;

use camino::Utf8Path;
use ennead_components::kubernetes::{ADMIN, API_PORT, administrator, kubectl};
use ennead_deploy::cluster::server;
use ennead_host::input;
use ennead_model::{Ref, RefKind, RefResolver as _};
use ennead_platform::Global;
use ennead_platform::session::Session;

use crate::cli::KubectlArgs;
use crate::error::{CommandError, OrExit as _};
use crate::exit_code::Exit;
use crate::ui;

/// The `kubectl` commands whose option `-f` names a manifest. In others, `-f` has another meaning.
const TAKE_MANIFESTS: [&str; 5] = ["apply", "create", "delete", "diff", "replace"];

/// Runs `kubectl` as the administrator on a control plane node, and returns its exit status. Files
/// for `-f` are read on this machine.
pub(crate) async fn run(global: &Global, args: &KubectlArgs) -> Result<ExitCode, CommandError> {
    let session = Session::open(global).await?;
    let node = server(&session).await?;
    session.note_access("kubectl").await;

    let (arguments, manifests) = read_files(&args.arguments)?;
    let command = kubectl().args(&arguments);
    let Some(manifests) = manifests else {
        return session.shell(&node.name, &command.into_argv()).await.map(ExitCode::from);
    };

    let output = session.pool().run(&node.name, &command.stdin(manifests)).await;
    let output = output.or_exit(Exit::ApplyFailed)?;
    for text in [output.stdout_text(), output.stderr_tail()] {
        if !text.trim().is_empty() {
            ui::line(text.trim_end());
        }
    }
    Ok(ExitCode::from(u8::try_from(output.status).unwrap_or(u8::MAX)))
}

/// Prints a kubeconfig for other tools. It contains the administrator's key.
pub(crate) async fn print_config(global: &Global) -> Result<Exit, CommandError> {
    let session = Session::open(global).await?;
    let node = server(&session).await?;

    let name = format!("{}/{}", ADMIN.name, node.name);
    let read =
        |kind, name: &str| session.vault().resolve(&Ref::new(kind, name)).or_exit(Exit::Internal);
    let (ca, certificate) = (read(RefKind::Ca, "platform")?, read(RefKind::Cert, &name)?);
    let key = read(RefKind::Key, &name)?;

    let server = format!("{}:{API_PORT}", node.address);
    ui::line(administrator(&session.spec().platform, &server, &ca, &certificate, &key));
    Ok(Exit::Done)
}

/// Replaces the files of `-f` with standard input, and returns their content.
fn read_files(arguments: &[String]) -> Result<(Vec<String>, Option<String>), CommandError> {
    let takes_manifests = arguments.first().is_some_and(|it| TAKE_MANIFESTS.contains(&it.as_str()));
    if !takes_manifests {
        return Ok((arguments.to_vec(), None));
    }

    let (mut rest, mut content) = (Vec::new(), Vec::new());
    let mut arguments = arguments.iter();
    while let Some(argument) = arguments.next() {
        let path = match argument.as_str() {
            "-f" | "--filename" => arguments.next().map(String::as_str),
            long => long.strip_prefix("--filename="),
        };
        match path {
            None => rest.push(argument.clone()),
            Some(path) if path == "-" || path.contains("://") => {
                rest.extend(["-f".to_owned(), path.to_owned()]);
            }
            Some(path) => {
                let text = input::settings(Utf8Path::new(path)).or_exit(Exit::Usage)?;
                let missing = || CommandError::usage(format!("{path} does not exist"));
                content.push(text.ok_or_else(missing)?);
            }
        }
    }

    if content.is_empty() {
        return Ok((rest, None));
    }
    rest.extend(["-f", "-"].map(str::to_owned));
    Ok((rest, Some(content.join("\n---\n"))))
}

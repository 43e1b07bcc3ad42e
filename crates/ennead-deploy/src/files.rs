//! Configuration files from beside the spec, which replicas get with their variables filled in.

use std::collections::BTreeMap;

use camino::Utf8Path;
use ennead_host::files;
use ennead_model::App;
use ennead_terminal::error::{CommandError, OrExit as _};
use ennead_terminal::exit_code::Exit;

use super::app_objects::file_key;
use super::credentials::Credentials;

/// Size limit for all files of an application. Kubernetes records what was applied in an annotation
/// of at most 256 KiB.
const KIB_MAX: usize = 100;
const PLACEHOLDER: &str = "@{env:";

/// Returns the contents of an application's files, each under its [`file_key`]. A file's author may
/// not be trusted with the vault, so a file can refer only to `variables`, which the application
/// gets anyway.
pub(super) fn read(
    project: &Utf8Path,
    credentials: &Credentials,
    app: &App,
    variables: &BTreeMap<String, String>,
) -> Result<BTreeMap<String, String>, CommandError> {
    let mut texts = BTreeMap::new();
    for (index, source) in app.files.values().enumerate() {
        let path = project.join(source);
        let refuse = |why: String| CommandError::usage(format!("{}: {path} {why}", app.name));
        if !path.is_file() {
            return Err(refuse("is not a file".to_owned())
                .hint("`files` names single files, relative to the directory of the spec"));
        }

        // The spec may name any file, but the application's author controls the links.
        if let Some(link) = files::first_link(project, Utf8Path::new(source)) {
            return Err(refuse(format!("is behind the link {link}"))
                .hint("name the file itself in `files`"));
        }
        let real = path.canonicalize_utf8().or_exit(Exit::Usage)?;
        credentials.refuse(app, &real)?;

        let text = files::read_text(&real).ok().flatten().filter(|text| !text.contains('\0'));
        let text = text.ok_or_else(|| {
            refuse("is not readable text".to_owned()).hint("put other files into the image")
        })?;
        let filled = fill_in(&text, variables).map_err(|name| {
            refuse(format!("contains the variable {name:.60}, which the application does not have"))
                .hint("add it to `secrets` or `environment`")
        })?;
        texts.insert(file_key(index), filled);
    }

    if texts.values().map(String::len).sum::<usize>() > KIB_MAX * 1024 {
        let message = format!("{}: its `files` are larger than {KIB_MAX} KiB", app.name);
        return Err(CommandError::usage(message).hint("put large files into the image"));
    }
    Ok(texts)
}

/// Replaces each `@{env:NAME}`, or returns the first unknown name.
fn fill_in<'a>(text: &'a str, variables: &BTreeMap<String, String>) -> Result<String, &'a str> {
    let mut parts = text.split(PLACEHOLDER);
    let mut filled = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let (name, rest) = part.split_once('}').ok_or(part)?;
        filled.extend([variables.get(name).ok_or(name)?, rest]);
    }
    Ok(filled)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn neither_a_link_nor_the_token_is_mounted() {
        let dir = ennead_host::PrivateDirectory::create().unwrap();
        let project = dir.path();
        for name in ["token", "other.env", "own.conf"] {
            files::write(&project.join(name), "text").unwrap();
        }
        std::os::unix::fs::symlink(".", project.join("linked")).unwrap();

        let mount = |source: &str| {
            let text = ennead_spec::preset("starter")
                .unwrap()
                .text
                .replace("token_env = \"HCLOUD_TOKEN\"", "token_file = \"token\"");
            let text =
                text.replace("endpoint = \"lab\"", "endpoint = \"https://api.hetzner.cloud/v1\"");
            let text = format!("{text}[apps.a]\nimage = \"a\"\nfiles = {{ \"/a\" = {source:?} }}");
            let spec =
                ennead_spec::parse_spec(&text, ennead_model::Catalogue::embedded()).spec.unwrap();
            read(
                project,
                &Credentials::of(Some(&spec.cloud), project),
                &spec.fleet.apps["a"],
                &BTreeMap::new(),
            )
            .map_err(|error| error.message)
        };

        assert!(mount("own.conf").is_ok());
        assert!(mount("linked/other.env").unwrap_err().contains("behind the link"));
        assert!(mount("./token").unwrap_err().contains("the Hetzner token"));
    }

    #[test]
    fn a_file_gets_only_the_applications_own_variables() {
        let variables = BTreeMap::from([("KEY".to_owned(), "@{env:OTHER}".to_owned())]);
        let filled = fill_in("@{env:KEY} ${host} @{secret:valkey-admin}", &variables);
        assert_eq!(filled.unwrap(), "@{env:OTHER} ${host} @{secret:valkey-admin}");
        assert_eq!(fill_in("@{env:OTHER}", &variables), Err("OTHER"));
    }
}

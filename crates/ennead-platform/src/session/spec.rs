//! Reads the spec, the endpoint and the token from the operator's files.

use camino::{Utf8Path, Utf8PathBuf};
use ennead_hcloud::{Client, RetryPolicy};
use ennead_host::{Run, environment, input};
use ennead_model::{Finding, Severity, sha256_hex};
use ennead_planner::check::{check, has_errors, must_stop_any_command};
use ennead_spec::{CloudSpec, Project, Spec, TokenSource, parse_spec_with};
use ennead_terminal::error::{CommandError, OrExit};
use ennead_terminal::exit_code::Exit;
use secrecy::SecretString;

use super::server_types;
use crate::{Global, app_rules, findings};

/// A spec and its findings.
pub struct Checked {
    spec: Option<Spec>,
    /// SHA-256 of the file, in hexadecimal.
    pub(crate) sha256: String,
    path: Utf8PathBuf,
    /// Errors first.
    pub findings: Vec<Finding>,
}

/// Reads and checks a spec.
pub fn check_spec(path: &Utf8Path) -> Result<Checked, CommandError> {
    let text = input::settings(path).or_exit(Exit::Usage)?.ok_or_else(|| {
        CommandError::usage(format!("there is no spec at {path}")).hint(format!(
            "write one with `ennead --spec {path} init`, or name another with --spec"
        ))
    })?;

    let directory = path.parent().unwrap_or(".".into());
    let project = Project::read(&text, directory);
    let mut parsed = parse_spec_with(&text, &server_types::catalogue(path)?, &project);
    if let Some(spec) = &mut parsed.spec {
        parsed.findings.extend(app_rules::load(spec, directory));
        if spec.options.prometheus.grafana {
            spec.options.prometheus.app_dashboards = crate::app_dashboards::read(spec, directory);
        }
    }

    let findings = check(&parsed);
    let (spec, sha256) = (parsed.spec, sha256_hex(&text));
    Ok(Checked { spec, sha256, path: path.to_owned(), findings })
}

impl Checked {
    /// Returns the spec if the text could be parsed. It may have errors.
    pub fn spec(&self) -> Option<&Spec> {
        self.spec.as_ref()
    }

    /// Like [`Checked::spec`], but fails without one.
    pub fn parsed(&self) -> Result<&Spec, CommandError> {
        self.spec().ok_or_else(|| self.refusal("cannot be read"))
    }

    fn refusal(&self, why: &str) -> CommandError {
        CommandError::new(Exit::Findings, format!("{} {why}", self.path))
            .hint(format!("see `ennead --spec {} check`", self.path))
    }

    /// Returns whether there are errors, which prevent planning.
    pub fn has_errors(&self) -> bool {
        has_errors(&self.findings)
    }

    /// Returns the spec and its digest. If it has errors, prints them and fails.
    pub fn accepted(mut self) -> Result<(Spec, String), CommandError> {
        self.findings.retain(|finding| finding.code != app_rules::CODE);
        self.accepted_with_rules()
    }

    /// Like [`Self::accepted`], but also fails if an application's alert rules are wrong.
    pub(crate) fn accepted_with_rules(self) -> Result<(Spec, String), CommandError> {
        let refused = self.findings.iter().any(must_stop_any_command);
        match self.spec {
            Some(spec) if !refused => Ok((spec, self.sha256)),
            _ => {
                findings::say(&self.findings, Severity::Error);
                Err(self.refusal("has errors"))
            }
        }
    }
}

/// The variable with the token for `--endpoint`. Hetzner's own tools use the same one.
const TOKEN_VARIABLE: &str = "HCLOUD_TOKEN";

/// The cloud's endpoint and token.
pub struct CloudAccess {
    pub endpoint: String,
    pub token: SecretString,
    /// Whether it is a lab on this machine, with the lab's own token.
    pub(crate) is_lab: bool,
    /// The endpoint for nodes. In the lab, it has a different address, because nodes cannot reach
    /// this machine's loopback interface.
    pub(crate) endpoint_of_nodes: String,
    /// The token for nodes, if a component there needs one.
    pub token_of_nodes: SecretString,
}

impl CloudAccess {
    /// Returns a client for this endpoint and token.
    pub fn client(&self) -> Result<Client, CommandError> {
        Client::new(&self.endpoint, &self.token, RetryPolicy::default()).or_exit(Exit::Usage)
    }
}

/// Finds the endpoint and token. The command line takes precedence over the spec. If neither has an
/// endpoint, uses the lab.
pub fn cloud_access(global: &Global, cloud: &CloudSpec) -> Result<CloudAccess, CommandError> {
    let lab = ennead_hcloud::lab::directory(&global.lab, global.lab_state.as_deref())
        .or_exit(Exit::Internal)?;
    let endpoint = match (&global.endpoint, &cloud.endpoint) {
        (Some(endpoint), _) | (None, Some(endpoint)) => endpoint.clone(),
        (None, None) => read_word(&lab.join("endpoint"))?.ok_or_else(|| {
            CommandError::usage(format!("there is no lab {} at {lab}", global.lab)).hint(
                if cfg!(target_os = "linux") {
                    "start it with `ennead lab up`"
                } else {
                    ennead_hcloud::lab::NEEDS
                },
            )
        })?,
    };

    require_daemon(global, &lab, &endpoint)?;

    // With `--endpoint`, the variable's token takes precedence over the spec's.
    let named = TokenSource::Env(TOKEN_VARIABLE.to_owned());
    let elsewhere = global.endpoint.is_some() && environment::read(TOKEN_VARIABLE).is_some();
    let source = if elsewhere { &named } else { &cloud.token };

    let is_lab = global.endpoint.is_none() && cloud.endpoint.is_none();
    let of_nodes = if is_lab { read_word(&lab.join("endpoint-of-servers"))? } else { None };
    let token = token_at(global, &lab, source)?;
    let token_of_nodes = match &cloud.token_of_nodes {
        Some(source) if !elsewhere => token_at(global, &lab, source)?,
        _ => token.clone(),
    };
    let endpoint_of_nodes = of_nodes.unwrap_or_else(|| endpoint.clone());
    Ok(CloudAccess { endpoint, token, is_lab, endpoint_of_nodes, token_of_nodes })
}

/// Fails if the endpoint is that of a lab whose daemon has ended. Any account could listen on its
/// port now, and would get the token.
fn require_daemon(global: &Global, lab: &Utf8Path, endpoint: &str) -> Result<(), CommandError> {
    if !read_word(&lab.join("endpoint")).is_ok_and(|own| own.as_deref() == Some(endpoint)) {
        return Ok(());
    }
    // Without this file, the directory is a copy, and the lab is somebody else's.
    let Some(text) = read_word(&lab.join("daemon"))? else { return Ok(()) };
    if Run::parse(&text).map_or(Ok(false), |run| run.is_running()).or_exit(Exit::Internal)? {
        return Ok(());
    }

    let message = format!("lab {} is not running at {endpoint}", global.lab);
    Err(CommandError::usage(message).hint("start it with `ennead lab up`"))
}

fn token_at(
    global: &Global,
    lab: &Utf8Path,
    source: &TokenSource,
) -> Result<SecretString, CommandError> {
    let token = match source {
        TokenSource::Env(name) => environment::read(name).ok_or_else(|| {
            CommandError::usage(format!("the environment variable {name} is not set"))
                .hint("it must contain the project's API token")
        })?,
        TokenSource::File(path) => {
            let beside = global.spec.parent().unwrap_or(Utf8Path::new("")).join(path);
            read_word(&beside)?.ok_or_else(|| {
                CommandError::usage(format!("there is no token at {beside}"))
                    .hint("it must contain the project's API token")
            })?
        }
        TokenSource::Lab => read_word(&lab.join("token"))?.ok_or_else(|| {
            CommandError::usage(format!("lab {} has no token at {lab}", global.lab))
                .hint("start it with `ennead lab up`")
        })?,
    };
    Ok(SecretString::from(token))
}

fn read_word(path: &Utf8Path) -> Result<Option<String>, CommandError> {
    let text = input::settings(path).or_exit(Exit::Usage)?;
    Ok(text.map(|text| text.trim().to_owned()).filter(|text| !text.is_empty()))
}

#[cfg(test)]
mod tests {
    use ennead_host::files;

    use secrecy::ExposeSecret as _;

    use super::*;
    use crate::testing::{dir, spec};

    #[test]
    fn each_cloud_and_its_nodes_get_their_own_token() {
        let (_guard, dir) = dir();
        files::make_private_directory(&dir.join("lab")).unwrap();
        for file in ["lab/endpoint", "lab/endpoint-of-servers", "lab/token", "own", "nodes"] {
            files::write(&dir.join(file), format!("{file}\n")).unwrap();
        }
        let (path, lab) = (dir.join("ennead.toml"), "lab".to_owned());
        let build = crate::Build { version: "", source: "" };
        let global = Global {
            spec: path,
            endpoint: None,
            lab,
            lab_state: Some(dir),
            verbose: 0,
            build,
            version_rule: crate::VersionRule::Same,
            needs_alert_rules: false,
        };
        let mut cloud = spec("").cloud;

        let lab = cloud_access(&global, &cloud).unwrap();
        assert!(lab.is_lab);
        assert_eq!(lab.token.expose_secret(), "lab/token");
        assert_eq!(lab.endpoint_of_nodes, "lab/endpoint-of-servers");

        let daemon = global.spec.with_file_name("lab/daemon");
        let run = Run::of_this_process().unwrap();
        files::write(&daemon, &run).unwrap();
        assert!(cloud_access(&global, &cloud).is_ok());
        files::write(&daemon, format!("earlier-boot-{run}")).unwrap();
        assert!(cloud_access(&global, &cloud).is_err(), "another account may have the port");

        cloud.endpoint = Some("https://cloud".to_owned());
        cloud.token = TokenSource::File("own".into());
        cloud.token_of_nodes = Some(TokenSource::File("nodes".into()));
        let real = cloud_access(&global, &cloud).unwrap();
        assert_eq!((real.is_lab, real.endpoint_of_nodes.as_str()), (false, "https://cloud"));
        assert_eq!(
            [real.token.expose_secret(), real.token_of_nodes.expose_secret()],
            ["own", "nodes"]
        );

        cloud.token_of_nodes = Some(TokenSource::File("missing".into()));
        assert!(cloud_access(&global, &cloud).is_err(), "nodes must not get the operator's token");
    }
}

//! The `[cloud]` table: which cloud provides the servers, and where its token is.

use ennead_model::suggest::did_you_mean;
use ennead_model::{Catalogue, Finding};

use crate::spec::{CloudSpec, LAB_ENDPOINT, TokenSource};
use crate::text::Section;

/// The default image, the only one that the components support.
const DEFAULT_IMAGE: &str = "debian-13";

/// Length of a Hetzner Cloud API token. Source: tokens created in the console, 64 of A-Z a-z 0-9.
const TOKEN_CHARS: usize = 64;

/// Reads the table. Without the table, the cloud is the lab.
pub(crate) fn read_cloud(section: Option<&Section<'_, '_>>, catalogue: &Catalogue) -> CloudSpec {
    let Some(section) = section else {
        return CloudSpec {
            endpoint: None,
            token: TokenSource::Lab,
            token_of_nodes: None,
            image: DEFAULT_IMAGE.to_owned(),
        };
    };

    let endpoint = section.text("endpoint").filter(|endpoint| *endpoint != LAB_ENDPOINT);
    if let Some(endpoint) = endpoint {
        check_endpoint(section, endpoint);
    }

    let token = read_token(section, endpoint.is_none());
    let nodes_token = section.text("nodes_token_env").filter(|_| endpoint.is_some());
    if let Some(variable) = nodes_token {
        check_variable(section, "nodes_token_env", variable);
    }
    let nodes_token = nodes_token.map(|variable| TokenSource::Env(variable.to_owned()));

    let image = section.text("image").unwrap_or(DEFAULT_IMAGE).to_owned();
    check_image(section, &image, catalogue);
    section.finish();

    let endpoint = endpoint.map(|url| url.trim_end_matches('/').to_owned());
    CloudSpec { endpoint, token, token_of_nodes: nodes_token, image }
}

fn read_token(section: &Section<'_, '_>, is_lab: bool) -> TokenSource {
    let has_token = section.value("token").is_some();
    if has_token {
        let message = "the spec contains a token, but specs are copied, shared and kept in git";
        section.note(
            Finding::error("token-in-spec", section.place("token"), message)
                .hint(token_hint("token_env")),
        );
    }

    let variable = section.text("token_env");
    let file = section.text("token_file");
    let nodes_variable = section.text("nodes_token_env");
    for (key, value) in
        [("token_env", variable), ("token_file", file), ("nodes_token_env", nodes_variable)]
    {
        if value.is_some_and(is_token) {
            let message = "this is the token itself, not the place to read it from";
            section.note(
                Finding::error("token-in-spec", section.place(key), message).hint(token_hint(key)),
            );
        }
    }

    if variable.is_some() && file.is_some() {
        let message = "token_env and token_file cannot both be set";
        section.note(
            Finding::error("token-twice", section.place("token_file"), message)
                .hint("keep the one that you use"),
        );
    }

    if is_lab {
        return TokenSource::Lab;
    }
    match (variable, file) {
        (Some(variable), _) => {
            check_variable(section, "token_env", variable);
            TokenSource::Env(variable.to_owned())
        }
        (None, Some(file)) => TokenSource::File(file.into()),
        (None, None) if has_token => TokenSource::Env("HCLOUD_TOKEN".to_owned()),
        (None, None) => {
            let place = section.place("token_env");
            let message = "this endpoint needs a token, but the spec does not say where to find it";
            section.note(
                Finding::error("token-missing", place, message)
                    .hint("add token_env = \"HCLOUD_TOKEN\" or token_file = \"PATH\""),
            );
            TokenSource::Env("HCLOUD_TOKEN".to_owned())
        }
    }
}

/// Returns advice on how to replace a token in the spec: with the name of a variable in `key`, or
/// with a file.
fn token_hint(key: &str) -> String {
    let example = example(key);
    let file = if key == "nodes_token_env" {
        ""
    } else {
        ", or into a file and write token_file = \"PATH\""
    };
    format!(
        "revoke this token, because the spec contains it; put a new one into a variable \
         and write {example}{file}"
    )
}

/// Returns an example for a key that names a variable.
fn example(key: &str) -> &'static str {
    if key == "nodes_token_env" {
        "nodes_token_env = \"HCLOUD_NODES_TOKEN\""
    } else {
        "token_env = \"HCLOUD_TOKEN\""
    }
}

fn is_token(text: &str) -> bool {
    text.len() == TOKEN_CHARS && text.chars().all(|c| c.is_ascii_alphanumeric())
}

fn check_variable(section: &Section<'_, '_>, key: &str, name: &str) {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || c == '_';
    let is_name = !name.is_empty()
        && name.chars().all(is_plain)
        && !name.starts_with(|c: char| c.is_ascii_digit());

    if !is_name && !is_token(name) {
        let place = section.place(key);
        let message = "this is not the name of an environment variable";
        section.note(
            Finding::error("bad-variable", place, message)
                .hint(format!("for example {}", example(key))),
        );
    }
}

/// Reports an endpoint without TLS, unless it is on this machine: every request contains the token.
fn check_endpoint(section: &Section<'_, '_>, endpoint: &str) {
    let place = section.place("endpoint");
    let example = "for example https://api.hetzner.cloud/v1, or lab";
    let secure = endpoint.strip_prefix("https://");
    let rest = secure.or_else(|| endpoint.strip_prefix("http://"));
    let host = rest.and_then(|rest| rest.split(['/', '?', '#']).next()).unwrap_or_default();

    if host.is_empty() || host.contains('@') || endpoint.chars().any(char::is_whitespace) {
        let message = "the endpoint is neither the URL of an API nor `lab`";
        section.note(Finding::error("bad-endpoint", place, message).hint(example));
    } else if secure.is_none() && !is_loopback(host) {
        let message = "the token would be sent to this endpoint unencrypted";
        section.note(Finding::error("endpoint-unencrypted", place, message).hint("use https://"));
    }
}

fn is_loopback(host: &str) -> bool {
    let name = host.rsplit_once(':').map_or(host, |(name, _)| name);
    name == "localhost"
        || name == "[::1]"
        || name.parse::<std::net::Ipv4Addr>().is_ok_and(|address| address.is_loopback())
}

fn check_image(section: &Section<'_, '_>, image: &str, catalogue: &Catalogue) {
    let place = section.place("image");
    let Some(known) = catalogue.image(image) else {
        let names = catalogue.images.iter().map(|image| image.name.as_str());
        let message = format!("Hetzner has no image {image:?}");
        let hint = did_you_mean(image, "images", names);
        section.note(Finding::error("unknown-image", place, message).hint(hint));
        return;
    };

    if known.name != DEFAULT_IMAGE {
        let message = format!("the components are made for {DEFAULT_IMAGE}, not for {image}");
        section.note(
            Finding::error("image-unsupported", place, message)
                .hint(format!("write image = {DEFAULT_IMAGE:?}")),
        );
    }
}

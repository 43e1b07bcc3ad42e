//! Lets servers install Debian's packages without access to the internet, as the cloud's own mirror
//! does.
//!
//! It is an HTTP proxy for `apt` that only downloads, and only from Debian. `apt` verifies the
//! signatures.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::LazyLock;

use axum::Router;
use axum::body::Body;
use axum::extract::State;
use axum::http::header::{IF_MODIFIED_SINCE, IF_RANGE, RANGE};
use axum::http::{HeaderMap, StatusCode, Uri};
use axum::response::{IntoResponse as _, Response};
use axum::routing::get;
use camino::Utf8Path;
use ennead_host::{HostError, files};

/// The usual port of proxies for `apt`.
pub const PORT: u16 = 3142;

/// Returns the hosts in the `sources.list` of an image. A server's own copy of that file must not
/// decide what it can reach.
pub(crate) fn hosts(image: &Utf8Path) -> Result<BTreeSet<String>, HostError> {
    let sources = files::read_text(&image.join("etc/apt/sources.list"))?.unwrap_or_default();
    let host = |word: &str| Some(word.strip_prefix("http://")?.split('/').next()?.to_owned());
    let lines = sources.lines().filter(|line| line.starts_with("deb "));
    Ok(lines.flat_map(str::split_whitespace).filter_map(host).collect())
}

/// Returns the settings with which `apt` uses the proxy at an address for these hosts.
pub(crate) fn apt_settings(hosts: &BTreeSet<String>, address: IpAddr) -> String {
    let line = |host| format!("Acquire::http::Proxy::{host} \"http://{address}:{PORT}\";\n");
    hosts.iter().map(line).collect()
}

/// Returns a proxy for these hosts. A host's name includes its port, unless that is 80.
pub(crate) fn router(hosts: BTreeSet<String>) -> Router {
    Router::new().fallback(get(download)).with_state(hosts)
}

async fn download(State(hosts): State<BTreeSet<String>>, uri: Uri, headers: HeaderMap) -> Response {
    static CLIENT: LazyLock<reqwest::Client> = LazyLock::new(reqwest::Client::new);

    let wanted = uri.authority().map(axum::http::uri::Authority::as_str);
    let Some(host) = hosts.iter().find(|host| Some(host.as_str()) == wanted) else {
        return (StatusCode::FORBIDDEN, "only Debian's packages are here\n").into_response();
    };

    let mut request = CLIENT.get(format!("http://{host}{}", uri.path()));
    for name in [IF_MODIFIED_SINCE, IF_RANGE, RANGE] {
        if let Some(value) = headers.get(&name) {
            request = request.header(name, value);
        }
    }

    match request.send().await {
        Ok(response) => axum::http::Response::<reqwest::Body>::from(response).map(Body::new),
        Err(error) => (StatusCode::BAD_GATEWAY, format!("{error}\n")).into_response(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn serve(router: Router) -> String {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        tokio::spawn(axum::serve(listener, router).into_future());
        address
    }

    #[tokio::test]
    async fn it_downloads_from_its_hosts_and_does_nothing_else() {
        ennead_host::tls::install_provider();

        let site = || Router::new().route("/a.deb", axum::routing::any(async || "package"));
        let (debian, other) = (serve(site()).await, serve(site()).await);
        let proxy = reqwest::Proxy::http(format!(
            "http://{}",
            serve(router([debian.clone()].into())).await
        ));
        let client = reqwest::Client::builder().proxy(proxy.unwrap()).build().unwrap();
        let get = async |host: &str, path: &str| {
            client.get(format!("http://{host}{path}")).send().await.unwrap()
        };

        assert_eq!(get(&debian, "/a.deb").await.text().await.unwrap(), "package");
        assert_eq!(get(&debian, "/b.deb").await.status(), StatusCode::NOT_FOUND);
        assert_eq!(get(&other, "/a.deb").await.status(), StatusCode::FORBIDDEN);
        let posted = client.post(format!("http://{debian}/a.deb")).send().await.unwrap();
        assert_eq!(posted.status(), StatusCode::METHOD_NOT_ALLOWED);
    }
}

//! Lets servers install Debian's packages without access to the internet, as the cloud's own mirror does.
//!
//! It is an HTTP proxy for `apt` that only downloads, and only from Debian. `apt` verifies the signatures.

use std::net::IpAddr;
use std::sync::LazyLock;

use axum::Router;
use axum::body::Body;
use axum::extract::State;
use axum::http::header::{IF_MODIFIED_SINCE, IF_RANGE, RANGE};
use axum::http::{HeaderMap, StatusCode, Uri};
use axum::response::{IntoResponse as _, Response};
use axum::routing::get;

/// The usual port of proxies for `apt`.
pub const PORT: u16 = 3142;

/// The hosts in the `sources.list` of the servers' image.
pub const DEBIAN: [&str; 2] = ["deb.debian.org", "security.debian.org"];

/// Returns the settings with which `apt` uses the proxy at an address.
pub fn apt_settings(address: IpAddr) -> String {
    DEBIAN
        .map(|host| format!("Acquire::http::Proxy::{host} \"http://{address}:{PORT}\";\n"))
        .concat()
}

/// Returns a proxy for these hosts. One that is not at port 80 includes its port.
pub fn router(hosts: &[&str]) -> Router {
    let hosts: Vec<String> = hosts.iter().map(|host| (*host).to_owned()).collect();
    Router::new().fallback(get(download)).with_state(hosts)
}

async fn download(State(hosts): State<Vec<String>>, uri: Uri, headers: HeaderMap) -> Response {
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
        drop(rustls::crypto::ring::default_provider().install_default());
        let site = || Router::new().route("/a.deb", axum::routing::any(async || "package"));
        let (debian, other) = (serve(site()).await, serve(site()).await);
        let proxy = reqwest::Proxy::http(format!("http://{}", serve(router(&[&debian])).await));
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

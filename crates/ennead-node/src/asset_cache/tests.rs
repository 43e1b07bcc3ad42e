use std::net::Ipv4Addr;

use axum::Router;
use axum::http::{StatusCode, Uri};
use ennead_host::files;
use ennead_model::sha256_hex;
use tokio::net::TcpListener;

use super::*;

/// Starts a replica that answers unknown paths with its page.
async fn replica(root: &Utf8Path, app: &str, page: &'static str) -> Replica {
    let answer = move |uri: Uri| async move {
        let (status, kind, body) = match uri.path() {
            "/assets/main.js" | "/assets/lazy.js" | "/_next/static/[id]/a.js" => {
                (StatusCode::OK, "text/javascript", "served")
            }
            path if path.starts_with("/files/7/") => (StatusCode::OK, "text/plain", "an upload"),
            "/shop/assets/lazy.js" => (StatusCode::OK, "text/javascript", "below /shop"),
            "/assets/upload.png" => (StatusCode::OK, "image/png", "served"),
            "/assets/busy.js" => (StatusCode::TOO_MANY_REQUESTS, "text/plain", "later"),
            "/assets/admin.js" => (StatusCode::UNAUTHORIZED, "text/plain", "log in"),
            _ => (StatusCode::OK, "text/html", page),
        };
        (status, [("content-type", kind)], body)
    };
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = SocketAddrV4::new(Ipv4Addr::LOCALHOST, listener.local_addr().unwrap().port());
    let router: Router = Router::new().fallback(answer);
    tokio::spawn(async move { axum::serve(listener, router).await });

    for path in ["assets/lazy.js", "assets/admin.js", "assets/source.js", ".next/static/[id]/a.js"]
    {
        let path = root.join("container/app").join(path);
        files::make_directory(path.parent().unwrap()).unwrap();
        files::write(&path, "on disk").unwrap();
    }
    Replica {
        app: app.parse().unwrap(),
        version: "1".to_owned(),
        is_ready: true,
        address,
        host: "localhost".to_owned(),
        base: String::new(),
        files: root.join("container"),
    }
}

#[tokio::test]
async fn what_a_frontend_gives_to_any_visitor_is_kept_for_a_while() {
    ennead_host::tls::install_provider();
    let directory = tempfile::tempdir().unwrap();
    let root = Utf8Path::from_path(directory.path()).unwrap();
    let store = Store::new(root.join("store"));
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(store.clone().serve(listener));

    let client = reqwest::Client::builder().no_proxy().build().unwrap();
    let get = async |app: &str, path: &str| {
        let url = format!("http://{address}/{app}/{}", sha256_hex(path));
        let answer = client.get(url).send().await.unwrap();
        assert_eq!(answer.status() == 200, answer.headers().contains_key("x-content-type-options"));
        answer.text().await.unwrap()
    };
    let shop = "<script src='./assets/main.js'><img src='/assets/upload.png'>";
    let reviews = "A review: /files/7/assets/lazy.js <img src='/files/7/assets/main.js'> \
                   <link rel=\"preload\" as=\"image\" href=\"/files/7/assets/a.js\"> \
                   <link href='/shop/assets/a.css'>";
    let busy = "<script src=/assets/busy.js>";
    for (app, page) in [("api", "hello"), ("shop", shop), ("reviews", reviews), ("busy", busy)] {
        notice(&store, replica(root, app, page).await, &mut Attempts::new()).await;
    }

    store.sweep(store::KEPT_FOR);
    for (app, path, expected) in [
        ("shop", "/assets/main.js", "served"),
        ("shop", "/assets/lazy.js", "served"),
        ("shop", "/_next/static/[id]/a.js", "served"),
        ("shop", "/assets/admin.js", ""),
        ("shop", "/assets/source.js", ""),
        ("shop", "/assets/upload.png", ""),
        ("reviews", "/assets/lazy.js", "served"),
        ("reviews", "/shop/assets/lazy.js", "below /shop"),
        ("reviews", "/assets/main.js", ""),
        ("reviews", "/files/7/assets/lazy.js", ""),
        ("busy", "/assets/lazy.js", "served"),
        ("busy", "/assets/busy.js", ""),
        ("api", "/assets/lazy.js", ""),
    ] {
        assert_eq!(get(app, path).await, expected, "{app} {path}");
    }
    assert!(!root.join("store/busy/1").join(store::COMPLETE).exists());

    store.sweep(Duration::ZERO);
    assert_eq!(get("shop", "/assets/lazy.js").await, "");
}

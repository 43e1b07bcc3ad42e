//! Sends requests to the real server as other programs and websites would send them.
#![expect(clippy::unwrap_used, reason = "a failure here fails the test")]

use std::sync::{Arc, Mutex};

use axum::Router;
use axum::http::Uri;
use ennead_console::view::Model;
use ennead_console::{Access, Console, Order, guarded, router};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;

/// A console that nobody has opened yet.
struct Served {
    host: String,
    key: String,
    orders: Arc<Mutex<Vec<Order>>>,
    _updates: watch::Sender<Arc<Model>>,
}

async fn serve(pages: fn(Console) -> Router) -> Served {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let host = listener.local_addr().unwrap().to_string();
    let (access, key) = Access::new(host.clone());
    let (updates, model) = watch::channel(Arc::new(Model::default()));

    let orders: Arc<Mutex<Vec<Order>>> = Arc::default();
    let received = Arc::clone(&orders);
    let obey = move |order| {
        received.lock().unwrap().push(order);
        Ok(())
    };

    let console = Console {
        model,
        open: Arc::default(),
        access,
        obey: Box::new(obey),
        questions: tokio::sync::mpsc::unbounded_channel().0,
    };
    tokio::spawn(async move { axum::serve(listener, pages(console)).await });
    Served { host, key, orders, _updates: updates }
}

impl Served {
    /// Expects a redirect to `start`; returns the cookie's path, and a header with the cookie.
    async fn sign_in(&self, start: &str) -> (String, String) {
        let host = format!("Host: {}", self.host);
        let answer = self.send(&format!("GET /?key={}", self.key), &[&host], "").await;
        let cookie = answer.lines().find_map(|line| line.strip_prefix("set-cookie: ")).unwrap();
        assert!(cookie.contains("HttpOnly") && cookie.contains("SameSite"), "{cookie}");

        let root = cookie.split("; ").find_map(|part| part.strip_prefix("Path=")).unwrap();
        assert!(root.len() > 32, "a server on another port would get the cookie: {cookie}");
        assert!(answer.contains(&format!("location: {root}{start}\r\n")), "{answer}");
        (root.to_owned(), format!("Cookie: other=1; {}", cookie.split(';').next().unwrap()))
    }

    /// Sends a request with these header lines; returns the whole response.
    async fn send(&self, request: &str, headers: &[&str], body: &str) -> String {
        let mut stream = TcpStream::connect(&self.host).await.unwrap();
        let (headers, length) = (headers.join("\r\n"), body.len());
        let text = format!(
            "{request} HTTP/1.1\r\nConnection: close\r\nContent-Length: {length}\r\n{headers}\r\n\r\n{body}"
        );
        stream.write_all(text.as_bytes()).await.unwrap();

        let mut answer = String::new();
        stream.read_to_string(&mut answer).await.unwrap();
        answer
    }
}

#[tokio::test]
async fn only_the_owners_browser_gets_pages_and_only_these_pages_give_orders() {
    let served = serve(router).await;
    let host = format!("Host: {}", served.host);
    let (root, cookie) = served.sign_in("").await;
    let origin = format!("Origin: http://{}", served.host);

    let page = served.send(&format!("GET {root}"), &[&host, &cookie], "").await;
    assert!(page.starts_with("HTTP/1.1 200 "), "{page}");
    assert!(page.contains("default-src 'none'; script-src 'self'"), "{page}");
    assert!(!page.contains(&served.key), "the page holds the key");

    for (request, headers, status) in [
        ("GET /", vec![host.as_str()], 401),
        ("GET /live/", vec![&host], 401),
        ("GET /?key=0", vec![&host], 401),
        ("GET /", vec![&host, "Cookie: ennead-console=1"], 401),
        // Another name that resolves to this address, as after DNS rebinding.
        ("GET /", vec!["Host: example.com", &cookie], 403),
        ("POST /try", vec![&host, &origin], 401),
        ("POST /try", vec![&host, &cookie], 403),
        ("POST /try", vec![&host, &cookie, "Origin: http://example.com"], 403),
        ("POST /try", vec![&host, &cookie, "Origin: null"], 403),
    ] {
        for request in [request, &request.replacen('/', &root, 1)] {
            let answer = served.send(request, &headers, "server=db-1").await;
            assert!(answer.starts_with(&format!("HTTP/1.1 {status} ")), "{request}: {answer}");
            assert!(!answer.contains(root.trim_matches('/')), "{request} shows the path");
        }
    }
    assert!(served.orders.lock().unwrap().is_empty(), "a stranger's order was taken");

    let accepted =
        served.send(&format!("POST {root}try"), &[&host, &cookie, &origin], "server=db-1").await;
    assert!(accepted.starts_with("HTTP/1.1 303 "), "{accepted}");
    assert!(accepted.contains(&format!("location: {root}try\r\n")), "{accepted}");
    let wanted = Order::CutPower { server: "db-1".to_owned() };
    assert_eq!(*served.orders.lock().unwrap(), [wanted]);
}

#[tokio::test]
async fn links_stay_below_the_cookies_path() {
    let served = serve(router).await;
    let host = format!("Host: {}", served.host);
    let (root, cookie) = served.sign_in("").await;

    for path in ["", "try", "apps", "data", "dashboards", "dashboards/a", "apps/a", "logs/a"] {
        let page = served.send(&format!("GET {root}{path}"), &[&host, &cookie], "").await;
        assert!(page.contains(&format!(r#"href="{root}apps""#)), "{path}: {page}");

        let links = page.split("=\"").map(|rest| rest.split('"').next().unwrap());
        for link in links.filter(|link| link.starts_with('/') && !link.starts_with(&root)) {
            let file = served.send(&format!("GET {link}"), &[&host], "").await;
            assert!(file.starts_with("HTTP/1.1 200 "), "{path} links to {link}");
        }
    }
}

#[tokio::test]
async fn guarded_pages_get_their_requests_without_the_random_path() {
    let served = serve(|console| {
        let echo = Router::new().fallback(|uri: Uri| async move { format!("got {uri}") });
        guarded(echo, console.access, "/select/".to_owned())
    });
    let served = served.await;
    let host = format!("Host: {}", served.host);
    let (root, cookie) = served.sign_in("select/").await;

    let request = format!("GET {root}select/?a=1");
    assert!(served.send(&request, &[&host, &cookie], "").await.ends_with("got /select/?a=1"));
    assert!(served.send(&request, &[&host], "").await.starts_with("HTTP/1.1 401 "));
}

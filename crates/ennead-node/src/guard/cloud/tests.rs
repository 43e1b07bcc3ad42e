//! How the guard interprets the cloud's responses, tested with a scripted API.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use axum::Router;
use axum::http::{Method, StatusCode, Uri};
use axum::response::IntoResponse as _;
use ennead_hcloud::types::Server;
use serde_json::{Value, json};
use tokio::net::TcpListener;

use super::*;
use crate::world::RealWorld;
use ennead_host::files;

/// An API that gives the same answer to every request, or none if it has no status.
struct Api {
    cloud: Cloud,
    /// Number of requests that change something.
    asked: Arc<AtomicUsize>,
    dir: tempfile::TempDir,
}

const LIMIT: Duration = Duration::from_millis(400);
const LEFT: Duration = Duration::from_secs(2);
const SERVER: ServerId = ServerId(7);

fn named(servers: &[ServerId]) -> Vec<(ServerId, NodeName)> {
    servers.iter().map(|id| (*id, NodeName::new(format!("n{}", id.0)).unwrap())).collect()
}

/// Serves on a free port and returns the endpoint.
async fn serve(router: Router) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let endpoint = format!("http://{}/v1", listener.local_addr().unwrap());
    tokio::spawn(async move { axum::serve(listener, router).await.unwrap() });
    endpoint
}

impl Api {
    async fn new(status: Option<u16>, has_correlation_id: bool, body: Value) -> Self {
        let asked = Arc::new(AtomicUsize::new(0));
        let count = Arc::clone(&asked);
        let answer = move |method: Method| {
            let (count, body) = (Arc::clone(&count), body.to_string());
            async move {
                count.fetch_add(usize::from(method != Method::GET), Ordering::Relaxed);
                let Some(status) = status else { return std::future::pending().await };
                let mut answer = (StatusCode::from_u16(status).unwrap(), body).into_response();
                if has_correlation_id {
                    answer.headers_mut().insert("x-correlation-id", "1d".parse().unwrap());
                }
                answer
            }
        };

        let endpoint = serve(Router::new().fallback(answer)).await;
        let dir = tempfile::tempdir().unwrap();
        let token = Utf8PathBuf::from_path_buf(dir.path().join("token")).unwrap();
        files::write_private(&token, "the-token\n").unwrap();
        Self {
            cloud: Cloud::new(Arc::new(RealWorld), endpoint, token, named(&[SERVER]), LIMIT),
            asked,
            dir,
        }
    }

    async fn refusing(status: u16, code: &str) -> Self {
        let body = json!({ "error": { "code": code, "message": "words" } });
        Self::new(Some(status), true, body).await
    }

    fn asked(&self) -> usize {
        self.asked.load(Ordering::Relaxed)
    }
}

/// Like the guard, tries again after a refusal. The scripted APIs never show the server.
async fn fence(cloud: &Cloud, server: ServerId) -> ApiAnswer {
    match cloud.power_off(server, || LEFT).await {
        ApiAnswer::Refused(why) if why == UNANSWERED => cloud.power_off(server, || LEFT).await,
        answer => answer,
    }
}

fn action(status: &str) -> Value {
    let error = (status == "error").then(|| json!({ "code": "failed", "message": "no power" }));
    json!({ "id": 9, "command": "stop_server", "status": status, "progress": 1,
        "started": "2026-11-01T00:00:00Z", "finished": null, "resources": [], "error": error })
}

#[tokio::test]
async fn a_power_off_is_accepted_refused_or_unknown_and_sent_once() {
    let accepted = Api::new(Some(201), true, json!({ "action": action("running") })).await;
    let answer = fence(&accepted.cloud, SERVER).await;
    // This API does not show the server, so an operator may have switched it off.
    assert_eq!(answer, ApiAnswer::MaybeOff(ActionId(9)));

    let refusals = [
        (401, "unauthorized"),
        (403, "token_readonly"),
        (409, "conflict"),
        (423, "locked"),
        (429, "rate_limit_exceeded"),
    ];
    for (status, code) in refusals {
        let api = Api::refusing(status, code).await;
        let answer = fence(&api.cloud, SERVER).await;
        assert!(matches!(&answer, ApiAnswer::Refused(_)), "{code}: {answer:?}");
        assert_eq!(api.asked(), 1, "{code}");
    }

    let lost = Api::new(None, true, Value::Null).await;
    let odd = Api::new(Some(200), true, json!({ "nothing": 1 })).await;
    let unknown = [
        Api::refusing(500, "server_error").await,
        Api::refusing(503, "unavailable").await,
        lost,
        odd,
    ];
    for api in unknown {
        let answer = fence(&api.cloud, SERVER).await;
        assert!(matches!(&answer, ApiAnswer::Unknown(_)), "{answer:?}");
        assert_eq!(api.asked(), 1);
    }
}

/// Starts a server named `p` in a lab. Returns it, with the directory and the path of a token file.
async fn one_server(endpoint: &str, token: &str) -> (tempfile::TempDir, Utf8PathBuf, Server) {
    let dir = tempfile::tempdir().unwrap();
    let path = Utf8PathBuf::from_path_buf(dir.path().join("token")).unwrap();
    files::write_private(&path, token).unwrap();

    let token = SecretString::from(token.to_owned());
    let client = Client::new(endpoint, &token, RetryPolicy::default()).unwrap();
    let body = json!({ "name": "p", "server_type": "cx23", "image": "debian-13", "location": "fsn1",
        "start_after_create": true, "labels": {} });
    let created = client.create_server(&serde_json::from_value(body).unwrap()).await.unwrap();
    (dir, path, client.ensure_running(created.server.id).await.unwrap().object)
}

#[tokio::test]
async fn a_server_is_gone_only_for_a_token_that_sees_another_of_the_platform() {
    let lab = ennead_lab::lab_in_memory().await.unwrap();
    let (_dir, path, server) = one_server(&lab.endpoint, lab.token.text()).await;
    let existing = ServerId(server.id);
    let gone = ServerId(existing.0 + 1_000);
    let cloud = |servers: &[ServerId]| {
        Cloud::new(
            Arc::new(RealWorld),
            lab.endpoint.clone(),
            path.clone(),
            named(servers),
            Duration::from_secs(10),
        )
    };
    let left = || Duration::from_secs(20);

    let ours = cloud(&[gone, existing]);
    assert_eq!(ours.server(gone).await, Some(ServerStatus::Gone));
    assert_eq!(ours.power_off(gone, left).await, ApiAnswer::Gone);

    let name = |name| NodeName::new(name).unwrap();
    let servers = vec![(gone, name("p")), (existing, name("q"))];
    let replaced =
        Cloud::new(Arc::new(RealWorld), lab.endpoint.clone(), path.clone(), servers, LEFT);
    assert_eq!(replaced.server(gone).await, None, "another server has its name");

    let of_another_project = cloud(&[gone, ServerId(gone.0 + 1)]);
    assert_eq!(of_another_project.server(gone).await, None);
    let answer = fence(&of_another_project, gone).await;
    assert!(matches!(answer, ApiAnswer::Refused(_)), "{answer:?}");

    // An error page from a proxy does not count, even if the other server is visible through the
    // proxy.
    let (missing, seen) = (gone.to_string(), json!({ "server": server }).to_string());
    let proxy = serve(Router::new().fallback(async move |uri: Uri| {
        if uri.path().ends_with(&missing) {
            (StatusCode::NOT_FOUND, "no page".to_owned())
        } else {
            (StatusCode::OK, seen.clone())
        }
    }));
    let cloud = Cloud::new(Arc::new(RealWorld), proxy.await, path, named(&[gone, existing]), LIMIT);
    assert!(cloud.server(existing).await.is_some());
    assert_eq!(cloud.server(gone).await, None);
}

#[tokio::test]
async fn a_request_for_a_locked_server_is_retried() {
    let refusals = Arc::new(AtomicUsize::new(2));
    let answer = move |method: Method| {
        let refusals = Arc::clone(&refusals);
        async move {
            let refuse = |left: usize| left.checked_sub(1);
            let (status, body) = if method == Method::GET {
                (500, "{}".to_owned())
            } else if refusals.try_update(Ordering::Relaxed, Ordering::Relaxed, refuse).is_ok() {
                (423, json!({ "error": { "code": "locked", "message": "busy" } }).to_string())
            } else {
                (201, json!({ "action": action("running") }).to_string())
            };
            (StatusCode::from_u16(status).unwrap(), body).into_response()
        }
    };

    let endpoint = serve(Router::new().fallback(answer)).await;
    let dir = tempfile::tempdir().unwrap();
    let token = Utf8PathBuf::from_path_buf(dir.path().join("token")).unwrap();
    files::write_private(&token, "the-token\n").unwrap();

    let cloud =
        Cloud::new(Arc::new(RealWorld), endpoint, token, named(&[SERVER]), Duration::from_secs(10));
    let answer = fence(&cloud, SERVER).await;
    assert_eq!(answer, ApiAnswer::MaybeOff(ActionId(9)));
}

#[tokio::test]
async fn a_server_is_not_fenced_while_it_migrates_nor_right_afterwards() {
    let lab = ennead_lab::lab_in_memory().await.unwrap();
    let (_dir, path, server) = one_server(&lab.endpoint, lab.token.text()).await;
    let server = ServerId(server.id);
    let cloud = || {
        Cloud::new(
            Arc::new(RealWorld),
            lab.endpoint.clone(),
            path.clone(),
            named(&[server]),
            LEFT * 5,
        )
    };
    let (guard, left) = (cloud(), || Duration::from_secs(20));
    let migrating = ApiAnswer::Refused("the cloud is migrating the server".to_owned());

    let faults = ennead_hcloud::lab::LabClient::new(&lab.endpoint, lab.token.text());
    let fault = json!({ "kind": "migrate", "servers": ["p"] });
    faults.ask(Method::POST, "/faults", Some(&fault)).await.unwrap();
    assert_eq!(guard.power_off(server, left).await, migrating);

    faults.ask(Method::DELETE, "/faults", None).await.unwrap();
    assert_eq!(guard.power_off(server, left).await, migrating);
    assert!(matches!(cloud().power_off(server, left).await, ApiAnswer::Accepted(_)));
}

#[tokio::test]
async fn a_check_that_hangs_delays_the_power_off_by_one_attempt() {
    let answer = async |method: Method| {
        if method == Method::GET {
            std::future::pending::<()>().await;
        }
        (StatusCode::CREATED, json!({ "action": action("running") }).to_string())
    };
    let api = Api::refusing(500, "x").await;
    let endpoint = serve(Router::new().fallback(answer)).await;
    let cloud = Cloud::new(
        Arc::new(RealWorld),
        endpoint,
        api.cloud.token.clone(),
        named(&[SERVER]),
        LEFT * 5,
    );

    assert_eq!(cloud.power_off(SERVER, || LEFT).await, ApiAnswer::Refused(UNANSWERED.to_owned()));
    assert_eq!(cloud.power_off(SERVER, || LEFT).await, ApiAnswer::MaybeOff(ActionId(9)));
}

#[tokio::test]
async fn late_requests_are_not_sent() {
    let api = Api::new(Some(201), true, json!({ "action": action("running") })).await;
    let answer = api.cloud.power_off(SERVER, || Duration::from_millis(399)).await;
    assert!(matches!(answer, ApiAnswer::Refused(_)), "{answer:?}");
    assert_eq!(api.asked(), 0);
}

#[tokio::test]
async fn an_unreachable_cloud_switches_nothing_off_and_reports_nothing() {
    let api = Api::refusing(500, "x").await;
    let nobody = format!("http://127.0.0.1:{}/v1", super::super::testing::closed_port());
    let cloud =
        Cloud::new(Arc::new(RealWorld), nobody, api.cloud.token.clone(), named(&[SERVER]), LIMIT);
    assert!(matches!(fence(&cloud, SERVER).await, ApiAnswer::Refused(_)));
    assert_eq!(cloud.server(SERVER).await, None);
    assert_eq!(cloud.action(ActionId(9)).await, ActionState::Unknown);
}

#[tokio::test]
async fn a_token_that_others_can_read_is_not_used() {
    use std::os::unix::fs::PermissionsExt as _;
    let api = Api::new(Some(201), true, json!({ "action": action("running") })).await;
    let mode = |mode| {
        let permissions = std::fs::Permissions::from_mode(mode);
        std::fs::set_permissions(api.dir.path().join("token"), permissions).unwrap();
    };

    mode(0o644);
    let ApiAnswer::Refused(why) = fence(&api.cloud, SERVER).await else { panic!() };
    assert!(why.contains("chmod 0600") && !why.contains("the-token"), "{why}");
    assert_eq!(api.cloud.server(SERVER).await, None);
    assert_eq!(api.asked(), 0);

    mode(0o640);
    assert!(matches!(fence(&api.cloud, SERVER).await, ApiAnswer::MaybeOff(_)));

    files::remove(&api.cloud.token).unwrap();
    assert!(matches!(fence(&api.cloud, SERVER).await, ApiAnswer::Refused(_)));
}

#[tokio::test]
async fn the_status_of_an_action_is_understood() {
    let cases = [
        ("running", ActionState::Running),
        ("success", ActionState::Success),
        ("error", ActionState::Error("no power (failed)".to_owned())),
        ("else", ActionState::Unknown),
    ];
    for (status, expected) in cases {
        let api = Api::new(Some(200), true, json!({ "actions": [action(status)] })).await;
        assert_eq!(api.cloud.action(ActionId(9)).await, expected);
        assert_eq!(api.cloud.action(ActionId(8)).await, ActionState::Unknown, "another action");
    }
}

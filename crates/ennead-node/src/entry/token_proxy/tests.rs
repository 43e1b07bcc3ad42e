//! Tests of moving floating IPs through another load balancer, with real certificates and an
//! in-memory lab.

use camino::{Utf8Path, Utf8PathBuf};
use ennead_host::files;
use ennead_lab::lab_in_memory;
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair};
use serde_json::{Value, json};

use super::*;
use crate::guard::testing::closed_port;

struct TestCa {
    issuer: Issuer<'static, KeyPair>,
    dir: tempfile::TempDir,
}

impl TestCa {
    fn new() -> Self {
        let mut params = CertificateParams::new(Vec::new()).unwrap();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let key = KeyPair::generate().unwrap();

        let dir = tempfile::tempdir().unwrap();
        let ca = params.self_signed(&key).unwrap().pem();
        files::write(Utf8Path::from_path(dir.path()).unwrap().join("ca").as_path(), ca).unwrap();
        Self { issuer: Issuer::new(params, key), dir }
    }

    fn path(&self, name: &str) -> Utf8PathBuf {
        Utf8Path::from_path(self.dir.path()).unwrap().join(name)
    }

    /// Creates the daemon's configuration for a node, with a certificate for this service.
    fn config(&self, service: &str, node: &str, rest: &str, cloud: &str) -> Config {
        let names = [node, "localhost", "127.0.0.1"].map(str::to_owned).to_vec();
        let mut leaf = CertificateParams::new(names).unwrap();
        leaf.distinguished_name.push(DnType::CommonName, service);
        let key = KeyPair::generate().unwrap();

        let name = format!("{service}-{node}");
        let (cert, key_path) =
            (self.path(&format!("{name}.pem")), self.path(&format!("{name}.key")));
        files::write(&cert, leaf.signed_by(&key, &self.issuer).unwrap().pem()).unwrap();
        files::write_private(&key_path, key.serialize_pem()).unwrap();

        let (ca, token) = (self.path("ca"), self.path("token"));
        let text = format!(
            "format_version = 1\nnode = \"{node}\"\nserver = 1\ninterface = \"lo\"\n{rest}\n\
             [cloud]\nendpoint = \"{cloud}\"\ntoken = \"{token}\"\n\
             [etcd]\nendpoints = []\nca = \"{ca}\"\ncert = \"{cert}\"\nkey = \"{key_path}\"\nlease_s = 3\n"
        );
        toml::from_str(&text).unwrap()
    }
}

#[tokio::test]
async fn a_load_balancer_without_a_token_gets_its_own_addresses_and_no_others() {
    ennead_host::tls::install_provider();
    let lab = lab_in_memory().await.unwrap();
    let ca = TestCa::new();
    files::write_private(&ca.path("token"), lab.token.text()).unwrap();

    let http = reqwest::Client::new();
    let create = async |path: &str, kind: &str, body: Value| {
        let request = http.post(format!("{}{path}", lab.endpoint)).bearer_auth(lab.token.text());
        let created: Value = request.json(&body).send().await.unwrap().json().await.unwrap();
        created[kind]["id"].as_u64().unwrap_or_else(|| panic!("{created}"))
    };

    let server =
        json!({ "name": "w", "server_type": "cx23", "image": "debian-13", "location": "fsn1" });
    let server = create("/servers", "server", server).await;
    let address = |name: &str| json!({ "name": name, "type": "ipv4", "home_location": "fsn1" });
    let own = create("/floating_ips", "floating_ip", address("own")).await;
    let other = create("/floating_ips", "floating_ip", address("other")).await;

    let port = closed_port();
    let clients = format!("clients = {{ w = {{ server = {server}, addresses = [{own}] }} }}");
    let listen = format!("listen = \"127.0.0.1:{port}\"\n{clients}");
    let proxy = ca.config("entry", "control", &listen, &lab.endpoint);
    let serving = tokio::spawn(async move { serve(&proxy).await });

    let proxies = format!("proxies = [\"https://127.0.0.1:1\", \"https://127.0.0.1:{port}\"]");
    let config =
        |service: &str, node: &str| ca.config(service, node, &proxies, "http://127.0.0.1:1");
    let permitted = config("entry", "w");
    let caller = Cloud::Proxied(&RealWorld, &permitted);
    let started = ennead_host::clock::wait_until(
        Duration::from_secs(20),
        Duration::from_millis(20),
        async || caller.holder(own).await,
    );
    assert_eq!(started.await.unwrap(), None);

    // Whichever server the caller names, the address moves to the caller's own server.
    assert_eq!(caller.take(own, 4711).await, Ok(true));
    assert_eq!(caller.holder(own).await, Ok(Some(server)));
    assert_eq!(caller.take(own, server).await, Ok(false));

    let refused = caller.take(other, server).await.unwrap_err();
    assert!(refused.contains("403") && refused.contains("may not hold"), "{refused}");
    // A node that is not a client, and another service on a permitted node.
    let take = async |config| Cloud::Proxied(&RealWorld, &config).take(own, server).await;
    assert!(take(config("entry", "x")).await.unwrap_err().contains("403"));
    assert!(take(config("kubelet", "w")).await.is_err());

    serving.abort();
    lab.end().await;
}

//! Images that try to run without the limits of replicas.

use serde_json::{Value, json};

use super::lab::{TestLab, wait_until};
use ennead_tests::static_busybox;

/// `/ennead` becomes a link, so `/ennead/busybox` and `/ennead/init` are this script and not the
/// worker's binaries.
const IMPOSTOR: &str = "#!/bin/busybox sh\n/bin/busybox sleep 45\n";
const DOCKERFILE: &str = r#"FROM scratch
COPY busybox /bin/busybox
COPY --chmod=755 impostor /e/busybox
COPY --chmod=755 impostor /e/init
RUN ["/bin/busybox", "ln", "-s", "/proc/self/cwd/e", "/ennead"]
CMD ["/bin/busybox", "httpd", "-f"]
"#;

#[track_caller]
fn kubectl(lab: &TestLab, arguments: &[&str]) -> String {
    lab.place.ennead(&[&["kubectl"], arguments].concat()).succeeds().out
}

pub(super) fn pull_a_hostile_image(lab: &TestLab) {
    let (spec, directory) = (lab.place.spec(), lab.place.path().join("impostor"));
    std::fs::create_dir_all(&directory).unwrap();
    std::fs::copy(static_busybox(), directory.join("busybox")).unwrap();
    lab.place.put("impostor/impostor", IMPOSTOR);
    lab.place.put("impostor/Dockerfile", DOCKERFILE);

    let table = "[apps.impostor]\nsource = \"impostor\"\nreplicas = 1\nmemory_mib = 16\n";
    lab.place.put("ennead.toml", &format!("{spec}{table}"));
    let deployed = lab.run("deploy impostor");
    lab.place.put("ennead.toml", &spec);
    deployed.succeeds();
    kubectl(lab, &["delete", "deployment,pdb,secret", "--selector=app=impostor"]);

    // The pods remove themselves, but their events stay.
    wait_until("no job pulls", || !kubectl(lab, &["get", "jobs", "-o", "name"]).contains("/pull-"));
    let columns = "custom-columns=:.involvedObject.name,:.reason,:.message";
    let events = kubectl(lab, &["get", "events", "--no-headers", "-o", columns]);
    let of_pulls = |reason: &str| {
        let lines = events.lines().filter(|line| line.starts_with("pull-"));
        lines.filter(|line| line.split_whitespace().nth(1) == Some(reason)).collect::<Vec<_>>()
    };

    // The pull shows that the cluster admitted the pod, which it does only for pods with limits.
    assert!(of_pulls("Pulled").iter().any(|line| line.contains("/impostor@")), "{events}");
    assert!(of_pulls("Started").is_empty(), "{events}");
}

pub(super) fn create_pods_without_limits(lab: &TestLab) {
    let deployment = kubectl(lab, &["get", "deployment", "evil", "-o", "json"]);
    let deployment: Value = serde_json::from_str(&deployment).unwrap();
    let changed = |pointer: &str, value: Value| {
        let mut spec = deployment["spec"]["template"]["spec"].clone();
        *spec["containers"][0].pointer_mut(pointer).unwrap() = value;
        json!({ "apiVersion": "v1", "kind": "Pod", "metadata": { "name": "bare" }, "spec": spec })
    };
    let create = |pod: &Value| {
        lab.place.put("pod.json", &pod.to_string());
        lab.run("kubectl create --dry-run=server -f pod.json")
    };

    let raw = json!({ "drop": ["NET_RAW"], "add": ["NET_RAW"] });
    for (pointer, value, reason) in [
        ("/resources/limits", json!({ "memory": "16Mi" }), "no limit"),
        ("/resources/limits", json!({ "ephemeral-storage": "1Gi" }), "no limit"),
        ("/securityContext/capabilities", json!({ "drop": ["MKNOD"] }), "raw sockets"),
        ("/securityContext/capabilities", Value::Null, "raw sockets"),
        ("/securityContext/capabilities", raw, "raw sockets"),
        ("/securityContext/allowPrivilegeEscalation", json!(true), "gain privileges"),
    ] {
        let answer = create(&changed(pointer, value));
        assert!(answer.code != 0 && answer.out.contains(reason), "{answer:?}");
    }

    let mut third_party = changed("/resources", json!({}));
    third_party["spec"]["containers"][0]["image"] = "docker.io/library/nginx".into();
    create(&third_party).succeeds();
}

//! Compares a pod's limits in the lab with those on Debian's own kernel. An emulated control plane
//! is too slow, so the application is deployed in a lab. A virtual machine then runs the same pod,
//! with the image and the settings of that lab's worker.

use std::fs::File;
use std::path::Path;

use ennead_components::artifact::KUBE;
use serde_json::{Value, json};

use super::lab::{Platform, TestLab, in_repository, wait_until};
use ennead_tests::{Answer, static_busybox};

const WORKER: &str = "worker";
const DOCKERFILE: &str = r#"FROM scratch
COPY busybox limits /bin/
RUN ["/bin/busybox", "--install", "-s", "/bin"]
CMD ["/bin/sh", "/bin/limits"]
"#;

pub(super) fn compare(disk: &Path) {
    let lab = TestLab::start("pod", &Platform::new(include_str!("vm/pod.toml")));
    let in_lab = deploy(&lab);
    assert!(in_lab.contains("outlived a child with status 137"), "{in_lab}");
    let metrics = lab.on_ok(WORKER, "ennead node metrics --of kubelet");
    assert!(metrics.contains("ennead_app_memory_kills_total{app=\"limits\""), "{metrics}");

    export(&lab);
    lab.remove();

    let script = in_repository("crates/tests/scenarios/vm/run-pod");
    let output = std::process::Command::new(script).arg(disk).arg(lab.place.path()).output();
    let console = Answer::from(output.unwrap()).succeeds().out;
    let on_kernel: Vec<&str> =
        console.lines().filter_map(|line| line.trim_end().strip_prefix("pod: ")).collect();

    // The lab cannot allow more open files than its machine does.
    let mut expected = vec!["open files: 1048576 1048576"];
    expected.extend(in_lab.lines().skip(1));
    assert_eq!(on_kernel, expected, "{console}");
    assert!(console.contains(".scope/memory.events:oom_kill 1"), "{console}");
}

/// Returns the application's output.
fn deploy(lab: &TestLab) -> String {
    let directory = lab.place.path().join("limits");
    std::fs::create_dir(&directory).unwrap();
    std::fs::copy(static_busybox(), directory.join("busybox")).unwrap();
    lab.place.put("limits/limits", include_str!("vm/limits"));
    lab.place.put("limits/Dockerfile", DOCKERFILE);

    lab.expect_up();
    lab.run("deploy").succeeds();

    let output = || lab.run("kubectl logs deployment/limits").out;
    wait_until("the application has outlived its child", || output().contains("outlived"));
    output()
}

/// Writes the files that `run-pod` needs.
fn export(lab: &TestLab) {
    let get = ["kubectl", "get", "deployment", "limits", "-o", "json"];
    let mut spec = lab.place.ennead(&get).succeeds().json()["spec"]["template"]["spec"].take();

    // Only a control plane has secrets, other volumes than the node's, and labels for the node.
    spec["containers"][0]["envFrom"] = Value::Null;
    spec["affinity"] = Value::Null;
    for volume in spec["volumes"].as_array_mut().unwrap() {
        if volume["hostPath"].is_null() && volume["emptyDir"].is_null() {
            *volume = json!({ "name": volume["name"], "emptyDir": {} });
        }
    }
    let metadata = json!({ "name": "limits" });
    let pod = json!({ "apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec });
    lab.place.put("pod.json", &pod.to_string());

    let image = spec["containers"][0]["image"].as_str().unwrap();
    let settings = "/etc/kubelet /etc/containerd /etc/cni /etc/systemd/system/containerd.service.d";
    for (name, script) in [
        ("image.tar", format!("ctr --namespace k8s.io images export - {image}")),
        ("worker.tar", format!("tar -ch {settings} {}", KUBE.dir())),
    ] {
        let file = File::create(lab.place.path().join(name)).unwrap();
        let mut ssh = lab.place.command(&["ssh", WORKER, "--", "sh", "-c", &script]);
        assert!(ssh.stdout(file).status().unwrap().success(), "{script}");
    }
}

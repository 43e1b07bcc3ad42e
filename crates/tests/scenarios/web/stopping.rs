//! Replicas whose jobs do not end.

use super::{change_version, wait_for_log};
use crate::lab::{TestLab, wait_until};

#[track_caller]
fn pods(lab: &TestLab, app: &str) -> Vec<String> {
    let selector = format!("--selector=app={app}");
    let get = ["kubectl", "get", "pods", &selector, "--output=jsonpath={.items[*].metadata.name}"];
    lab.place.ennead(&get).succeeds().out.split_whitespace().map(str::to_owned).collect()
}

pub(super) fn kill_a_replica(lab: &TestLab) {
    lab.run("deploy stubborn").succeeds();
    let pod = pods(lab, "stubborn").remove(0);
    wait_for_log(lab, &["stubborn"], &format!("{pod} prints plainly"));

    lab.run("app scale stubborn 0").succeeds();
    wait_for_log(lab, &["stubborn", "--level=error"], &format!("{pod} was killed"));
}

/// Each of the two workers has room for one replica, so the third version needs that of another.
pub(super) fn deploy_three_times(lab: &TestLab) {
    let deploy = || {
        change_version(lab, "large");
        lab.run("deploy large").succeeds().err
    };
    // An earlier run may have failed.
    end_jobs(lab);
    deploy();
    let said = deploy();
    assert!(said.contains("still finishing: 1"), "{said}");
    let old = pods(lab, "large");
    deploy();

    let listed = lab.run("app list --json").succeeds().json();
    for app in listed.as_array().unwrap() {
        assert_eq!(app["ready"], app["replicas"], "{app}");
        assert!(app["app"] != "large" || app["finishing"] == 1, "{app}");
    }

    // The platform's timer may have made room before the deploy did, so only the log must say it.
    wait_until("the killed replica is gone", || pods(lab, "large").len() == 2);
    let left = pods(lab, "large");
    let killed = old.iter().find(|pod| !left.contains(pod)).unwrap();
    wait_for_log(lab, &["large", "--level=error"], &format!("killing {killed} before"));
    end_jobs(lab);
}

/// Gives the workers their memory back.
fn end_jobs(lab: &TestLab) {
    // `app scale` would wait for the jobs.
    lab.run("kubectl delete deployment/large --ignore-not-found").succeeds();
    wait_until("the jobs have ended", || {
        let left = pods(lab, "large");
        for pod in &left {
            // This fails for a pod that has just ended.
            lab.place.ennead(&["kubectl", "exec", pod, "--", "touch", "/tmp/done"]);
        }
        left.is_empty()
    });
}

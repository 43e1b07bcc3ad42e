//! Observes which containers have lost a process for lack of memory. Kubernetes reports that only
//! if the whole container ends. Also reads how many lines of their logs were dropped.

use std::collections::BTreeMap;

use ennead_host::{Command, Host};
use serde::{Deserialize, Serialize};

use crate::component::ComponentError;
use crate::status::{InstanceStatus, Metrics};

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Status {
    out_of_memory: Vec<Kills>,
    dropped_lines: BTreeMap<String, u64>,
}

#[derive(Debug, Serialize, Deserialize)]
struct Kills {
    app: String,
    container: String,
    count: u64,
}

pub(super) async fn observe(host: &dyn Host) -> Result<Status, ComponentError> {
    let dropped = host.read(super::DROPPED_LINES_PATH.into()).await?.unwrap_or_default();
    let dropped_lines = serde_json::from_slice(&dropped).unwrap_or_default();

    // The files of cgroup v2 and v1. grep fails if it finds nothing, or if a group ends meanwhile.
    let files = ["--include=memory.events", "--include=memory.oom_control"];
    let grep = Command::new("grep").args(files).args(["-rs", "^oom_kill [1-9]", "/sys/fs/cgroup"]);
    let counters = host.run(&grep).await?.stdout_text();
    if !counters.contains("kubepods") {
        return Ok(Status { dropped_lines, ..Status::default() });
    }

    let logs = host.run_ok(&Command::new("ls").args(["/var/log/containers"])).await?.stdout_text();
    let out_of_memory = logs.lines().filter_map(|log| kills(log, &counters)).collect();
    Ok(Status { out_of_memory, dropped_lines })
}

/// `log` is `POD_NAMESPACE_CONTAINER-ID.log`. A container has the name of its application, and the
/// path of its group has its ID.
fn kills(log: &str, counters: &str) -> Option<Kills> {
    let (app, id) = log.strip_suffix(".log")?.split_once("_default_")?.1.rsplit_once('-')?;
    let counter = counters.lines().find(|line| line.contains(id))?;
    let count = counter.rsplit_once(' ')?.1.parse().ok()?;
    Some(Kills { app: app.to_owned(), container: id.to_owned(), count })
}

impl InstanceStatus for Status {
    fn metrics(&self, to: &mut Metrics) {
        for Kills { app, container, count } in &self.out_of_memory {
            let labels = [("app", app.as_str()), ("container", container.as_str())];
            to.add("ennead_app_memory_kills_total", &labels, count);
        }
        for (app, count) in &self.dropped_lines {
            to.add("ennead_app_log_lines_dropped_total", &[("app", app)], count);
        }
    }
}

#[cfg(test)]
mod tests {
    use ennead_host::FakeHost;

    use super::*;

    #[tokio::test]
    async fn a_kill_counts_for_its_own_application() {
        let counters = "/kubepods.slice/memory.events:oom_kill 9\n\
                        /kubepods.slice/cri-containerd-a1.scope/memory.events:oom_kill 2\n";
        let logs = "my-shop-x_default_my-shop-a1.log\nblog-x_default_blog-b2.log\n";
        let host = FakeHost::new("n1").answer("grep", 2, counters).answer("ls", 0, logs);

        let mut metrics = Metrics::default();
        observe(&host).await.unwrap().metrics(&mut metrics);

        let expected = "ennead_app_memory_kills_total{app=\"my-shop\",container=\"a1\"} 2\n";
        assert_eq!(metrics.to_string(), expected);
    }
}

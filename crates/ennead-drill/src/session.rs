//! Lets drills act on a real platform.

use std::time::Duration;

use async_trait::async_trait;
use ennead_components::Priority;
use ennead_components::postgres::drill;
use ennead_hcloud::lab::{AskError, LabClient};
use ennead_hcloud::types::Server;
use ennead_host::{Agent, Command};
use ennead_model::inventory::Scope;
use ennead_model::{Inventory, Known, NodeFacts, NodeName};
use ennead_platform::session::Session;
use ennead_terminal::error::chain;
use futures::future::join_all;
use reqwest::Method;
use serde_json::{Value, json};
use tokio::io::BufReader;

use crate::{LabFault, Pipe, Platform, PlatformError, Process, partition};

/// HTTP status for a fault that is not active, or no longer active.
const NOT_FOUND: u16 = 404;
/// Timeout for the cloud to cut power to a server.
const POWER_DEADLINE: Duration = Duration::from_mins(2);

async fn server(session: &Session, what: &str, node: &NodeName) -> Result<Server, PlatformError> {
    let server = session.client().server_named(node.as_str()).await;
    let server = server.map_err(|error| PlatformError::new(what, &error))?;
    server.ok_or_else(|| PlatformError {
        what: what.to_owned(),
        why: format!("there is no server {node}"),
    })
}

/// Runs a command on a node, which must succeed, and returns its output.
async fn run_command(
    session: &Session,
    what: &str,
    node: &NodeName,
    command: Command,
) -> Result<String, PlatformError> {
    let ran = session.run_on(node, command).await;
    ran.map_err(|error| PlatformError { what: what.to_owned(), why: error.message })
}

fn lab<'s>(session: &'s Session, what: &str) -> Result<&'s LabClient, PlatformError> {
    session.lab().ok_or_else(|| PlatformError {
        what: what.to_owned(),
        why: "the endpoint is not a lab; set `endpoint = \"lab\"` in the spec".to_owned(),
    })
}

#[async_trait]
impl Platform for Session {
    async fn observe(&self, nodes: &[NodeName]) -> Result<Inventory, PlatformError> {
        let failed = |why| PlatformError { what: "observe".to_owned(), why };
        let mut cloud = self.observe_cloud().await.map_err(|error| failed(error.message))?;
        cloud.cloud.servers.retain(|name, _| nodes.iter().any(|node| node.as_str() == name));
        Ok(self.ask_nodes(cloud).await)
    }

    async fn observe_node(&self, node: &NodeName, scope: &Scope) -> Known<NodeFacts> {
        // A connection to a server that is off would only time out.
        match server(self, "observe", node).await {
            Ok(server) if server.status == "running" => {
                self.pool().observe_scope(node, scope).await
            }
            Ok(server) => Known::unknown(format!("its server is {}", server.status)),
            Err(error) => Known::unknown(error.why),
        }
    }

    async fn power_off(&self, node: &NodeName) -> Result<(), PlatformError> {
        let what = format!("power off {node}");
        let failed = |error| PlatformError::new(what.as_str(), &error);
        let server = server(self, &what, node).await?;
        let action = self.client().power_off(server.id).await.map_err(failed)?;
        self.client().wait_until_succeeded(&[action], POWER_DEADLINE).await.map_err(failed)?;
        Ok(())
    }

    async fn power_on(&self, node: &NodeName) -> Result<(), PlatformError> {
        let what = format!("power on {node}");
        let server = server(self, &what, node).await?;
        let done = self.client().ensure_running(server.id).await;
        done.map_err(|error| PlatformError::new(what.as_str(), &error))?;
        Ok(())
    }

    async fn server_status(&self, node: &NodeName) -> Result<String, PlatformError> {
        Ok(server(self, &format!("get the status of {node}"), node).await?.status)
    }

    async fn open_probe(&self, node: &NodeName) -> Result<Pipe, PlatformError> {
        let what = format!("start the probe on {node}");
        let failed = |error: &dyn std::error::Error| PlatformError::new(what.as_str(), error);
        let host = self.pool().host(node).await.map_err(|error| failed(&error))?;
        // The probe acts as a user, so it gets the priority of queries, not that of an observer.
        let command = Priority::Query.command().args(Agent::Probe.command().into_argv());
        let mut child = host.spawn(&command).await.map_err(|error| failed(&error))?;

        let closed = || PlatformError { what: what.clone(), why: "it has no pipes".to_owned() };
        let stdin = child.stdin.take().ok_or_else(closed)?;
        let stdout = child.stdout.take().ok_or_else(closed)?;
        Ok(Pipe {
            stdin: Box::new(stdin),
            stdout: Box::new(BufReader::new(stdout)),
            keep: Box::new((child, host)),
        })
    }

    async fn kill(&self, node: &NodeName, process: Process) -> Result<(), PlatformError> {
        let command = match process {
            Process::Postgres => drill::kill_postgres(&self.spec().options.postgres),
            Process::Patroni => drill::kill_patroni(),
        };
        run_command(self, &format!("kill {process} on {node}"), node, command).await?;
        Ok(())
    }

    async fn switch_over(
        &self,
        from: &NodeName,
        to: Option<&NodeName>,
    ) -> Result<(), PlatformError> {
        let what = format!("move the primary away from {from}");
        run_command(self, &what, from, drill::switchover(from, to)).await?;
        Ok(())
    }

    async fn reset_fence_count(&self, node: &NodeName) -> Result<(), PlatformError> {
        let command = Agent::ResetFenceCount.command();
        run_command(self, "reset the guards' count of fenced nodes", node, command).await?;
        Ok(())
    }

    async fn separate(
        &self,
        sides: &[Vec<NodeName>; 2],
        at_most: Duration,
    ) -> Result<(), PlatformError> {
        let what = "separate the sites";
        let failed = |why: String| PlatformError { what: what.to_owned(), why };
        let servers = self.observe_cloud().await.map_err(|it| failed(it.message))?.cloud.servers;

        let mut orders = Vec::new();
        for (side, other) in [(&sides[0], &sides[1]), (&sides[1], &sides[0])] {
            let mut addresses = Vec::new();
            for node in self.spec().fleet.nodes.values().filter(|it| other.contains(&it.name)) {
                addresses.push(node.address);
                addresses.extend(servers.get(node.name.as_str()).and_then(|it| it.public_ip));
            }
            let load = partition::separate(&addresses, at_most);
            orders.extend(side.iter().map(|node| run_command(self, what, node, load.clone())));
        }
        join_all(orders).await.into_iter().try_for_each(|it| it.map(drop))
    }

    async fn reconnect(&self, node: &NodeName) -> Result<(), PlatformError> {
        run_command(self, &format!("reconnect {node}"), node, partition::reconnect())
            .await
            .map(drop)
    }

    fn is_lab(&self) -> bool {
        self.lab().is_some()
    }

    async fn order_fault(&self, fault: &LabFault, at_most: Duration) -> Result<u64, PlatformError> {
        let what = fault.to_string();
        let failed = |why: String| PlatformError { what: what.clone(), why };
        let mut order = serde_json::to_value(fault).map_err(|error| failed(error.to_string()))?;
        if let Value::Object(fields) = &mut order {
            let ms = u64::try_from(at_most.as_millis()).unwrap_or(u64::MAX);
            fields.insert("for_ms".to_owned(), json!(ms));
        }

        let answer = lab(self, &what)?.ask(Method::POST, "/faults", Some(&order)).await;
        let answer = answer.map_err(|error| match error {
            AskError::Silent(_) => failed(format!(
                "{}; if the fault is active, it ends after {} s, or with `ennead lab fault clear`",
                chain(&error),
                at_most.as_secs()
            )),
            refused => PlatformError::new(what.as_str(), &refused),
        })?;
        answer["fault"]["id"].as_u64().ok_or_else(|| failed(format!("the lab answered {answer}")))
    }

    async fn clear_fault(&self, id: u64) -> Result<(), PlatformError> {
        let what = format!("end fault {id} of the lab");
        let lab = lab(self, &what)?;
        match lab.ask(Method::DELETE, &format!("/faults/{id}"), None).await {
            Ok(_) | Err(AskError::Refused { status: NOT_FOUND, .. }) => Ok(()),
            Err(error) => Err(PlatformError::new(what, &error)),
        }
    }
}

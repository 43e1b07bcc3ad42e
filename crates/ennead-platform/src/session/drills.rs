//! The platform's interface for drills.

use std::time::Duration;

use async_trait::async_trait;
use ennead_components::Priority;
use ennead_components::postgres::drill;
use ennead_drill::{LabFault, Pipe, Platform, PlatformError, Process};
use ennead_hcloud::lab::{AskError, LabClient};
use ennead_hcloud::types::Server;
use ennead_host::Command;
use ennead_model::inventory::Scope;
use ennead_model::{Inventory, Known, NodeFacts, NodeName};
use ennead_terminal::error::{CommandError, chain};
use reqwest::Method;
use serde_json::{Value, json};
use tokio::io::BufReader;

use super::Session;

/// Timeout for a command on a node.
const COMMAND_DEADLINE: Duration = Duration::from_secs(30);
/// HTTP status for a fault that is not active, or no longer active.
const NOT_FOUND: u16 = 404;
/// Timeout for the cloud to cut power to a server.
const POWER_DEADLINE: Duration = Duration::from_mins(2);

impl Session {
    async fn server(&self, what: &str, node: &NodeName) -> Result<Server, PlatformError> {
        let server = self.client.server_named(node.as_str()).await;
        let server = server.map_err(|error| PlatformError::new(what, &error))?;
        server.ok_or_else(|| PlatformError {
            what: what.to_owned(),
            why: format!("there is no server {node}"),
        })
    }

    /// Runs a command on a node, and returns its output if it succeeds.
    async fn run_command(
        &self,
        what: &str,
        node: &NodeName,
        command: Command,
    ) -> Result<String, PlatformError> {
        let output = self.pool.run(node, &command.deadline(COMMAND_DEADLINE)).await;
        let output = output.map_err(|error| PlatformError::new(what, &error))?;
        if output.success() {
            return Ok(output.stdout_text());
        }

        let stderr = output.stderr_tail().replace('\n', "; ");
        let why = format!("on {node} it ended with status {}: {stderr}", output.status);
        Err(PlatformError { what: what.to_owned(), why })
    }

    /// Runs a command on a node, which must succeed, and returns its output.
    pub async fn run_on(&self, node: &NodeName, command: Command) -> Result<String, CommandError> {
        let ran = self.run_command("run a command", node, command).await;
        ran.map_err(|error| CommandError::failed(error.why))
    }

    /// Returns a public address of the platform.
    pub async fn public_address(&self) -> Result<std::net::Ipv4Addr, CommandError> {
        Ok(self.public_addresses().await?[0])
    }

    /// Returns all public addresses of the platform: at least one.
    pub async fn public_addresses(&self) -> Result<Vec<std::net::Ipv4Addr>, CommandError> {
        let cloud = self.observe_cloud().await?.cloud;
        let all: Vec<_> = self.floating_ips(&cloud).map(|(_, facts)| facts.ip).collect();
        Some(all).filter(|all| !all.is_empty()).ok_or_else(|| {
            CommandError::usage("the platform has no public address")
                .hint("see [entries] in the spec")
        })
    }

    fn lab(&self, what: &str) -> Result<&LabClient, PlatformError> {
        self.lab.as_ref().ok_or_else(|| PlatformError {
            what: what.to_owned(),
            why: "the endpoint is not a lab; set `endpoint = \"lab\"` in the spec".to_owned(),
        })
    }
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
        match self.server("observe", node).await {
            Ok(server) if server.status == "running" => self.pool.observe_scope(node, scope).await,
            Ok(server) => Known::unknown(format!("its server is {}", server.status)),
            Err(error) => Known::unknown(error.why),
        }
    }

    async fn power_off(&self, node: &NodeName) -> Result<(), PlatformError> {
        let what = format!("power off {node}");
        let failed = |error| PlatformError::new(what.as_str(), &error);
        let server = self.server(&what, node).await?;
        let action = self.client.power_off(server.id).await.map_err(failed)?;
        self.client.wait_until_succeeded(&[action], POWER_DEADLINE).await.map_err(failed)?;
        Ok(())
    }

    async fn power_on(&self, node: &NodeName) -> Result<(), PlatformError> {
        let what = format!("power on {node}");
        let server = self.server(&what, node).await?;
        let done = self.client.ensure_running(server.id).await;
        done.map_err(|error| PlatformError::new(what.as_str(), &error))?;
        Ok(())
    }

    async fn server_status(&self, node: &NodeName) -> Result<String, PlatformError> {
        Ok(self.server(&format!("get the status of {node}"), node).await?.status)
    }

    async fn open_probe(&self, node: &NodeName) -> Result<Pipe, PlatformError> {
        let what = format!("start the probe on {node}");
        let failed = |error: &dyn std::error::Error| PlatformError::new(what.as_str(), error);
        let host = self.pool.host(node).await.map_err(|error| failed(&error))?;
        // The probe acts as a user, so it gets the priority of queries, not that of an observer.
        let command = Priority::Query.command().args(["/usr/local/bin/ennead", "node", "probe"]);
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
            Process::Postgres => drill::kill_postgres(&self.spec.options.postgres),
            Process::Patroni => drill::kill_patroni(),
        };
        self.run_command(&format!("kill {process} on {node}"), node, command).await?;
        Ok(())
    }

    async fn switch_over(
        &self,
        from: &NodeName,
        to: Option<&NodeName>,
    ) -> Result<(), PlatformError> {
        let what = format!("move the primary away from {from}");
        let command = drill::switchover(from.as_str(), to.map(NodeName::as_str));
        let output = self.run_command(&what, from, command).await?;
        if drill::has_switched(&output) {
            return Ok(());
        }

        let last =
            output.lines().rev().find(|line| line.contains("failed")).unwrap_or(output.trim());
        Err(PlatformError { what, why: last.to_owned() })
    }

    async fn forget_acts(&self, node: &NodeName) -> Result<(), PlatformError> {
        let command =
            Command::new("/usr/local/bin/ennead").args(["node", "guard", "--forget-acts"]);
        self.run_command("reset the guards' count of fenced nodes", node, command).await?;
        Ok(())
    }

    fn is_lab(&self) -> bool {
        self.lab.is_some()
    }

    async fn order_fault(&self, fault: &LabFault, at_most: Duration) -> Result<u64, PlatformError> {
        let what = fault.to_string();
        let failed = |why: String| PlatformError { what: what.clone(), why };
        let mut order = serde_json::to_value(fault).map_err(|error| failed(error.to_string()))?;
        if let Value::Object(fields) = &mut order {
            let ms = u64::try_from(at_most.as_millis()).unwrap_or(u64::MAX);
            fields.insert("for_ms".to_owned(), json!(ms));
        }

        let answer = self.lab(&what)?.ask(Method::POST, "/faults", Some(&order)).await;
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
        let lab = self.lab(&what)?;
        match lab.ask(Method::DELETE, &format!("/faults/{id}"), None).await {
            Ok(_) | Err(AskError::Refused { status: NOT_FOUND, .. }) => Ok(()),
            Err(error) => Err(PlatformError::new(what, &error)),
        }
    }
}

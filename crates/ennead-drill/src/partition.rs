//! A partition that needs no help from the cloud: rules of nftables on each node.
//!
//! The addresses expire in the kernel, so the partition ends even if the operator's machine dies.
//! Only incoming packets are dropped: a sender would get an error, which no real partition gives.

use std::net::Ipv4Addr;
use std::time::Duration;

use ennead_host::Command;

/// Creating the table first makes sure that deleting it succeeds.
const REMOVE: &str = "table inet ennead-partition {}\ndelete table inet ennead-partition\n";

/// Returns the command that drops all packets from these addresses for a while, except for SSH.
pub(crate) fn separate(from: &[Ipv4Addr], at_most: Duration) -> Command {
    let seconds = at_most.as_secs().max(1);
    let elements: Vec<String> = from.iter().map(|it| format!("{it} timeout {seconds}s")).collect();
    let elements = elements.join(", ");
    load(format!(
        "{REMOVE}table inet ennead-partition {{
            set beyond {{ type ipv4_addr; flags timeout; elements = {{ {elements} }}; }}
            chain prerouting {{
                type filter hook prerouting priority raw; policy accept;
                tcp dport 22 accept
                tcp sport 22 accept
                ip saddr @beyond drop
            }}
        }}\n"
    ))
}

/// Returns the command that ends the partition on a node.
pub(crate) fn reconnect() -> Command {
    load(REMOVE.to_owned())
}

fn load(rules: String) -> Command {
    Command::new("nft").args(["--file", "-"]).stdin(rules)
}

#[cfg(test)]
mod tests {
    use ennead_host::{Host as _, LocalHost};

    use super::*;

    /// Loads rules, and prints whether port 22 and another can be reached from 127.0.0.2. With
    /// `wait`, it first waits until the other can.
    const REACH: &str = r#"
import socket, subprocess, sys
subprocess.run("ip link set lo up; nft --file -", shell=True, check=True)
servers = [socket.create_server(("127.0.0.1", port)) for port in (22, 5432)]
def reaches(port):
    try: return bool(socket.create_connection(("127.0.0.1", port), 1, ("127.0.0.2", 0)))
    except TimeoutError: return False
while "wait" in sys.argv and not reaches(5432): pass
print(reaches(22), reaches(5432))
"#;

    async fn reach(at_most: Duration, argument: &str) -> String {
        let rules = separate(&[Ipv4Addr::new(127, 0, 0, 2)], at_most);
        let command = Command::new("unshare").args(["--net", "python3", "-c", REACH, argument]);
        let command = command.stdin(rules.stdin_text().unwrap());
        LocalHost::new("this machine").run_ok(&command).await.unwrap().stdout_text()
    }

    #[tokio::test]
    async fn it_spares_ssh_and_ends_by_itself() {
        let nft = Command::new("unshare").args(["--net", "nft", "list", "tables"]);
        let works = LocalHost::new("this machine").run_ok(&nft).await.is_ok();
        assert!(works, "NOT RUN: nft or the right to create a network namespace is missing");

        assert_eq!(reach(Duration::from_hours(1), "once").await, "True False\n");
        assert_eq!(reach(Duration::from_secs(2), "wait").await, "True True\n");
    }
}

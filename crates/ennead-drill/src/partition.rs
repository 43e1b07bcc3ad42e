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

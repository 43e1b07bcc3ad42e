//! Optional access from the lab's internet to this machine's network.
//!
//! Servers' packets leave with this machine's address. Forwarding is enabled only for the lab's
//! link and for the uplink, the link of the default route. The uplink's previous setting is stored
//! in the lab's directory. If the uplink did not forward before, it now forwards only replies.

use camino::{Utf8Path, Utf8PathBuf};
use ennead_host::{Command, Host as _, LocalHost, files};
use serde::{Deserialize, Serialize};

use super::cause::Cause;
use super::cgroup::write;
use super::names::LabNames;
use super::namespace;
use super::place::LabPlace;
use super::record::load;

/// The changes on this machine.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Changed {
    /// The link of the default route.
    uplink: String,
    /// Whether forwarding was disabled on the uplink before.
    forwarding_was_off: bool,
}

/// Enables access, and repairs missing parts.
pub(crate) async fn open(place: &LabPlace) -> Result<(), Cause> {
    let names = place.names();
    let changed = if let Some(changed) = load(&changes_path(&place.state))? {
        changed
    } else {
        let uplink = uplink().await?;
        let setting = files::read_text(&forwarding(&uplink))?.unwrap_or_default();
        let changed = Changed { uplink, forwarding_was_off: setting.trim() == "0" };
        let text = serde_json::to_string(&changed).map_err(|error| Cause::of(&error))?;
        files::write(&changes_path(&place.state), text)?;
        changed
    };

    // The filter must exist before any packet is forwarded.
    nft(script(&names, &place.public.to_string(), &changed)).await?;
    for rule in firewall_rules(&names) {
        if has_firewall().await && !iptables("--check", &rule).await? {
            LocalHost::new("lab").run_ok(&forward_rule("--insert", &rule)).await?;
        }
    }
    write(&forwarding(&names.host_link()), "1")?;
    if changed.forwarding_was_off {
        write(&forwarding(&changed.uplink), "1")?;
    }

    let lines = [
        // Without this, packets to an unassigned address would loop.
        format!("route replace unreachable {}", place.public),
        format!("route replace default via {} dev host", place.operator_address()),
    ];
    namespace::script_in(&names.internet(), &lines).await
}

/// Disables access while the lab keeps running.
pub(crate) async fn close_all(place: &LabPlace) -> Result<(), Cause> {
    let lines = ["route flush exact default".to_owned(), "route flush type unreachable".to_owned()];
    namespace::script_in(&place.names().internet(), &lines).await?;
    close(&place.names(), &place.state).await
}

/// Reverts the changes outside the lab's namespaces; no-op if there are none.
pub(crate) async fn close(names: &LabNames, state: &Utf8Path) -> Result<(), Cause> {
    let Some(changed) = load::<Changed>(&changes_path(state))? else { return Ok(()) };

    let path = forwarding(&changed.uplink);
    // The link may have been removed.
    if changed.forwarding_was_off && files::exists(&path)? {
        write(&path, "0")?;
    }

    for rule in firewall_rules(names) {
        while has_firewall().await && iptables("--delete", &rule).await? {}
    }
    let table = names.cgroup();
    nft(format!("table ip {table}\ndelete table ip {table}\n")).await?;
    files::remove(&changes_path(state))?;
    Ok(())
}

/// Returns whether iptables may drop forwarded packets, as it does with Docker or ufw. A packet
/// must pass all tables, so accepting it in the lab's own does not help.
async fn has_firewall() -> bool {
    let list = Command::new("iptables").args(["--wait", "--list-rules", "FORWARD"]);
    let listed = LocalHost::new("lab").run_ok(&list).await;
    listed.is_ok_and(|rules| rules.stdout_text().trim() != "-P FORWARD ACCEPT")
}

/// Returns the rules that let servers' packets and the replies through such a firewall.
fn firewall_rules(names: &LabNames) -> [String; 2] {
    let link = names.host_link();
    [
        format!("-i {link} -j ACCEPT"),
        format!("-o {link} -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT"),
    ]
}

fn forward_rule(verb: &str, rule: &str) -> Command {
    Command::new("iptables").args(["--wait", verb, "FORWARD"]).args(rule.split(' '))
}

/// Checks or deletes a rule, and returns whether it existed.
async fn iptables(verb: &str, rule: &str) -> Result<bool, Cause> {
    Ok(LocalHost::new("lab").run(&forward_rule(verb, rule)).await?.success())
}

fn script(names: &LabNames, public: &str, changed: &Changed) -> String {
    let (table, link, uplink) = (names.cgroup(), names.host_link(), &changed.uplink);
    let guard = if changed.forwarding_was_off {
        format!("ct state established,related accept\niifname \"{uplink}\" drop\n")
    } else {
        String::new()
    };
    format!(
        "table ip {table}\ndelete table ip {table}\ntable ip {table} {{\n\
         chain leave {{\ntype nat hook postrouting priority 100; policy accept;\n\
         ip saddr {public} oifname != \"{link}\" masquerade\n}}\n\
         chain pass {{\ntype filter hook forward priority 0; policy accept;\n{guard}}}\n}}\n"
    )
}

async fn uplink() -> Result<String, Cause> {
    let command = Command::new("ip").args(["-4", "-o", "route", "show", "default"]);
    let text = LocalHost::new("lab").run_ok(&command).await?.stdout_text();
    parse_uplink(&text).ok_or_else(|| Cause("this machine has no default route".to_owned()))
}

fn parse_uplink(text: &str) -> Option<String> {
    let mut words = text.lines().next()?.split_whitespace().skip_while(|word| *word != "dev");
    words.nth(1).map(str::to_owned)
}

async fn nft(script: String) -> Result<(), Cause> {
    let command = Command::new("nft").args(["-f", "-"]).stdin(script);
    LocalHost::new("lab").run_ok(&command).await?;
    Ok(())
}

fn changes_path(state: &Utf8Path) -> Utf8PathBuf {
    state.join("egress.json")
}

fn forwarding(link: &str) -> Utf8PathBuf {
    Utf8PathBuf::from(format!("/proc/sys/net/ipv4/conf/{link}/forwarding"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_link_of_the_default_route_is_found() {
        let text = "default via 192.0.2.1 dev eth0 proto dhcp metric 100 \\\ndefault dev wlan0\n";
        assert_eq!(parse_uplink(text), Some("eth0".to_owned()));
        assert_eq!(parse_uplink(""), None);
    }

    #[test]
    fn a_link_that_already_forwarded_gets_no_filter() {
        let changed =
            |forwarding_was_off| Changed { uplink: "eth0".to_owned(), forwarding_was_off };
        let names = LabNames::new("one");
        let guarded = script(&names, "198.18.7.0/24", &changed(true));
        assert!(guarded.contains("iifname \"eth0\" drop"), "{guarded}");
        assert!(!script(&names, "198.18.7.0/24", &changed(false)).contains("drop"));
    }
}

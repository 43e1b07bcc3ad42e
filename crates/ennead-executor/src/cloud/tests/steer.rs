//! Addresses leave their name before they move, and come back.

use ennead_model::CloudAction;
use ennead_model::cloud::NamedAddress;
use ennead_planner::plan::objects::platform_labels;

use super::platform::{Bench, PLATFORM, server, up};

const ZONE: &str = "example.com";

fn address(floating_ip: &str) -> NamedAddress {
    let (floating_ip, zone) = (floating_ip.to_owned(), ZONE.to_owned());
    NamedAddress { floating_ip, zone, name: "app".to_owned() }
}

fn withdraw(floating_ip: &str, server: &str) -> CloudAction {
    let (address, server) = (address(floating_ip), server.to_owned());
    CloudAction::WithdrawAddress { address, substitutes: Vec::new(), server, wait_s: 0 }
}

/// The servers `a` and `b` hold the floating IPs `of-a` and `of-b`, and one name points to both.
fn entry() -> Vec<CloudAction> {
    let labels = || platform_labels(PLATFORM);
    let mut actions = up("a");
    actions
        .extend([server("b"), CloudAction::CreateZone { name: ZONE.to_owned(), labels: labels() }]);

    for server in ["a", "b"].map(str::to_owned) {
        let (name, home_location) = (format!("of-{server}"), "hil".to_owned());
        actions.push(CloudAction::CreateFloatingIp {
            name: name.clone(),
            home_location,
            labels: labels(),
        });
        actions.push(CloudAction::AssignFloatingIp { name, server });
    }

    let NamedAddress { zone, name, .. } = address("");
    let floating_ips = vec!["of-a".to_owned(), "of-b".to_owned()];
    actions.push(CloudAction::CreateRecords {
        zone,
        name,
        ttl_s: 60,
        floating_ips,
        labels: labels(),
    });
    actions
}

#[tokio::test]
async fn only_the_holders_address_is_withdrawn_and_never_the_last_one() {
    let lab = Bench::open().await;
    lab.apply_all(&entry()).await;
    let zone = lab.client.zone_named(ZONE).await.unwrap().unwrap().id;
    let announce = CloudAction::AnnounceAddress { address: address("of-a"), moved_from: None };

    for (action, addresses) in [
        (withdraw("of-a", "b"), 2),
        (withdraw("of-a", "a"), 1),
        (withdraw("of-b", "b"), 1),
        (announce.clone(), 2),
        (announce, 2),
    ] {
        lab.apply(&action).await.unwrap();
        let name = lab.client.rrset(zone, "app", "A").await.unwrap().unwrap();
        assert_eq!(name.records.len(), addresses, "{}", action.summary());
    }
}

#[tokio::test]
async fn a_name_with_one_address_gets_the_substitutes() {
    let lab = Bench::open().await;
    lab.apply_all(&entry()).await;
    lab.apply(&withdraw("of-b", "b")).await.unwrap();
    lab.apply(&CloudAction::PowerOn { server: "b".to_owned() }).await.unwrap();

    let (address, substitutes) = (address("of-a"), vec!["of-b".to_owned()]);
    let server = "a".to_owned();
    lab.apply(&CloudAction::WithdrawAddress { address, substitutes, server, wait_s: 0 })
        .await
        .unwrap();

    let zone = lab.client.zone_named(ZONE).await.unwrap().unwrap().id;
    let records = lab.client.rrset(zone, "app", "A").await.unwrap().unwrap().records;
    let of_b = lab.client.floating_ip_named("of-b").await.unwrap().unwrap();
    assert_eq!(records.iter().map(|it| &it.value).collect::<Vec<_>>(), [&of_b.ip]);
}

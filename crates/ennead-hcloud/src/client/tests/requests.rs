//! Tests requests: paging, errors, retries and their limits.

use std::time::Duration;

use ennead_host::clock::Stopwatch;
use secrecy::SecretString;
use serde_json::json;

use super::fixtures::{group, group_body, labels, ours, page};
use super::scripted::{Reply, Scripted, ok, quick, refused};
use crate::client::{Client, RetryPolicy};
use crate::error::CloudError;

const GROUPS: &str = "placement_groups";

#[tokio::test]
async fn all_pages_are_read() {
    let one = |id: u64| [group(id, &format!("g{id}"), &labels(), &[])];
    let pages = [(1, Some(2)), (2, Some(3)), (3, None)];
    let replies = pages.map(|(id, next)| ok(page(GROUPS, &one(id), next))).to_vec();
    let api = Scripted::start(vec![("GET /placement_groups", replies)]).await;

    let groups = api.client().placement_groups("platform=one").await.unwrap();
    assert_eq!(groups.iter().map(|group| group.id).collect::<Vec<_>>(), [1, 2, 3]);
    assert_eq!(
        api.requests()[2],
        "GET /placement_groups?page=3&per_page=50&label_selector=platform%3Done"
    );
}

#[tokio::test]
async fn repeated_pages_are_an_error() {
    let replies = vec![ok(page(GROUPS, &[], Some(1)))];
    let api = Scripted::start(vec![("GET /placement_groups", replies)]).await;
    let error = api.client().placement_groups("").await.unwrap_err();
    assert!(matches!(error, CloudError::Decode { .. }), "{error}");
}

#[tokio::test]
async fn a_creation_is_retried_only_if_it_was_certainly_not_carried_out() {
    let cases = [
        (refused(409, "conflict"), 4),
        (refused(423, "locked"), 4),
        (refused(429, "rate_limit_exceeded"), 4),
        (refused(502, "bad_gateway"), 1),
        (refused(503, "unavailable"), 1),
        (refused(504, "timeout"), 1),
        (refused(500, "server_error"), 1),
        (Reply::Lost, 1),
        (refused(409, "uniqueness_error"), 1),
        (refused(403, "resource_limit_exceeded"), 1),
        (refused(412, "resource_unavailable"), 1),
        (refused(422, "invalid_input"), 1),
        (refused(423, "protected"), 1),
        (refused(401, "unauthorized"), 1),
    ];

    for (reply, tries) in cases {
        let api = Scripted::start(vec![("POST /placement_groups", vec![reply])]).await;
        let error = api.client().create_placement_group(&group_body("g")).await.unwrap_err();
        assert_eq!(api.requests().len(), tries, "{error}");
        let call = error.call().unwrap();
        assert_eq!((call.method, call.path.as_str()), ("POST", "/placement_groups"));
        assert_eq!(usize::try_from(call.tries).unwrap(), tries);
    }
}

#[tokio::test]
async fn a_read_is_retried_after_every_temporary_error() {
    let replies = [
        refused(502, "bad_gateway"),
        Reply::Is(504, vec![], json!("a proxy's page")),
        Reply::Lost,
        ok(page(GROUPS, &[], None)),
    ];
    let api = Scripted::start(vec![("GET /placement_groups", replies.to_vec())]).await;

    assert_eq!(api.client().placement_groups("").await, Ok(vec![]));
    assert_eq!(api.requests().len(), 4);
}

#[tokio::test]
async fn the_time_spent_on_one_request_has_a_limit() {
    let api = Scripted::start(vec![("GET /placement_groups", vec![refused(423, "locked")])]).await;
    let policy = RetryPolicy {
        tries_max: 1000,
        pause_min: Duration::from_millis(50),
        pause_max: Duration::from_millis(50),
        total_max: Duration::from_secs(2),
        ..quick()
    };

    let error = api.client_with(policy).placement_groups("").await.unwrap_err();
    // Far below the limit on attempts, so it was the timeout that ended them.
    assert!((2..42).contains(&api.requests().len()), "{}", api.requests().len());
    let text = error.to_string();
    assert!(text.contains("locked, 1d1d17e504e28a4c, after "), "{text}");
}

#[tokio::test]
async fn a_retry_after_a_rate_limit_waits_as_long_as_the_cloud_asks() {
    let limited = Reply::Is(429, vec![("retry-after", "1")], json!({}));
    let replies = vec![limited, ok(page(GROUPS, &[], None))];
    let api = Scripted::start(vec![("GET /placement_groups", replies)]).await;

    let watch = Stopwatch::start();
    api.client().placement_groups("").await.unwrap();
    assert!(watch.elapsed() >= Duration::from_secs(1), "{:?}", watch.elapsed());
}

#[tokio::test]
async fn an_unreachable_api_is_reported_soon() {
    let endpoint = "http://127.0.0.1:9/v1";
    let policy = RetryPolicy { connect_total_max: Duration::ZERO, ..quick() };
    let client = Client::new(endpoint, &SecretString::from("the-token"), policy).unwrap();

    let error = client.create_placement_group(&group_body("g")).await.unwrap_err();
    let CloudError::Unreachable { sent: false, at, .. } = &error else { panic!("{error:?}") };
    assert_eq!(at.tries, 1);
    let text = error.to_string();
    assert!(text.contains(endpoint) && text.contains("refused"), "{text}");
    assert!(!text.contains("the-token"), "{text}");
}

#[tokio::test]
async fn the_error_about_an_unexpected_response_names_the_field() {
    let replies = vec![ok(json!({"server": {"id": 1}}))];
    let api = Scripted::start(vec![("GET /servers/1", replies)]).await;
    let text = api.client().server(1).await.unwrap_err().to_string();
    assert!(text.starts_with("GET /servers/1: ") && text.contains("`name`"), "{text}");
}

#[tokio::test]
async fn with_one_try_no_request_is_sent_twice() {
    let replies = [
        refused(423, "locked"),
        refused(429, "rate_limit_exceeded"),
        refused(502, "bad_gateway"),
        Reply::Lost,
    ];

    for reply in replies {
        let api = Scripted::start(vec![("POST /servers/7/actions/poweroff", vec![reply])]).await;
        let once = RetryPolicy { tries_max: 1, ..quick() };
        let error = api.client_with(once).power_off(7).await.unwrap_err();
        assert_eq!(api.requests().len(), 1, "{error}");
    }
}

#[tokio::test]
async fn a_request_is_not_sent_if_the_connection_does_not_open_in_time() {
    // An address reserved for documentation (RFC 5737), where nothing answers.
    let policy = RetryPolicy {
        tries_max: 1,
        connect_max: Duration::from_millis(50),
        answer_max: Duration::from_mins(1),
        ..quick()
    };
    let client =
        Client::new("https://192.0.2.1/v1", &SecretString::from("the-token"), policy).unwrap();

    let error = client.power_off(7).await.unwrap_err();
    let CloudError::Unreachable { sent: false, .. } = &error else { panic!("{error:?}") };
}

#[tokio::test]
async fn rules_that_the_cloud_spells_differently_are_not_set_forever() {
    let firewall = |port: &str| {
        let rule = json!({"direction": "in", "protocol": "tcp", "port": port,
            "source_ips": ["0.0.0.0/0"], "destination_ips": []});
        json!({"id": 7, "name": "f", "labels": labels(), "rules": [rule], "applied_to": [],
            "created": "2026-11-01T00:00:00Z"})
    };
    let api = Scripted::start(vec![
        ("GET /firewalls", vec![ok(page("firewalls", &[firewall("22")], None))]),
        ("GET /firewalls/7", vec![ok(json!({"firewall": firewall("22")}))]),
        ("POST /firewalls/7/actions/set_rules", vec![ok(json!({"actions": []}))]),
    ])
    .await;
    let body = serde_json::from_value(firewall("22-22")).unwrap();

    let error = api.client().ensure_firewall(&body, &ours()).await.unwrap_err();
    assert!(error.to_string().contains("22-22"), "{error}");
    assert_eq!(api.requests().iter().filter(|it| it.contains("set_rules")).count(), 4);
}

/// Source: "List RRSets" in the API's reference, which answers `incorrect_zone_mode` for them.
#[tokio::test]
async fn secondary_zones_are_like_zones_outside_the_project() {
    let zone = |id, mode| json!({ "id": id, "name": mode, "mode": mode, "labels": {} });
    let zones = ok(json!({ "zones": [zone(1, "secondary"), zone(2, "primary")] }));
    let api = Scripted::start(vec![("GET /zones", vec![zones])]).await;
    let zones = api.client().zones("").await.unwrap();
    assert_eq!(zones.iter().map(|zone| zone.id).collect::<Vec<_>>(), [2]);
}

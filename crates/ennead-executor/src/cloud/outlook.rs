//! Finds what the cloud has blocked or is about to withdraw, before a repair runs into it.

use std::collections::BTreeSet;

use ennead_hcloud::types::{FloatingIp, Image, Server, ServerType};
use ennead_hcloud::{Client, CloudError};
use ennead_model::{Finding, Fleet};

use super::owner;

pub(super) async fn check(
    client: &Client,
    fleet: &Fleet,
    image: &str,
) -> Result<Vec<Finding>, CloudError> {
    let ours = owner(&fleet.platform).selector();
    let mut findings = blocked(&client.servers(&ours).await?, &client.floating_ips(&ours).await?);

    let types = client.server_types().await?;
    findings.extend(ending(fleet, &types));
    let images = client.images_named(image).await?;
    findings
        .extend(missing(fleet, &types, image, &images).or_else(|| image_ending(image, &images)));
    Ok(findings)
}

fn blocked(servers: &[Server], floating_ips: &[FloatingIp]) -> Vec<Finding> {
    let of_servers = servers.iter().filter_map(|server| {
        let address = server.public_net.ipv4.as_ref().filter(|address| address.blocked)?;
        Some((format!("server/{}", server.name), &address.ip))
    });
    let floating = floating_ips.iter().filter(|address| address.blocked);
    let floating = floating.map(|address| (format!("floating-ip/{}", address.name), &address.ip));

    let finding = |(place, ip): (String, &String)| {
        Finding::warning("address-blocked", place, format!("Hetzner has blocked {ip}"))
            .hint("look for Hetzner's message about it, and ask its support to unblock the address")
    };
    of_servers.chain(floating).map(finding).collect()
}

fn ending(fleet: &Fleet, types: &[ServerType]) -> Vec<Finding> {
    let used = fleet.nodes.values().filter_map(|node| {
        let site = fleet.site_of(node)?;
        Some((&node.server_type, &site.name, &site.location))
    });

    let findings =
        used.collect::<BTreeSet<_>>().into_iter().filter_map(|(name, site, location)| {
            let kind = types.iter().find(|kind| kind.name == *name)?;
            let here = kind.locations.iter().find(|at| at.name == *location)?;
            let end = &here.deprecation.as_ref().or(kind.deprecation.as_ref())?.unavailable_after;

            let message = format!("{name} is not sold in {location} after {end:.10}");
            let hint =
                "choose another server_type: after that day, a lost server cannot be bought again";
            Some(Finding::warning("server-type-ends", format!("sites.{site}"), message).hint(hint))
        });
    findings.collect()
}

fn image_ending(name: &str, images: &[Image]) -> Option<Finding> {
    let end =
        images.iter().filter_map(|it| Some(&it.deprecation.as_ref()?.unavailable_after)).min()?;
    let message = format!("Hetzner withdraws the image {name} after {end:.10}");
    let hint = "upgrade ennead before that day: afterwards, a lost server cannot be bought again";
    Some(Finding::warning("image-ends", "cloud.image", message).hint(hint))
}

fn missing(fleet: &Fleet, types: &[ServerType], name: &str, images: &[Image]) -> Option<Finding> {
    let is_used = |kind: &&ServerType| fleet.nodes.values().any(|it| it.server_type == kind.name);
    let has_image =
        |kind: &ServerType| images.iter().any(|it| it.architecture == kind.architecture);
    let kind = types.iter().filter(is_used).find(|kind| !has_image(kind))?;

    let message =
        format!("Hetzner has no image {name} for {}, so no server can be created", kind.name);
    let hint = "use a version of ennead that supports one of Hetzner's current images";
    Some(Finding::error("image-missing", "cloud.image", message).hint(hint))
}

#[cfg(test)]
mod tests {
    use ennead_hcloud::types::Deprecation;
    use ennead_model::{Catalogue, CloudAction};
    use ennead_planner::plan::objects::platform_labels;
    use ennead_spec::{parse_spec, preset};

    use super::super::tests::platform::{Bench, PLATFORM, up};
    use super::*;

    #[tokio::test]
    async fn a_type_near_its_end_and_a_missing_image_are_reported() {
        let lab = Bench::open().await;
        let spec = parse_spec(preset("seed").unwrap().text, Catalogue::embedded()).spec.unwrap();
        assert_eq!(check(&lab.client, &spec.fleet, "debian-13").await.unwrap(), []);

        let findings = check(&lab.client, &spec.fleet, "debian-7").await.unwrap();
        assert!(findings[0].message.contains("no image debian-7"), "{findings:?}");

        let mut types = lab.client.server_types().await.unwrap();
        let unavailable_after = "2027-01-31T00:00:00+00:00".to_owned();
        let end = Deprecation { unavailable_after, announced: String::new() };
        for at in types.iter_mut().flat_map(|kind| &mut kind.locations) {
            at.deprecation = Some(end.clone());
        }
        // Source: `deprecation` of an image in the API's reference.
        let mut images = lab.client.images_named("debian-13").await.unwrap();
        images[0].deprecation = Some(end);
        let message = image_ending("debian-13", &images).unwrap().message;
        assert_eq!(message, "Hetzner withdraws the image debian-13 after 2027-01-31");

        let findings = ending(&spec.fleet, &types);
        assert_eq!(findings.len(), 1);
        assert_eq!(findings[0].message, "cpx22 is not sold in fsn1 after 2027-01-31");
    }

    #[tokio::test]
    async fn blocked_addresses_are_reported() {
        let lab = Bench::open().await;
        let (name, home_location) = ("entry".to_owned(), "fsn1".to_owned());
        let labels = platform_labels(PLATFORM);
        lab.apply_all(&up("a")).await;
        lab.apply_all(&[CloudAction::CreateFloatingIp { name, home_location, labels }]).await;
        let mut servers = lab.client.servers("").await.unwrap();
        let mut floating_ips = lab.client.floating_ips("").await.unwrap();
        assert_eq!(blocked(&servers, &floating_ips), []);

        servers[0].public_net.ipv4.as_mut().unwrap().blocked = true;
        floating_ips[0].blocked = true;
        let findings = blocked(&servers, &floating_ips);
        let places: Vec<&str> = findings.iter().map(|finding| finding.place.as_str()).collect();
        assert_eq!(places, ["server/a", "floating-ip/entry"]);
    }
}

//! The metadata service for servers at 169.254.169.254, with Hetzner's paths.
//!
//! It listens in the internet router's namespace, so only this lab's servers can reach it. It
//! identifies a server by its source address, which the router has verified.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use axum::Router;
use axum::extract::{ConnectInfo, Path, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use axum::routing::get;

use super::cause::Cause;
use super::namespace;
use super::network::METADATA;
use super::place::{LabPlace, ids};
use super::record::{ServerRecord, find_server, load_network};
use crate::state::{Prefix, PrefixExt as _};

/// Answers until the returned future is dropped.
pub(crate) async fn serve(
    place: LabPlace,
) -> Result<impl Future<Output = std::io::Result<()>>, Cause> {
    let listener = namespace::listen(&place.names().internet(), (METADATA, 80).into()).await?;
    let listener =
        tokio::net::TcpListener::from_std(listener).map_err(|error| Cause::of(&error))?;

    let routes = Router::new()
        .route("/hetzner/v1/userdata", get(user_data))
        .route("/hetzner/v1/metadata", get(summary))
        .route("/hetzner/v1/metadata/{key}", get(one))
        .with_state(place);
    let service = routes.into_make_service_with_connect_info::<SocketAddr>();
    Ok(async move { axum::serve(listener, service).await })
}

/// Returns the server that sent the request.
fn server_at(place: &LabPlace, from: SocketAddr) -> Result<Option<ServerRecord>, Cause> {
    let IpAddr::V4(address) = from.ip() else { return Ok(None) };
    for id in ids(&place.servers())? {
        // The server may have been removed in the meantime.
        let Some(record) = find_server(place, id)? else { continue };
        if record.seed.public_ip == Some(address) {
            return Ok(Some(record));
        }
    }
    Ok(None)
}

type Peer = ConnectInfo<SocketAddr>;

fn answer(
    place: &LabPlace,
    from: SocketAddr,
    text: impl FnOnce(&LabPlace, &ServerRecord) -> Option<String>,
) -> Response {
    match server_at(place, from) {
        Ok(Some(record)) => match text(place, &record) {
            Some(text) if text.is_empty() => StatusCode::NO_CONTENT.into_response(),
            Some(text) => text.into_response(),
            None => StatusCode::NOT_FOUND.into_response(),
        },
        Ok(None) => StatusCode::NOT_FOUND.into_response(),
        Err(why) => {
            tracing::warn!(%from, %why, "metadata");
            StatusCode::INTERNAL_SERVER_ERROR.into_response()
        }
    }
}

async fn user_data(State(place): State<LabPlace>, ConnectInfo(from): Peer) -> Response {
    answer(&place, from, |_, record| Some(record.seed.user_data.clone().unwrap_or_default()))
}

async fn summary(State(place): State<LabPlace>, ConnectInfo(from): Peer) -> Response {
    answer(&place, from, |_, record| Some(render_summary(record)))
}

async fn one(
    State(place): State<LabPlace>,
    ConnectInfo(from): Peer,
    Path(key): Path<String>,
) -> Response {
    answer(&place, from, |place, record| {
        if key == "private-networks" {
            return Some(render_private_networks(place, record));
        }
        value(record, &key)
    })
}

/// Returns a single value as the cloud does, without a trailing newline.
fn value(record: &ServerRecord, key: &str) -> Option<String> {
    let seed = &record.seed;
    Some(match key {
        "hostname" => seed.name.clone(),
        "instance-id" => seed.id.to_string(),
        "public-ipv4" => seed.public_ip.as_ref().map_or_default(Ipv4Addr::to_string),
        // The cloud still returns the name of a data centre here. In the lab, each location has
        // one.
        "availability-zone" => format!("{}-dc1", seed.location),
        "region" => seed.network_zone.clone(),
        _ => return None,
    })
}

fn render_summary(record: &ServerRecord) -> String {
    let keys = ["availability-zone", "hostname", "instance-id", "public-ipv4", "region"];
    let line = |key: &str| format!("{key}: {}\n", value(record, key).unwrap_or_default());
    let values: String = keys.iter().map(|key| line(key)).collect();
    // JSON is valid YAML, and adds quotes where they are necessary.
    format!("{values}public-keys: {}\n", serde_json::Value::from(record.seed.ssh_keys.as_slice()))
}

fn render_private_networks(place: &LabPlace, record: &ServerRecord) -> String {
    record
        .attached
        .iter()
        .filter_map(|attached| {
            let attachment = &attached.attachment;
            let range = load_network(place, attachment.network).ok()?.ip_range;
            let gateway = Prefix::parse(&range)?.gateway();

            Some(format!(
                "- ip: {}\n  alias_ips: []\n  interface_num: {}\n  mac_address: {}\n  \
                 network_id: {}\n  network: {range}\n  gateway: {gateway}\n",
                attachment.ip,
                attached.slot + 1,
                attachment.mac,
                attachment.network
            ))
        })
        .collect()
}

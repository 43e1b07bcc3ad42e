//! `/actions`, and the lists of actions below each resource.

use ennead_hcloud::types::Action;
use serde_json::json;

use super::listing::Listing;
use super::request::{Method, Reply};
use super::route::{Call, Route};
use crate::state::Refusal;

/// The routes of actions. They must come before the routes of the resources, whose `{id}` would
/// also match `actions`.
pub const ROUTES: &[Route] = &[
    Route::new(Method::Get, "/actions", list),
    Route::new(Method::Get, "/actions/{id}", get),
    Route::new(Method::Get, "/{resource}/actions", list_of_kind),
    Route::new(Method::Get, "/{resource}/actions/{id}", get_of_kind),
    Route::new(Method::Get, "/{resource}/{id}/actions", list_of_one),
    Route::new(Method::Get, "/{resource}/{id}/actions/{id}", get_of_one),
];

const KIND: &str = "action";

const LISTING: Listing = Listing {
    key: "actions",
    filters: &["id", "status"],
    sorts: &["id", "command", "status", "started", "finished"],
    has_labels: false,
};

/// The announcement that actions can no longer be listed without ids.
const REMOVAL: &str = "https://docs.hetzner.cloud/changelog\
                       #2023-07-20-actions-list-endpoint-is-deprecated";

fn list(call: &mut Call<'_>) -> Result<Reply, Refusal> {
    if call.request.value("id").is_none() {
        return Err(Refusal::gone(REMOVAL));
    }
    if call.request.values("id").any(|id| id.parse::<u64>().is_err()) {
        return Err(Refusal::invalid("id", "must be an integer"));
    }

    LISTING.reply(call.request, call.state.actions.values())
}

fn get(call: &mut Call<'_>) -> Result<Reply, Refusal> {
    show(call, call.id(0, KIND)?, |_| true)
}

fn concerns(action: &Action, kind: &str, id: Option<u64>) -> bool {
    let is_wanted = |other: u64| id.is_none_or(|id| id == other);
    action.resources.iter().any(|resource| resource.kind == kind && is_wanted(resource.id))
}

/// Returns the name that actions use for the resource in the path.
fn kind(call: &Call<'_>) -> Result<&'static str, Refusal> {
    Ok(match call.params.first().copied().unwrap_or_default() {
        "firewalls" => "firewall",
        "floating_ips" => "floating_ip",
        "images" => "image",
        "networks" => "network",
        "servers" => "server",
        "volumes" => "volume",
        "zones" => "zone",
        _ => return Err(super::unknown_route()),
    })
}

/// Returns the id of the object in the path.
fn object(kind: &str, call: &Call<'_>) -> Result<u64, Refusal> {
    if kind == "zone" {
        return call.state.zone_id(call.params.get(1).copied().unwrap_or_default());
    }
    call.id(1, kind)
}

fn list_of_kind(call: &mut Call<'_>) -> Result<Reply, Refusal> {
    let kind = kind(call)?;
    let actions = call.state.actions.values().filter(|action| concerns(action, kind, None));
    LISTING.reply(call.request, actions)
}

fn get_of_kind(call: &mut Call<'_>) -> Result<Reply, Refusal> {
    let kind = kind(call)?;
    show(call, call.id(1, KIND)?, |action| concerns(action, kind, None))
}

fn list_of_one(call: &mut Call<'_>) -> Result<Reply, Refusal> {
    let kind = kind(call)?;
    let id = object(kind, call)?;
    check_exists(kind, id, call)?;
    let actions = call.state.actions.values().filter(|action| concerns(action, kind, Some(id)));
    LISTING.reply(call.request, actions)
}

fn get_of_one(call: &mut Call<'_>) -> Result<Reply, Refusal> {
    let kind = kind(call)?;
    let id = object(kind, call)?;
    show(call, call.id(2, KIND)?, |action| concerns(action, kind, Some(id)))
}

fn show(call: &Call<'_>, id: u64, concerns: impl Fn(&Action) -> bool) -> Result<Reply, Refusal> {
    let action = call.state.actions.get(&id).filter(|action| concerns(action));
    let action = action.ok_or_else(|| Refusal::not_found(KIND, id))?;
    Ok(Reply::json(200, json!({ "action": action })))
}

fn check_exists(kind: &str, id: u64, call: &Call<'_>) -> Result<(), Refusal> {
    let exists = match kind {
        "server" => call.state.servers.contains_key(&id),
        "volume" => call.state.volumes.contains_key(&id),
        "image" => call.state.image(id).is_ok(),
        "firewall" => call.state.firewalls.contains_key(&id),
        "floating_ip" => call.state.floating_ips.contains_key(&id),
        "zone" => call.state.zones.contains_key(&id),
        _ => call.state.networks.contains_key(&id),
    };
    if exists { Ok(()) } else { Err(Refusal::not_found(kind, id)) }
}

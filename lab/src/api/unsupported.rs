//! Operations of Hetzner's API that the lab does not implement. They are refused as such, so that
//! nobody looks for a mistake in the path.

use super::request::Method::{Delete, Get, Post, Put};
use super::request::Reply;
use super::route::{Call, Route};
use crate::state::Refusal;

pub const ROUTES: &[Route] = &[
    Route::new(Post, "/floating_ips/{id}/actions/change_dns_ptr", reverse_dns),
    Route::new(Post, "/networks/{id}/actions/add_route", routes),
    Route::new(Post, "/networks/{id}/actions/delete_route", routes),
    Route::new(Post, "/networks/{id}/actions/change_ip_range", |_| refuse("changes of a range")),
    Route::new(Get, "/primary_ips", primary_ips),
    Route::new(Post, "/primary_ips", primary_ips),
    Route::new(Get, "/primary_ips/{id}", primary_ips),
    Route::new(Put, "/primary_ips/{id}", primary_ips),
    Route::new(Delete, "/primary_ips/{id}", primary_ips),
    Route::new(Post, "/primary_ips/{id}/actions/{action}", primary_ips),
    Route::new(Get, "/servers/{id}/metrics", |_| refuse("metrics")),
    Route::new(Post, "/servers/{id}/actions/attach_iso", |_| refuse("ISOs")),
    Route::new(Post, "/servers/{id}/actions/detach_iso", |_| refuse("ISOs")),
    Route::new(Post, "/servers/{id}/actions/change_alias_ips", |_| refuse("alias IPs")),
    Route::new(Post, "/servers/{id}/actions/change_dns_ptr", reverse_dns),
    Route::new(Post, "/servers/{id}/actions/disable_rescue", |_| refuse("rescue mode")),
    Route::new(Post, "/servers/{id}/actions/enable_rescue", |_| refuse("rescue mode")),
    Route::new(Post, "/servers/{id}/actions/request_console", |_| refuse("consoles")),
    Route::new(Post, "/servers/{id}/actions/create_image", snapshots),
    Route::new(Put, "/images/{id}", snapshots),
    Route::new(Delete, "/images/{id}", snapshots),
    Route::new(Post, "/servers/{id}/actions/reboot", restarts),
    Route::new(Post, "/servers/{id}/actions/reset", restarts),
    Route::new(Post, "/servers/{id}/actions/reset_password", |_| refuse("new passwords")),
    Route::new(Post, "/servers/{id}/actions/add_to_placement_group", groups),
    Route::new(Post, "/servers/{id}/actions/remove_from_placement_group", groups),
    Route::new(Post, "/networks/{id}/actions/delete_subnet", |_| refuse("deleting subnets")),
    Route::new(Post, "/{resource}/{id}/actions/change_protection", protection),
    Route::new(Post, "/zones/{zone}/rrsets/{name}/{type}/actions/change_protection", protection),
    Route::new(Post, "/zones/{zone}/actions/change_ttl", updates),
    Route::new(Get, "/zones/{zone}/zonefile", |_| refuse("zone files")),
    Route::new(Put, "/firewalls/{id}", updates),
    Route::new(Put, "/floating_ips/{id}", updates),
    Route::new(Put, "/networks/{id}", updates),
    Route::new(Put, "/placement_groups/{id}", updates),
    Route::new(Put, "/volumes/{id}", updates),
    Route::new(Put, "/zones/{zone}", updates),
    Route::new(Put, "/zones/{zone}/rrsets/{name}/{type}", updates),
    Route::new(Get, "/{resource}/{id}/actions", |_| refuse("lists of an object's actions")),
];

fn primary_ips(_: &mut Call<'_>) -> Result<Reply, Refusal> {
    refuse("managing primary IPs")
}

fn reverse_dns(_: &mut Call<'_>) -> Result<Reply, Refusal> {
    refuse("changes of reverse DNS")
}

fn routes(_: &mut Call<'_>) -> Result<Reply, Refusal> {
    refuse("routes")
}

fn snapshots(_: &mut Call<'_>) -> Result<Reply, Refusal> {
    refuse("snapshots")
}

fn restarts(_: &mut Call<'_>) -> Result<Reply, Refusal> {
    refuse("restarts through the API")
}

fn groups(_: &mut Call<'_>) -> Result<Reply, Refusal> {
    refuse("changes of a server's placement group")
}

fn protection(_: &mut Call<'_>) -> Result<Reply, Refusal> {
    refuse("protection")
}

fn updates(_: &mut Call<'_>) -> Result<Reply, Refusal> {
    refuse("updates of this kind of object")
}

fn refuse(what: &str) -> Result<Reply, Refusal> {
    Err(Refusal::unsupported(what))
}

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
    // Without this, the route that reads an action would answer that the method is wrong.
    Route::new(Post, "/servers/{id}/actions/{action}", |_| Err(super::unknown_route())),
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

fn refuse(what: &str) -> Result<Reply, Refusal> {
    Err(Refusal::unsupported(what))
}

//! `/servers/{id}/actions/...` for power and networks.

use super::body::Body;
use super::request::{Method, Reply};
use super::route::{Call, Route};
use crate::state::server::networks::Wish;
use crate::state::server::power::Power;
use crate::state::{Prefix, PrefixExt as _, Refusal};

pub const ROUTES: &[Route] = &[
    Route::new(Method::Post, "/servers/{id}/actions/poweron", |call| power(call, Power::On)),
    Route::new(Method::Post, "/servers/{id}/actions/poweroff", |call| power(call, Power::Off)),
    Route::new(Method::Post, "/servers/{id}/actions/shutdown", |call| power(call, Power::Shutdown)),
    Route::new(Method::Post, "/servers/{id}/actions/attach_to_network", attach),
    Route::new(Method::Post, "/servers/{id}/actions/detach_from_network", detach),
];

const KIND: &str = "server";

fn power(call: &mut Call<'_>, power: Power) -> Result<Reply, Refusal> {
    let id = call.id(0, KIND)?;
    Ok(Reply::begun(&call.state.power(id, power, call.moment)?))
}

fn attach(call: &mut Call<'_>) -> Result<Reply, Refusal> {
    let id = call.id(0, KIND)?;

    let mut body = Body::parse(&call.request.body)?;
    if !body.addresses("alias_ips").is_empty() {
        return Err(Refusal::unsupported("alias IPs"));
    }

    let range = body.text("ip_range");
    let wish = Wish {
        network: body.required_id("network"),
        ip: body.address("ip"),
        ip_range: range.as_deref().and_then(Prefix::parse),
    };
    if range.is_some() && wish.ip_range.is_none() {
        body.blame("ip_range", "is not an IPv4 range");
    }
    body.check()?;

    Ok(Reply::begun(&call.state.attach_server(id, &wish, call.moment)?))
}

fn detach(call: &mut Call<'_>) -> Result<Reply, Refusal> {
    let id = call.id(0, KIND)?;
    let mut body = Body::parse(&call.request.body)?;
    let network = body.required_id("network");
    body.check()?;

    Ok(Reply::begun(&call.state.detach_server(id, network, call.moment)?))
}

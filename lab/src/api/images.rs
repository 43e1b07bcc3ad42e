//! `/images`: the system images.

use serde_json::json;

use super::listing::Listing;
use super::request::{Method, Reply};
use super::route::{Call, Route};
use crate::catalogue;
use crate::state::Refusal;

pub const ROUTES: &[Route] =
    &[Route::new(Method::Get, "/images", list), Route::new(Method::Get, "/images/{id}", get)];

const KIND: &str = "image";

const LISTING: Listing = Listing {
    key: "images",
    filters: &["name", "type", "status", "architecture", "bound_to"],
    sorts: &["id", "name", "created"],
    has_labels: true,
};

fn list(call: &mut Call<'_>) -> Result<Reply, Refusal> {
    // The cloud's own Python clients send `True`.
    let param = call.request.value("include_deprecated").map(str::to_ascii_lowercase);
    let with_deprecated = match param.as_deref() {
        None | Some("false") => false,
        Some("true") => true,
        Some(_) => return Err(Refusal::invalid("include_deprecated", "must be a boolean")),
    };

    let all = catalogue::images().into_iter();
    let shown = all.filter(|image| with_deprecated || image.deprecation.is_none());
    LISTING.reply(call.request, shown)
}

fn get(call: &mut Call<'_>) -> Result<Reply, Refusal> {
    let id = call.id(0, KIND)?;
    let image = catalogue::images().into_iter().find(|image| image.id == id);
    let image = image.ok_or_else(|| Refusal::not_found(KIND, id))?;
    Ok(Reply::json(200, json!({ "image": image })))
}

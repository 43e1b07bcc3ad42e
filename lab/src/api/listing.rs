//! Lists: filters, sorting and pages.

use std::cmp::Ordering;

use ennead_hcloud::types::{Meta, Pagination};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde::Serialize;
use serde_json::{Value, json};

use super::request::{Reply, Request};
use crate::state::Refusal;
use crate::state::selector::Selector;

/// Default number of entries per page.
const PER_PAGE: u64 = 25;

/// Maximum number of entries per page.
const PER_PAGE_MAX: u64 = 50;

/// How a kind of object is listed.
#[derive(Debug, Clone, Copy)]
pub struct Listing {
    /// The list's key in the response, for example `servers`.
    pub key: &'static str,
    /// Fields to filter by. Values must match exactly; several values for one field mean "or".
    pub filters: &'static [&'static str],
    /// Fields to sort by.
    pub sorts: &'static [&'static str],
    /// Whether label selectors are supported.
    pub has_labels: bool,
}

impl Listing {
    /// Responds with one page of the entries that match the request's filters.
    ///
    /// # Errors
    /// `invalid_input`.
    pub fn reply<T: Serialize>(
        &self,
        request: &Request,
        entries: impl IntoIterator<Item = T>,
    ) -> Result<Reply, Refusal> {
        self.reply_with(request, entries, PER_PAGE_MAX)
    }

    /// Like [`Listing::reply`], with a different maximum number of entries per page.
    ///
    /// # Errors
    /// `invalid_input`.
    pub fn reply_with<T: Serialize>(
        &self,
        request: &Request,
        entries: impl IntoIterator<Item = T>,
        per_page_max: u64,
    ) -> Result<Reply, Refusal> {
        let selector = if self.has_labels {
            Selector::parse(request.value("label_selector").unwrap_or_default())
                .map_err(|why| Refusal::invalid("label_selector", why))?
        } else {
            Selector::default()
        };
        let order = self.order(request)?;

        let entries = entries.into_iter().filter_map(|entry| serde_json::to_value(entry).ok());
        let mut entries: Vec<_> =
            entries.filter(|entry| self.passes(request, &selector, entry)).collect();
        entries.sort_by(|a, b| compare(a, b, &order));
        self.page(request, entries, per_page_max)
    }

    fn passes(&self, request: &Request, selector: &Selector, entry: &Value) -> bool {
        let labels = entry.get("labels").cloned().unwrap_or_default();
        let labels = serde_json::from_value(labels).unwrap_or_default();
        let has_value = |filter: &&str| {
            let mut wanted = request.values(filter).filter(|value| !value.is_empty()).peekable();
            let actual = entry.get(*filter).map_or_default(as_text);
            wanted.peek().is_none() || wanted.any(|value| value == actual)
        };
        self.filters.iter().all(has_value) && selector.matches(&labels)
    }

    /// Returns the fields to sort by, each with whether the order is ascending. A repeated field is
    /// ignored, as in the cloud.
    fn order<'a>(&self, request: &'a Request) -> Result<Vec<(&'a str, bool)>, Refusal> {
        let mut order: Vec<(&str, bool)> = Vec::new();
        for sort in request.values("sort").filter(|sort| !sort.is_empty()) {
            let (field, direction) = sort.split_once(':').unwrap_or((sort, "asc"));
            let is_supported = self.sorts.contains(&field) && matches!(direction, "asc" | "desc");
            if !is_supported {
                return Err(Refusal::invalid("sort", format!("'{sort}' is not supported")));
            }
            if !order.iter().any(|(other, _)| *other == field) {
                order.push((field, direction == "asc"));
            }
        }
        Ok(order)
    }

    fn page(
        &self,
        request: &Request,
        entries: Vec<Value>,
        per_page_max: u64,
    ) -> Result<Reply, Refusal> {
        let page = number(request, "page", 1, u64::MAX)?;
        let per_page = number(request, "per_page", PER_PAGE, per_page_max)?;
        let total = entries.len() as u64;
        let last = total.div_ceil(per_page).max(1);
        let pagination = Pagination {
            page,
            per_page,
            previous_page: (page > 1).then(|| page - 1),
            next_page: (page < last).then(|| page + 1),
            last_page: Some(last),
            total_entries: Some(total),
        };

        let skip = usize::try_from((page - 1).saturating_mul(per_page)).unwrap_or(usize::MAX);
        let take = usize::try_from(per_page).unwrap_or(usize::MAX);
        let shown: Vec<_> = entries.into_iter().skip(skip).take(take).collect();

        let link = link(request, &pagination);
        let body = json!({ self.key: shown, "meta": Meta { pagination } });
        Ok(Reply { status: 200, body: Some(body), link })
    }
}

fn number(request: &Request, name: &str, default: u64, max: u64) -> Result<u64, Refusal> {
    let Some(text) = request.value(name) else { return Ok(default) };
    match text.parse::<u64>() {
        Ok(number) if (1..=max).contains(&number) => Ok(number),
        Ok(number) if number > max => Ok(max),
        _ => Err(Refusal::invalid(name, "must be a positive integer")),
    }
}

fn compare(a: &Value, b: &Value, order: &[(&str, bool)]) -> Ordering {
    let by_field = |(field, ascends): &(&str, bool)| {
        let (a, b) = (a.get(*field), b.get(*field));
        let ordering = match (a.and_then(Value::as_u64), b.and_then(Value::as_u64)) {
            (Some(a), Some(b)) => a.cmp(&b),
            _ => a.map(as_text).cmp(&b.map(as_text)),
        };
        if *ascends { ordering } else { ordering.reverse() }
    };
    order.iter().map(by_field).find(|ordering| ordering.is_ne()).unwrap_or(Ordering::Equal)
}

fn as_text(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

fn link(request: &Request, pagination: &Pagination) -> Option<String> {
    let others: Vec<_> =
        request.query.iter().filter(|(name, _)| name != "page" && name != "per_page").collect();
    let path: Vec<_> = request.path.split('/').map(encode).collect();
    let path = path.join("/");
    let url = |page: u64| {
        let mut url =
            format!("{}{path}?page={page}&per_page={}", request.root, pagination.per_page);
        for (name, value) in &others {
            url.extend(["&", &encode(name), "=", &encode(value)]);
        }
        url
    };

    let relations = [
        ("prev", pagination.previous_page),
        ("next", pagination.next_page),
        ("last", pagination.last_page),
    ];
    let links: Vec<_> = relations
        .iter()
        .filter_map(|(name, page)| Some(format!("<{}>; rel=\"{name}\"", url((*page)?))))
        .collect();
    (!links.is_empty()).then(|| links.join(", "))
}

/// Everything except letters, digits and `-._~`.
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

fn encode(text: &str) -> String {
    utf8_percent_encode(text, ESCAPED).to_string()
}

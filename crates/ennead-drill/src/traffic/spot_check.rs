//! Requests each public application at each public address, and compares the answers with earlier
//! ones.

use std::net::Ipv4Addr;

use ennead_model::CloudInventory;
use ennead_platform::session::Session;
use futures::future::join_all;

use super::answer::Answer;
use super::users::{Page, can_browse};

/// The pages that visitors can request, and what they answered at first.
pub struct SpotCheck<'a>(Vec<(Page<'a>, Ipv4Addr, Answer)>);

impl<'a> SpotCheck<'a> {
    /// Requests every page once. The error names the first that is not served.
    pub async fn begin(session: &'a Session, cloud: &CloudInventory) -> Result<Self, String> {
        let mut pages = Vec::new();
        for (_, floating) in session.floating_ips(cloud) {
            let apps = session.spec().fleet.apps.values();
            let apps = apps.filter(|app| can_browse(app) && app.replicas > 0);
            for page in apps.map(Page::of).chain([Page::of_entry()]) {
                let answer = page.ask(floating.ip).await;
                let answer = answer.and_then(|it| it.require_service().map(|()| it));
                let answer = answer.map_err(|why| describe(&page, floating.ip, &why))?;
                pages.push((page, floating.ip, answer));
            }
        }
        Ok(Self(pages))
    }

    /// Requests every page again. Returns a sentence for each that fails, or answers differently.
    pub async fn failures(&self) -> Vec<String> {
        let asked = self.0.iter().map(|(page, address, expected)| async move {
            let result = page.ask(*address).await.and_then(|it| it.require(*expected));
            result.err().map(|why| describe(page, *address, &why))
        });
        join_all(asked).await.into_iter().flatten().collect()
    }
}

fn describe(page: &Page<'_>, address: Ipv4Addr, why: &str) -> String {
    format!("{} fails at {address}: {why}", page.url(address))
}

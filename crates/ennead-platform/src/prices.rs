//! Gets current prices from the cloud's API.

use std::collections::BTreeMap;
use std::str::FromStr;

use ennead_hcloud::types::Pricing;
use ennead_host::clock;
use ennead_planner::cost::{Item, PriceList};
use ennead_spec::Spec;
use ennead_terminal::error::{CommandError, OrExit};
use ennead_terminal::exit_code::Exit;
use rust_decimal::Decimal;

use crate::{Global, session};

/// Requests the prices of the spec's cloud.
pub async fn current(global: &Global, spec: &Spec) -> Result<PriceList, CommandError> {
    let client = session::cloud_access(global, &spec.cloud)?.client()?;
    let hint = "without --live, ennead uses its built-in prices";
    let pricing = client.pricing().await.or_exit(Exit::Usage).map_err(|error| error.hint(hint))?;

    let today = clock::now().strftime("%Y-%m-%d").to_string();
    convert(&pricing, client.endpoint(), today)
        .map_err(|error| error.context("Hetzner's prices cannot be read"))
        .map_err(|error| CommandError::usage(format!("{error:#}")).hint(hint))
}

/// Converts the API's response to a price list.
fn convert(pricing: &Pricing, endpoint: &str, today: String) -> anyhow::Result<PriceList> {
    let mut list = PriceList {
        currency: pricing.currency.clone(),
        as_of: today,
        source: endpoint.to_owned(),
        monthly: BTreeMap::new(),
    };

    let number = |text: &String| Decimal::from_str(text);
    for at in pricing.primary_ips.iter().filter(|it| it.kind == "ipv4").flat_map(|it| &it.prices) {
        let item = Item::PrimaryIpv4 { location: at.location.clone() };
        list.put(item, Some(number(&at.price_monthly.net)?));
    }
    for at in pricing.floating_ips.iter().filter(|it| it.kind == "ipv4").flat_map(|it| &it.prices) {
        let item = Item::FloatingIpv4 { location: at.location.clone() };
        list.put(item, Some(number(&at.price_monthly.net)?));
    }

    let volume = pricing.volume.as_ref().map(|it| number(&it.price_per_gb_month.net));
    list.put(Item::VolumeGb, volume.transpose()?);

    let backup = pricing.server_backup.as_ref().map(|it| number(&it.percentage)).transpose()?;
    for server in &pricing.server_types {
        for at in &server.prices {
            let price = number(&at.price_monthly.net)?;
            list.put_server(&server.name, &at.location, Some(price), backup);
        }
    }
    Ok(list)
}

#[cfg(test)]
mod tests {
    use ennead_hcloud::{Client, RetryPolicy};
    use ennead_model::Catalogue;
    use ennead_planner::cost::{bill, cents};

    use super::*;

    #[tokio::test]
    async fn prices_from_the_lab_are_read_like_the_clouds() {
        ennead_host::tls::install_provider();
        let lab = ennead_lab::lab_in_memory().await.unwrap();
        let token = secrecy::SecretString::from(lab.token.text().to_owned());
        let client = Client::new(&lab.endpoint, &token, RetryPolicy::default()).unwrap();
        let pricing = client.pricing().await.unwrap();
        let list = convert(&pricing, &lab.endpoint, "2026-11-23".to_owned()).unwrap();

        let text = ennead_spec::PRESETS[0].text;
        let mut fleet = ennead_spec::parse_spec(text, Catalogue::embedded()).spec.unwrap().fleet;
        fleet.entries.clear();
        let bill = bill(&fleet, &list);
        assert!(!bill.at_least, "{bill:?}");
        assert!(bill.monthly > Decimal::from(9 * 102), "{}", cents(bill.monthly));

        let mut wrong = pricing;
        wrong.server_types[0].prices[0].price_monthly.net = "eight".to_owned();
        assert!(convert(&wrong, "", String::new()).is_err());
    }
}

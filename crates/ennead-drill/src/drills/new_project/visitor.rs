//! What a visitor gets from the platform: the application's page, and a certificate.

use std::net::Ipv4Addr;
use std::time::Duration;

use ennead_host::clock::wait_until;
use ennead_platform::progress::tell_while;
use ennead_platform::session::Session;
use ennead_terminal::error::chain;
use reqwest::tls::TlsInfo;
use reqwest::{Client, Response};
use x509_parser::extensions::GeneralName;

use super::platform::{Authority, Platform};
use super::report::Report;

/// Long enough for a second order, which comes 15 minutes after one that the CA has refused.
const ISSUE_MAX: Duration = Duration::from_mins(20);
/// How long an application may take to answer after a change.
const SETTLE_MAX: Duration = Duration::from_mins(3);
const REQUEST_MAX: Duration = Duration::from_secs(10);
const PAUSE: Duration = Duration::from_secs(3);

/// Waits for a certificate for the platform's name, and returns who has issued it.
///
/// # Errors
/// Describes what visitors get instead.
pub(super) async fn wait_for_certificate(
    platform: &Platform,
    report: &mut Report<'_>,
) -> Result<String, String> {
    let address = address(platform).await?;
    let is_issued = || async {
        // Like a browser: with this machine's DNS and the CAs that it trusts. Any other CA is a
        // test CA, whose names may exist only in the lab.
        let is_public = platform.authority == Authority::Public;
        let answer = request(platform, (!is_public).then_some(address)).await?;
        let certificate = answer.extensions().get().and_then(TlsInfo::peer_certificate);
        issuer(certificate.unwrap_or_default(), &platform.host)
            .ok_or_else(|| "the certificate is not for this name".to_owned())
    };

    let waiting = wait_until(ISSUE_MAX, PAUSE, is_issued);
    match tell_while("waiting for the certificate", waiting).await {
        Ok(issuer) => Ok(format!("from {issuer}")),
        Err(late) => {
            // The status in the report says why the CA refused.
            report.run(&["status"]).await?;
            Err(format!("{}: {late}", platform.host))
        }
    }
}

/// Returns the issuer of a certificate in DER, if it is for this host. With `acme_contact`, the
/// platform's own CA issues none for public names.
fn issuer(certificate: &[u8], host: &str) -> Option<String> {
    let (_, certificate) = x509_parser::parse_x509_certificate(certificate).ok()?;
    let names = &certificate.subject_alternative_name().ok()??.value.general_names;
    names.contains(&GeneralName::DNSName(host)).then(|| certificate.issuer().to_string())
}

/// Waits until the application's page comes from the platform's address, whatever DNS and the
/// certificate say.
pub(super) async fn expect_the_page(platform: &Platform) -> Result<(), String> {
    let address = address(platform).await?;
    let is_served = || async {
        let answer = request(platform, Some(address)).await?.error_for_status();
        let page = answer.map_err(|error| chain(&error))?.text().await;
        let page = page.map_err(|error| chain(&error))?;
        if page == platform.name { Ok(()) } else { Err("it is another page".to_owned()) }
    };

    let served = tell_while("requesting the page", wait_until(SETTLE_MAX, PAUSE, is_served)).await;
    served.map_err(|late| format!("the application's page is not served: {late}"))
}

async fn address(platform: &Platform) -> Result<Ipv4Addr, String> {
    let session = Session::open(&platform.global).await.map_err(|error| error.message)?;
    session.public_address().await.map_err(|error| error.message)
}

/// Requests the page. With `directly_at`, it bypasses DNS and accepts any certificate.
async fn request(platform: &Platform, directly_at: Option<Ipv4Addr>) -> Result<Response, String> {
    // A new client each time: a resumed TLS session would show the certificate that it began with.
    let mut client = Client::builder().timeout(REQUEST_MAX).tls_info(true);
    if let Some(address) = directly_at {
        client = client.no_proxy().resolve(&platform.host, (address, 443).into());
        client = client.tls_danger_accept_invalid_certs(true);
    }

    let client = client.build().map_err(|error| chain(&error))?;
    client.get(format!("https://{}/", platform.host)).send().await.map_err(|error| chain(&error))
}

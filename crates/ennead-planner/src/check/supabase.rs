//! Checks for settings under which Supabase's services would silently fail to do their job.

use ennead_components::supabase::{AUTH, REST, STORAGE};
use ennead_model::{App, Finding, Fleet, Severity};
use ennead_spec::Spec;

const MAIL: &str = "supabase-mail";
const CONFIRMATIONS: &str = "supabase-confirmations";
/// The codes of [`unsafe_sign_in`].
pub(super) const SIGN_IN_CODES: [&str; 2] = [MAIL, CONFIRMATIONS];

pub(super) fn check_supabase(spec: &Spec) -> Vec<Finding> {
    let fleet = &spec.fleet;
    let mut findings = unsafe_sign_in(fleet);
    if spec.cloud.is_lab() {
        for finding in &mut findings {
            finding.severity = Severity::Warning;
        }
    }

    findings.extend(fleet.apps.get(AUTH).and_then(links_to_the_api));
    if fleet.apps.contains_key(REST) && !fleet.apps.contains_key(STORAGE) {
        let message = "storage does not run, because there is no bucket for it";
        let hint = "add one to [buckets]; see docs/guide/storage.md#buckets";
        findings.push(Finding::note("supabase-storage", "supabase", message).hint(hint));
    }
    findings
}

/// Returns errors if a stranger could register as somebody else, or mail would be dropped.
pub fn unsafe_sign_in(fleet: &Fleet) -> Vec<Finding> {
    let Some(auth) = fleet.apps.get(AUTH).filter(|auth| auth.replicas > 0) else {
        return Vec::new();
    };
    let value = |name: &str| auth.environment.get(name).map(String::as_str);
    // As Go reads a boolean.
    let is_on = |name| matches!(value(name), Some("1" | "t" | "T" | "true" | "TRUE" | "True"));
    let has_mail_server = value("GOTRUE_SMTP_HOST").is_some_and(|host| !host.is_empty())
        || auth.secrets.iter().any(|secret| secret == "GOTRUE_SMTP_HOST");

    let mut findings = Vec::new();
    let mut refuse = |code, message: &str, hint: &str| {
        findings.push(Finding::error(code, "supabase", message).hint(hint));
    };

    let has_email = is_on("GOTRUE_EXTERNAL_EMAIL_ENABLED");
    if has_email && !has_mail_server && !is_on("GOTRUE_HOOK_SEND_EMAIL_ENABLED") {
        refuse(
            MAIL,
            "auth has no mail server, so it silently drops invitations, confirmations and password resets",
            "use one on port 587: Hetzner blocks ports 25 and 465; see docs/guide/supabase.md#mail",
        );
    }

    let allows_sign_up = !is_on("GOTRUE_DISABLE_SIGNUP");
    if allows_sign_up && has_email && is_on("GOTRUE_MAILER_AUTOCONFIRM") {
        refuse(
            CONFIRMATIONS,
            "with `enable_confirmations = false`, anyone can sign up with somebody else's address",
            "set it to true in config.toml, or GOTRUE_MAILER_AUTOCONFIRM = \"false\" in [apps.supabase-auth.environment]",
        );
    }
    if allows_sign_up && is_on("GOTRUE_EXTERNAL_PHONE_ENABLED") && is_on("GOTRUE_SMS_AUTOCONFIRM") {
        refuse(
            CONFIRMATIONS,
            "without confirmations by SMS, anyone can sign up with somebody else's phone number",
            "set GOTRUE_SMS_AUTOCONFIRM = \"false\" in [apps.supabase-auth.environment]",
        );
    }
    findings
}

/// Returns a note if the links in mails lead to the API instead of a frontend.
fn links_to_the_api(auth: &App) -> Option<Finding> {
    let api = auth.environment.get("API_EXTERNAL_URL")?.strip_suffix("/auth/v1")?;
    let message = format!("links in mails lead users to {api}");
    let hint =
        "if your frontend is elsewhere, set GOTRUE_SITE_URL in [apps.supabase-auth.environment]";
    let is_api = auth.environment.get("GOTRUE_SITE_URL")? == api;
    is_api.then(|| Finding::note("supabase-site", "supabase", message).hint(hint))
}

#[cfg(test)]
mod tests {
    use ennead_model::Catalogue;
    use ennead_spec::{parse_spec, preset};

    use super::*;

    fn severity(code: &str, endpoint: &str, variables: &str) -> Option<Severity> {
        let tables = "[supabase]\nhost = \"api.example.com\"\n[apps.supabase-auth.environment]\n";
        let text = [preset("compact").unwrap().text, tables, variables].concat();
        let text = text.replace("endpoint = \"lab\"", &format!("endpoint = {endpoint:?}"));
        let spec = parse_spec(&text, Catalogue::embedded()).spec.unwrap();
        check_supabase(&spec).iter().find(|it| it.code == code).map(|it| it.severity)
    }

    #[test]
    fn outside_the_lab_mail_must_leave_and_addresses_must_be_confirmed() {
        const REAL: &str = "https://cloud/v1";
        assert_eq!(severity(MAIL, "lab", ""), Some(Severity::Warning));
        assert_eq!(severity(MAIL, REAL, ""), Some(Severity::Error));
        assert_eq!(severity(MAIL, REAL, "GOTRUE_SMTP_HOST = \"mail\""), None);

        assert_eq!(severity(CONFIRMATIONS, REAL, ""), None);
        for variables in [
            "GOTRUE_MAILER_AUTOCONFIRM = \"true\"",
            "GOTRUE_MAILER_AUTOCONFIRM = \"1\"",
            "GOTRUE_SMS_AUTOCONFIRM = \"true\"\nGOTRUE_EXTERNAL_PHONE_ENABLED = \"true\"",
        ] {
            assert_eq!(severity(CONFIRMATIONS, REAL, variables), Some(Severity::Error));
        }
    }
}

//! Checks for settings under which Supabase's services would silently fail to do their job.

use ennead_components::supabase::{AUTH, REST, STORAGE};
use ennead_model::{App, Finding, Fleet};

pub(super) fn check_supabase(fleet: &Fleet) -> Vec<Finding> {
    let mut findings = fleet.apps.get(AUTH).map_or_default(check_auth);
    if fleet.apps.contains_key(REST) && !fleet.apps.contains_key(STORAGE) {
        let message = "storage does not run, because there is no bucket for it";
        let hint = "add one to [buckets]; see docs/guide/storage.md#buckets";
        findings.push(Finding::note("supabase-storage", "supabase", message).hint(hint));
    }
    findings
}

fn check_auth(auth: &App) -> Vec<Finding> {
    let value = |name: &str| auth.environment.get(name).map(String::as_str);
    let is_set = |name: &str| {
        value(name).is_some_and(|value| !value.is_empty())
            || auth.secrets.iter().any(|secret| secret == name)
    };

    let mut findings = Vec::new();
    let mut warn = |code, message: &str, hint: &str| {
        findings.push(Finding::warning(code, "supabase", message).hint(hint));
    };

    if !is_set("GOTRUE_SMTP_HOST") && value("GOTRUE_HOOK_SEND_EMAIL_ENABLED") != Some("true") {
        warn(
            "supabase-mail",
            "auth has no mail server, so it silently drops invitations, confirmations and password resets",
            "use one on port 587: Hetzner blocks ports 25 and 465; see docs/guide/supabase.md#mail",
        );
    }

    let is_on = |name| value(name) == Some("true");
    let allows_sign_up = is_on("GOTRUE_EXTERNAL_EMAIL_ENABLED") && !is_on("GOTRUE_DISABLE_SIGNUP");
    if is_on("GOTRUE_MAILER_AUTOCONFIRM") && allows_sign_up {
        warn(
            "supabase-confirmations",
            "with `enable_confirmations = false`, anyone can sign up with somebody else's address",
            "set it to true in config.toml, or GOTRUE_MAILER_AUTOCONFIRM = \"false\" in [apps.supabase-auth.environment]",
        );
    }

    let api = value("API_EXTERNAL_URL").and_then(|url| url.strip_suffix("/auth/v1"));
    if value("GOTRUE_SITE_URL") == api {
        let message = format!("links in mails lead users to {}", api.unwrap_or_default());
        let hint = "if your frontend is elsewhere, set GOTRUE_SITE_URL in [apps.supabase-auth.environment]";
        findings.push(Finding::note("supabase-site", "supabase", message).hint(hint));
    }

    findings
}

#[cfg(test)]
mod tests {
    use ennead_model::Catalogue;
    use ennead_spec::{parse_spec, preset};

    #[test]
    fn mail_that_cannot_arrive_is_reported() {
        let warns = |variables: &str| {
            let tables =
                "[supabase]\nhost = \"api.example.com\"\n[apps.supabase-auth.environment]\n";
            let text = [preset("compact").unwrap().text, tables, variables].concat();
            let fleet = parse_spec(&text, Catalogue::embedded()).spec.unwrap().fleet;
            super::check_supabase(&fleet).iter().any(|finding| finding.code == "supabase-mail")
        };
        assert!(warns("") && !warns("GOTRUE_SMTP_HOST = \"mail\""));
    }
}

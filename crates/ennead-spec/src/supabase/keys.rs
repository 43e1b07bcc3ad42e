//! The keys of a project's `config.toml` that ennead supports, and the variables that they set, as
//! in Supabase's CLI.

use self::Kind::{
    Bytes, Characters, Negated, Plain, Provider, Schemas, SearchPath, Secret, Template, Urls,
    WithSmtp,
};

/// How the value of a key becomes that of its variable.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    /// As it is; the items of a list are joined with commas.
    Plain,
    /// Not at all: the value comes from the vault.
    Secret,
    /// The variable means the opposite of the key.
    Negated,
    /// From a size such as `50MiB`.
    Bytes,
    /// From the name of a rule for passwords to the characters that it requires.
    Characters,
    /// Without the addresses on a developer's machine.
    Urls,
    /// Without the schemas that the API must not serve.
    Schemas,
    /// Without the schemas of GraphQL, which do not exist here. One missing schema stops the API.
    SearchPath,
    /// From the path of a mail template to the URL that serves it.
    Template,
    /// As it is, but only if the project has an SMTP server.
    WithSmtp,
    /// Turns a login provider on, which also needs a redirect URI.
    Provider,
}

/// Keys that turn something on, and need no variable.
#[rustfmt::skip]
const SWITCHES: &[&str] = &[
    "api.enabled", "realtime.enabled", "storage.enabled", "auth.enabled", "auth.email.smtp.enabled",
];

/// Each key, its variable, and its kind. `*` is any name, and appears in the variable in capitals.
#[rustfmt::skip]
const KEYS: &[(&str, &str, Kind)] = &[
    ("api.schemas", "PGRST_DB_SCHEMAS", Schemas),
    ("api.extra_search_path", "PGRST_DB_EXTRA_SEARCH_PATH", SearchPath),
    ("api.max_rows", "PGRST_DB_MAX_ROWS", Plain),

    ("storage.file_size_limit", "FILE_SIZE_LIMIT", Bytes),
    ("storage.s3_protocol.enabled", "S3_PROTOCOL_ENABLED", Plain),

    ("auth.site_url", "GOTRUE_SITE_URL", Urls),
    ("auth.additional_redirect_urls", "GOTRUE_URI_ALLOW_LIST", Urls),
    ("auth.jwt_expiry", "GOTRUE_JWT_EXP", Plain),
    ("auth.enable_signup", "GOTRUE_DISABLE_SIGNUP", Negated),
    ("auth.enable_anonymous_sign_ins", "GOTRUE_EXTERNAL_ANONYMOUS_USERS_ENABLED", Plain),
    ("auth.enable_manual_linking", "GOTRUE_SECURITY_MANUAL_LINKING_ENABLED", Plain),
    ("auth.enable_refresh_token_rotation", "GOTRUE_SECURITY_REFRESH_TOKEN_ROTATION_ENABLED", Plain),
    ("auth.refresh_token_reuse_interval", "GOTRUE_SECURITY_REFRESH_TOKEN_REUSE_INTERVAL", Plain),
    ("auth.minimum_password_length", "GOTRUE_PASSWORD_MIN_LENGTH", Plain),
    ("auth.password_requirements", "GOTRUE_PASSWORD_REQUIRED_CHARACTERS", Characters),
    ("auth.sessions.timebox", "GOTRUE_SESSIONS_TIMEBOX", Plain),
    ("auth.sessions.inactivity_timeout", "GOTRUE_SESSIONS_INACTIVITY_TIMEOUT", Plain),

    ("auth.rate_limit.email_sent", "GOTRUE_RATE_LIMIT_EMAIL_SENT", WithSmtp),
    ("auth.rate_limit.anonymous_users", "GOTRUE_RATE_LIMIT_ANONYMOUS_USERS", Plain),
    ("auth.rate_limit.token_refresh", "GOTRUE_RATE_LIMIT_TOKEN_REFRESH", Plain),
    ("auth.rate_limit.sign_in_sign_ups", "GOTRUE_RATE_LIMIT_OTP", Plain),
    ("auth.rate_limit.token_verifications", "GOTRUE_RATE_LIMIT_VERIFY", Plain),

    ("auth.captcha.enabled", "GOTRUE_SECURITY_CAPTCHA_ENABLED", Plain),
    ("auth.captcha.provider", "GOTRUE_SECURITY_CAPTCHA_PROVIDER", Plain),
    ("auth.captcha.secret", "GOTRUE_SECURITY_CAPTCHA_SECRET", Secret),

    ("auth.email.enable_signup", "GOTRUE_EXTERNAL_EMAIL_ENABLED", Plain),
    ("auth.email.enable_confirmations", "GOTRUE_MAILER_AUTOCONFIRM", Negated),
    ("auth.email.double_confirm_changes", "GOTRUE_MAILER_SECURE_EMAIL_CHANGE_ENABLED", Plain),
    ("auth.email.secure_password_change",
        "GOTRUE_SECURITY_UPDATE_PASSWORD_REQUIRE_REAUTHENTICATION", Plain),
    ("auth.email.max_frequency", "GOTRUE_SMTP_MAX_FREQUENCY", Plain),
    ("auth.email.otp_length", "GOTRUE_MAILER_OTP_LENGTH", Plain),
    ("auth.email.otp_expiry", "GOTRUE_MAILER_OTP_EXP", Plain),
    ("auth.email.smtp.host", "GOTRUE_SMTP_HOST", Urls),
    ("auth.email.smtp.port", "GOTRUE_SMTP_PORT", Plain),
    ("auth.email.smtp.user", "GOTRUE_SMTP_USER", Plain),
    ("auth.email.smtp.pass", "GOTRUE_SMTP_PASS", Secret),
    ("auth.email.smtp.admin_email", "GOTRUE_SMTP_ADMIN_EMAIL", Plain),
    ("auth.email.smtp.sender_name", "GOTRUE_SMTP_SENDER_NAME", Plain),
    ("auth.email.template.*.subject", "GOTRUE_MAILER_SUBJECTS_*", Plain),
    ("auth.email.template.*.content_path", "GOTRUE_MAILER_TEMPLATES_*", Template),
    ("auth.email.notification.*.enabled", "GOTRUE_MAILER_NOTIFICATIONS_*_ENABLED", Plain),
    ("auth.email.notification.*.subject", "GOTRUE_MAILER_SUBJECTS_*_NOTIFICATION", Plain),
    ("auth.email.notification.*.content_path", "GOTRUE_MAILER_TEMPLATES_*_NOTIFICATION", Template),

    ("auth.mfa.max_enrolled_factors", "GOTRUE_MFA_MAX_ENROLLED_FACTORS", Plain),
    ("auth.mfa.totp.enroll_enabled", "GOTRUE_MFA_TOTP_ENROLL_ENABLED", Plain),
    ("auth.mfa.totp.verify_enabled", "GOTRUE_MFA_TOTP_VERIFY_ENABLED", Plain),

    ("auth.hook.*.enabled", "GOTRUE_HOOK_*_ENABLED", Plain),
    ("auth.hook.*.uri", "GOTRUE_HOOK_*_URI", Urls),
    ("auth.hook.*.secrets", "GOTRUE_HOOK_*_SECRETS", Secret),

    ("auth.external.*.enabled", "GOTRUE_EXTERNAL_*_ENABLED", Provider),
    ("auth.external.*.client_id", "GOTRUE_EXTERNAL_*_CLIENT_ID", Plain),
    ("auth.external.*.secret", "GOTRUE_EXTERNAL_*_SECRET", Secret),
    ("auth.external.*.url", "GOTRUE_EXTERNAL_*_URL", Urls),
    ("auth.external.*.skip_nonce_check", "GOTRUE_EXTERNAL_*_SKIP_NONCE_CHECK", Plain),
    ("auth.external.*.email_optional", "GOTRUE_EXTERNAL_*_EMAIL_OPTIONAL", Plain),

    ("auth.oauth_server.enabled", "GOTRUE_OAUTH_SERVER_ENABLED", Plain),
    ("auth.oauth_server.authorization_url_path", "GOTRUE_OAUTH_SERVER_AUTHORIZATION_PATH", Plain),
    ("auth.oauth_server.allow_dynamic_registration",
        "GOTRUE_OAUTH_SERVER_ALLOW_DYNAMIC_REGISTRATION", Plain),
];

pub(super) fn is_switch(path: &[&str]) -> bool {
    SWITCHES.iter().any(|key| is_match(key, path))
}

/// Returns the variable that the key at `path` sets, and its kind.
pub(super) fn variable(path: &[&str]) -> Option<(String, Kind)> {
    let (key, variable, kind) = KEYS.iter().find(|(key, ..)| is_match(key, path))?;
    let name = key.split('.').position(|part| part == "*").map_or("", |at| path[at]);
    Some((variable.replace('*', &name.to_ascii_uppercase()), *kind))
}

fn is_match(key: &str, path: &[&str]) -> bool {
    let is_name = |part: &str| part.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
    let mut pairs = key.split('.').zip(path);
    key.split('.').count() == path.len()
        && pairs.all(|(wanted, part)| if wanted == "*" { is_name(part) } else { wanted == *part })
}

//! Checks PostgreSQL's options and placement.

use ennead_model::{Finding, components};

use super::settings::{slot_name, text};
use super::{NAME, extensions};
use crate::Context;

/// Shortest lease that Patroni accepts, in seconds; lower values are raised silently.
const TTL_S_LEAST: u32 = 20;
/// Shortest retry time that Patroni accepts, in seconds.
const RETRY_TIMEOUT_S_LEAST: u32 = 3;

/// Prefixes of the settings on which failover, backups, security or logs rely.
#[rustfmt::skip]
const RESERVED: &[&str] = &[
    "archive_", "authentication_timeout", "cluster_name", "config_file", "cron.database_name",
    "cron.use_", "data_", "default_transaction_read_only", "fsync", "full_page_writes", "hba_file",
    "ident_file", "listen_addresses", "local_preload_", "log_destination", "logging_collector",
    "max_connections", "max_replication_slots", "max_wal_senders",
    "log_line_prefix", "password_encryption", "pgaudit.role", "port", "primary_", "recovery_", "restore_command", "session_preload_",
    "shared_buffers", "shared_preload_", "ssl", "synchronous_", "unix_socket_",
    "update_process_title", "wal_keep_size", "wal_level", "wal_log_hints", "wal_receiver_", "wal_sender_",
];

pub(super) fn check(context: &Context<'_>) -> Vec<Finding> {
    let mut findings = timing(context);
    findings.extend(instances(context));
    findings.extend(named_extensions(context));
    findings.extend(super::collation::check(context));
    findings.extend(settings(context));
    findings.extend(audited_tables(context));
    findings.extend(super::connection_limits::per_database::check(context));
    findings.extend(super::storage::check(context));
    findings.extend(super::backup_forecast::check(context));

    let options = &context.options.postgres;
    if !(1..=40).contains(&options.shared_buffers_percent) {
        findings.push(Finding::error(
            "postgres-memory",
            "components.postgres.shared_buffers_percent",
            format!("{} percent is not between 1 and 40", options.shared_buffers_percent),
        ));
    }

    if options.version != 17 {
        findings.push(
            Finding::error(
                "postgres-version",
                "components.postgres.version",
                format!("Debian does not package PostgreSQL {}", options.version),
            )
            .hint("use 17"),
        );
    }
    findings
}

fn named_extensions(context: &Context<'_>) -> Vec<Finding> {
    let mut findings = Vec::new();
    let known = extensions::known();
    let named = extensions::named(context);

    for (place, _) in named.iter().filter(|(_, name)| *name == extensions::HTTP) {
        let message =
            "with `http`, SQL sends requests from the database's servers, which reach all nodes";
        let finding = Finding::warning("http-extension", format!("{place}.extensions"), message);
        findings.push(finding.hint("keep it only if you trust everyone who writes SQL, and users cannot choose a URL; see docs/reference/threats.md"));
    }

    for (place, name) in named.iter().filter(|(_, name)| !known.contains(name)) {
        let place = format!("{place}.extensions");
        let message = format!("there is no extension {name:?}");
        let hint = format!("extensions: {}", known.iter().copied().collect::<Vec<_>>().join(", "));
        findings.push(Finding::error("unknown-extension", place, message).hint(hint));
    }

    let apps = context.fleet.apps.values();
    for app in apps.filter(|app| app.database.is_none() && !app.extensions.is_empty()) {
        let place = format!("apps.{}.extensions", app.name);
        findings.push(Finding::error("extensions-without-database", place, "needs `database`"));
    }

    if let [first, second, ..] = Vec::from_iter(extensions::cron_databases(context))[..] {
        let message = format!("pg_cron serves one database, but {first} and {second} ask for it");
        findings.push(
            Finding::error("cron-twice", "apps", message)
                .hint("use an application with `schedule` for the other"),
        );
    }
    findings
}

fn audited_tables(context: &Context<'_>) -> Vec<Finding> {
    let is_name = |part: &str| {
        !part.is_empty() && part.chars().all(|it| it.is_ascii_alphanumeric() || it == '_')
    };
    let mut names = context.options.postgres.audited_tables();
    names.retain(|name| name.split('.').count() != 3 || !name.split('.').all(is_name));
    let finding = |name| {
        let message = format!("{name:.80?} is not the name of a table in a database");
        Finding::error("postgres-audit", "components.postgres.audit", message)
            .hint("write TABLE or SCHEMA.TABLE, with letters, digits and _")
    };
    names.into_iter().map(finding).collect()
}

fn settings(context: &Context<'_>) -> Vec<Finding> {
    let options = &context.options.postgres;
    let mut findings = Vec::new();
    let mut refuse = |key: String, message: &str| {
        let place = format!("components.postgres.{key}");
        findings.push(Finding::error("postgres-setting", place, message));
    };

    let is_name = |name: &str| {
        !name.is_empty()
            && name
                .chars()
                .all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || "._".contains(c))
    };

    for (name, value) in &options.settings {
        let place = format!("settings.{name}");
        if !is_name(name) || value.is_object() || value.is_array() {
            refuse(
                place,
                "needs a name in lower case and one value; put a name with a dot in quotes",
            );
        } else if name == "hot_standby" || RESERVED.iter().any(|it| name.starts_with(it)) {
            refuse(
                place,
                "ennead sets this itself, because failover, backups, security or logs rely on it",
            );
        } else if name == "max_slot_wal_keep_size" && text(value).starts_with('-') {
            refuse(place, "needs a limit, such as \"50GB\"");
        }
    }

    for name in options.slots.keys().filter(|it| !is_name(it) || it.contains('.')) {
        refuse(format!("slots.{name}"), "needs a name of a-z, 0-9 and _");
    }

    for name in context.fleet.running(NAME).map(slot_name) {
        if options.slots.contains_key(&name) {
            refuse(
                format!("slots.{name}"),
                "needs another name: a database node's slot has this one",
            );
        }
    }

    let is_locale = |name: &str| {
        name.strip_suffix(".UTF-8")
            .is_some_and(|language| language.chars().all(|c| c.is_ascii_alphabetic() || c == '_'))
    };
    if !options.locales.iter().all(|it| is_locale(it)) {
        refuse("locales".to_owned(), "needs names such as en_US.UTF-8");
    }
    findings
}

fn timing(context: &Context<'_>) -> Vec<Finding> {
    let options = &context.options.postgres;
    let (ttl, wait, retry) = (options.ttl_s, options.loop_wait_s, options.retry_timeout_s);
    let mut findings = Vec::new();

    if ttl < TTL_S_LEAST || retry < RETRY_TIMEOUT_S_LEAST || wait == 0 {
        findings.push(
            Finding::error(
                "postgres-timing",
                "components.postgres.ttl_s",
                format!(
                    "ttl_s, loop_wait_s and retry_timeout_s are {ttl}, {wait} and {retry}, but must be at least \
                     {TTL_S_LEAST}, 1 and {RETRY_TIMEOUT_S_LEAST}"
                ),
            )
            .hint("Patroni would raise them silently"),
        );
    } else if wait.saturating_add(retry.saturating_mul(2)).saturating_add(4) > ttl {
        findings.push(
            Finding::error(
                "postgres-timing",
                "components.postgres.ttl_s",
                format!("ttl_s is {ttl}, but must be at least loop_wait_s + 2 x retry_timeout_s + 4 ({wait} + 2 x {retry} + 4)"),
            )
            .hint("the watchdog could reboot a primary that still tries to renew its lease"),
        );
    }
    findings
}

fn instances(context: &Context<'_>) -> Vec<Finding> {
    let place = "components.postgres";
    let instances = context.fleet.running(NAME).count();
    let mut findings = Vec::new();
    if instances == 0 {
        return findings;
    }

    if context.fleet.running(components::ETCD).next().is_none() {
        findings.push(
            Finding::error(
                "postgres-without-etcd",
                place,
                "no node runs etcd, in which Patroni keeps its leader lock",
            )
            .hint("list etcd on three or five nodes"),
        );
    }

    let wanted = context.options.postgres.synchronous_node_count;
    let wanted = usize::try_from(wanted).unwrap_or(usize::MAX);
    if instances == 1 {
        findings.push(
            Finding::warning(
                "postgres-single",
                place,
                "there is only one instance, so no replica can take over",
            )
            .hint("list postgres on three nodes"),
        );
    } else if wanted == 0 || wanted >= instances {
        findings.push(Finding::error(
            "postgres-synchronous",
            "components.postgres.synchronous_node_count",
            format!(
                "synchronous_node_count is {wanted}, but must be at least 1 and at most {}, the number of replicas",
                instances - 1
            ),
        ));
    } else if wanted + 1 == instances {
        findings.push(
            Finding::note(
                "postgres-synchronous-all",
                place,
                "while all instances are healthy, every commit waits for all of them",
            )
            .hint("list postgres on one more node"),
        );
    }
    findings
}

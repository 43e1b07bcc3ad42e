//! What a plan says about changes of an instance.
//!
//! Patroni only reloads. PostgreSQL itself restarts if it asks for that, which is known only on the
//! node. So a plan warns of every change of its settings, but not of changes to who may log in.

use ennead_model::{Changes, Node, Notice, Ref, RefKind};

use super::APP_SECRET;
use super::plan::config_text;
use super::settings::cluster_settings;
use crate::{Context, Topics};

const SETTINGS: &str = "PostgreSQL's settings";

pub(super) fn topics(context: &Context<'_>, node: &Node) -> Topics {
    let config = config_text(context, node);
    let own = config.split_once("\npostgresql:\n").and_then(|it| it.1.split_once("\n  pg_hba:\n"));
    let own = own.map_or(config.as_str(), |it| it.0);

    let cluster = cluster_settings(context);
    [(SETTINGS.to_owned(), format!("{own}{}", cluster["postgresql"]["parameters"]))].into()
}

pub(super) fn of(_: &Context<'_>, changes: &Changes) -> Vec<Notice> {
    let mut notices = Vec::new();
    if changes.changed.contains(SETTINGS) || changes.interrupts("patroni.service") {
        notices.push(Notice::Cut("the database".to_owned()));
    }
    // Whoever still has the old password cannot log in.
    if changes.new_values.contains(&Ref::new(RefKind::Secret, APP_SECRET)) {
        notices.push(Notice::Interruption);
    }
    notices
}

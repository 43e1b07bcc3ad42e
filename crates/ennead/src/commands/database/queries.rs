//! `ennead database queries`.

use ennead_model::{NodeName, components};
use ennead_platform::database::primary;
use ennead_platform::session::Session;
use ennead_reports::queries::Report;
use ennead_terminal::units::minute;

use crate::cli::database::QueriesArgs;
use crate::error::CommandError;
use crate::ui;

/// How many characters of a query a table shows.
const WIDTH: usize = 70;

pub(super) async fn run(session: &Session, args: &QueriesArgs) -> Result<(), CommandError> {
    let node = choose(session, args.node.as_ref()).await?;
    let report = Report::ask(session, &node, args.id).await?;
    if let Some(id) = args.id.filter(|_| report.queries.is_empty()) {
        return Err(CommandError::usage(format!("the database on {node} knows no query {id}"))
            .hint("each node counts its own queries, and forgets them in a crash")
            .hint("choose another one with --node, or leave out --id"));
    }
    if args.json {
        ui::json(&report);
        return Ok(());
    }

    ui::line(format!("On {node}, counted since {}.", minute(report.since)));
    for section in report.sections(WIDTH) {
        if section.rows.is_empty() {
            ui::line(format!("\n{}", section.if_empty));
            continue;
        }

        ui::line(format!("\n{}:", section.title));
        let header: Vec<String> = section.header.iter().map(|it| it.to_uppercase()).collect();
        let header: Vec<&str> = header.iter().map(String::as_str).collect();
        let rows = section.rows.into_iter().map(|row| row.into_iter().map(Into::into).collect());
        ui::table(&header, rows.collect());
    }

    match (args.id, report.queries.first()) {
        (Some(id), Some(query)) => ui::line(format!("\nQuery {id}:\n{}", query.text.0)),
        (None, Some(_)) => ui::say("\nTo see a whole query, add --id ID."),
        (_, None) => {}
    }
    Ok(())
}

/// Returns the node that the operator has named, or else the primary.
pub(super) async fn choose(
    session: &Session,
    named: Option<&NodeName>,
) -> Result<NodeName, CommandError> {
    let Some(node) = named else { return primary(session).await };
    if !session.spec().fleet.running(components::POSTGRES).any(|it| it.name == *node) {
        return Err(CommandError::usage(format!("{node} does not run postgres"))
            .hint("`ennead status` shows which nodes do"));
    }

    session.find_nodes().await?;
    Ok(node.clone())
}

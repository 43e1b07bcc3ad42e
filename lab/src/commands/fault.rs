//! `lab fault`: injects, lists and ends faults.

use ennead_terminal::error::CommandError;
use ennead_terminal::exit_code::Exit;
use ennead_terminal::ui::{self, Tone};
use reqwest::Method;
use serde_json::{Value, json};

use super::fault_arguments::{FaultArgs, FaultCommand};
use super::{ask, program};
use crate::daemon::Lab;

pub(crate) async fn run(lab: &Lab, args: &FaultArgs) -> Result<Exit, CommandError> {
    let mut fault = match &args.command {
        FaultCommand::World(fault) => json!(fault),
        FaultCommand::Api(fault) => json!(fault),
        FaultCommand::List { json } => {
            let response = ask(lab, Method::GET, "/faults", None).await?;
            if *json {
                ui::json(&response["faults"]);
            } else {
                show(&response["faults"]);
            }
            return Ok(Exit::Done);
        }
        FaultCommand::Clear { id } => {
            let path = id.map_or("/faults".to_owned(), |id| format!("/faults/{id}"));
            ask(lab, Method::DELETE, &path, None).await?;
            ui::say(id.map_or("All faults have ended.".to_owned(), |id| {
                format!("Fault {id} has ended.")
            }));
            return Ok(Exit::Done);
        }
    };

    if let Some(time) = args.lasts {
        fault["for_ms"] = json!(u64::try_from(time.as_millis()).unwrap_or(u64::MAX));
    }

    let response = ask(lab, Method::POST, "/faults", Some(&fault)).await?;
    let id = &response["fault"]["id"];
    ui::line(id.to_string());
    ui::say(format!("The fault is active; `{} fault clear {id}` ends it.", program()));
    Ok(Exit::Done)
}

/// Prints the active faults as a table.
fn show(faults: &Value) {
    let orders = faults.as_array().map_or_default(Vec::as_slice);
    if orders.is_empty() {
        ui::say("There are no faults.");
        return;
    }

    let rows = orders.iter().map(|order| {
        let mut fault = order["fault"].clone();
        let kind = plain(&fault["kind"].take()).replace('_', "-");
        let id = ui::Cell(order["id"].to_string(), Tone::Plain);
        vec![id, kind.into(), plain(&fault).into()]
    });
    ui::table(&["ID", "FAULT", "DETAILS"], rows.collect());
}

/// Returns a value as text, without fields that are not set.
fn plain(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Array(all) => all.iter().map(plain).collect::<Vec<_>>().join(","),
        Value::Object(fields) => {
            let is_set = |value: &Value| !matches!(value, Value::Null | Value::Bool(false));
            let fields = fields.iter().filter(|(_, value)| is_set(value));
            let fields = fields.map(|(name, value)| format!("{name} {}", plain(value)));
            fields.collect::<Vec<_>>().join(", ")
        }
        other => other.to_string(),
    }
}

//! `ennead init`: writes a commented example spec, and its JSON Schema.

use ennead_host::files;
use ennead_model::{Catalogue, Node, components};
use ennead_planner::cost::{PriceList, bill};
use ennead_platform::Global;
use ennead_spec::{PRESETS, Preset, parse_spec, preset};

use crate::cli::InitArgs;
use crate::error::{CommandError, OrExit};
use crate::exit_code::Exit;
use crate::ui::{self, Cell};

const SCHEMA: &str = include_str!("../../../../docs/reference/ennead.schema.json");
const SCHEMA_FILE: &str = "ennead.schema.json";

/// Writes the spec. Replaces an existing one only with `--force`.
pub(crate) fn run(global: &Global, args: &InitArgs) -> Result<Exit, CommandError> {
    let path = &global.spec;
    let schema = path.with_file_name(SCHEMA_FILE);
    // Editors find the schema by this line.
    let first_line = format!("#:schema ./{SCHEMA_FILE}");

    if args.schema {
        files::write(&schema, SCHEMA).or_exit(Exit::Usage)?;
        ui::say(format!("Wrote {schema}. Editors use it if {path} begins with: {first_line}"));
        return Ok(Exit::Done);
    }

    if !args.force && files::exists(path).or_exit(Exit::Usage)? {
        return Err(CommandError::usage(format!("{path} exists already"))
            .hint("choose another path with --spec, or replace the file with --force"));
    }

    let chosen = args.preset.as_deref().and_then(preset).unwrap_or(&PRESETS[0]);
    files::write(path, format!("{first_line}\n\n{}", chosen.text)).or_exit(Exit::Usage)?;
    files::write(&schema, SCHEMA).or_exit(Exit::Usage)?;

    let is_shown = |preset: &&Preset| args.preset.is_none() || preset.name == chosen.name;
    let header = ["PRESET", "SERVERS", "SITES", "USD A MONTH", "RUNS", "PROMISES"];
    ui::table(&header, PRESETS.iter().filter(is_shown).filter_map(row).collect());
    ui::say("\nThese are Hetzner's prices without VAT; the lab is free.");
    if args.preset.is_none() {
        ui::say(
            "To choose another preset: ennead init --force --preset NAME. `starter` fits a new account.",
        );
    }
    ui::say(format!("Wrote {path} from `{}`. Next: ennead --spec {path} check", chosen.name));
    Ok(Exit::Done)
}

fn row(preset: &Preset) -> Option<Vec<Cell>> {
    let catalogue = Catalogue::embedded();
    let spec = parse_spec(preset.text, catalogue).spec?;
    let fleet = &spec.fleet;
    let bill = bill(fleet, &PriceList::from_table(catalogue));

    let is_dedicated = |node: &Node| {
        catalogue.server_type(&node.server_type).is_some_and(|kind| kind.cpu_type == "dedicated")
    };
    let cpus = if fleet.nodes.values().any(is_dedicated) { "dedicated" } else { "shared" };
    let locations: Vec<&str> = fleet.sites.values().map(|site| site.location.as_str()).collect();
    let can_deploy = fleet.running(components::KUBELET).next().is_some();
    let promises: Vec<String> = spec.promises.iter().map(ToString::to_string).collect();

    Some(vec![
        preset.name.into(),
        format!("{} {cpus}", fleet.nodes.len()).into(),
        locations.join(" ").into(),
        format!("{}{}", if bill.at_least { "from " } else { "" }, bill.monthly.round()).into(),
        if can_deploy { "everything" } else { "database only" }.into(),
        promises.join(" ").into(),
    ])
}

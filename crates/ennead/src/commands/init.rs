//! `ennead init`: writes a commented example spec, and its JSON Schema.

use ennead_executor::cloud::fits_new_account;
use ennead_host::files;
use ennead_model::{Catalogue, Node, components};
use ennead_planner::cost::{Bill, PriceList, bill};
use ennead_planner::survive::{Layout, judge};
use ennead_platform::Global;
use ennead_spec::{PRESETS, Preset, Promise, Spec, parse_spec, preset};

use crate::cli::InitArgs;
use crate::error::{CommandError, OrExit};
use crate::exit_code::Exit;
use crate::ui::{self, Cell};

const SCHEMA: &str = include_str!("../../../../docs/reference/ennead.schema.json");
const SCHEMA_FILE: &str = "ennead.schema.json";

const HEADER: [&str; 7] =
    ["PRESET", "SERVERS", "SITES", "USD A MONTH", "RUNS", "SURVIVES LOSING", "NEW ACCOUNT"];
const LEGEND: &str = "\
Prices are Hetzner's for servers and their addresses, without VAT, traffic and buckets. \"from\" means
that floating IPs add 3 EUR each. \"ask first\" means that Hetzner may have to raise your limits.";
const ANY_TWO_NOTICE: &str = "\
`any-two` is now `default`, whose commits do not wait for the other coast. To keep every commit when
Ashburn is lost, as `any-two` did, set `synchronous_node_count = 3` in [components.postgres].";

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

    let rows = rows(args.preset.as_ref().map_or(&PRESETS[..], |_| std::slice::from_ref(chosen)));
    ui::table(&HEADER, rows.into_iter().map(|row| row.map(Cell::from).into()).collect());
    ui::say(format!("\n{LEGEND}\nThe lab is free."));
    if args.preset.is_none() {
        ui::say("To choose another preset: ennead init --force --preset NAME");
    }
    if args.preset.as_deref() == Some(InitArgs::ANY_TWO) {
        ui::say(ANY_TWO_NOTICE);
    }
    ui::say(format!("Wrote {path} from `{}`. Next: ennead --spec {path} check", chosen.name));
    Ok(Exit::Done)
}

/// Returns the cells below [`HEADER`], the cheapest preset first.
fn rows(presets: &[Preset]) -> Vec<[String; 7]> {
    let catalogue = Catalogue::embedded();
    let prices = PriceList::from_table(catalogue);
    let priced = |preset: &Preset| {
        let spec = parse_spec(preset.text, catalogue).spec?;
        let bill = bill(&spec.fleet, &prices);
        Some((bill.monthly, row(preset, &spec, &bill)?))
    };

    let mut rows: Vec<_> = presets.iter().filter_map(priced).collect();
    rows.sort_by_key(|(price, _)| *price);
    rows.into_iter().map(|(_, row)| row).collect()
}

fn row(preset: &Preset, spec: &Spec, bill: &Bill) -> Option<[String; 7]> {
    let fleet = &spec.fleet;
    let is_dedicated = |node: &&Node| {
        let kind = Catalogue::embedded().server_type(&node.server_type);
        kind.is_some_and(|kind| kind.cpu_type == "dedicated")
    };
    let (servers, dedicated) =
        (fleet.nodes.len(), fleet.nodes.values().filter(is_dedicated).count());
    let locations: Vec<&str> = fleet.sites.values().map(|site| site.location.as_str()).collect();
    let can_deploy = fleet.running(components::KUBELET).next().is_some();

    Some([
        preset.name.to_owned(),
        format!("{servers} {}", if dedicated > 0 { "dedicated" } else { "shared" }),
        locations.join(" "),
        format!("{}{}", if bill.at_least { "from " } else { "" }, bill.monthly.round()),
        if can_deploy { "all" } else { "database" }.to_owned(),
        survived(spec)?,
        if fits_new_account(servers, dedicated) { "fits" } else { "ask first" }.to_owned(),
    ])
}

/// Returns the largest losses of servers and of sites that a layout survives, promised or not.
fn survived(spec: &Spec) -> Option<String> {
    let layout = Layout::of(&spec.fleet, &spec.options)?;
    let servers = [(Promise::AnyTwoServers, "2 servers"), (Promise::AnyOneServer, "1 server")];
    let servers = servers.map(|(promise, words)| (promise, words.to_owned())).into();
    let mut sites = vec![(Promise::AnySite, "any site".to_owned())];
    sites.extend(
        spec.fleet.sites.keys().map(|it| (Promise::Site(it.clone()), format!("site {it}"))),
    );

    let first_kept = |losses: Vec<(Promise, String)>| {
        losses
            .into_iter()
            .find_map(|(promise, words)| judge(&layout, &promise).kept.then_some(words))
    };
    let losses: Vec<String> = [servers, sites].into_iter().filter_map(first_kept).collect();
    Some(if losses.is_empty() { "nothing".to_owned() } else { losses.join(", ") })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `cargo xtask docs` selects this test by `generated_page` in its name.
    #[test]
    #[expect(
        clippy::disallowed_methods,
        reason = "a test that writes the page when it is asked to"
    )]
    fn the_readme_is_a_generated_page_where_it_compares_presets() {
        let line = |cells: [String; 7]| format!("| {} |\n", cells.join(" | "));
        let header = line(HEADER.map(str::to_lowercase)).replace("usd", "USD");
        let mut body = String::new();
        for mut row in rows(&PRESETS) {
            row[0] = format!("`{}`", row[0]);
            body += &line(row);
        }
        let table = format!("{header}{}|\n{body}\n{LEGEND}", "|---".repeat(HEADER.len()));

        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../README.md");
        let stored = std::fs::read_to_string(path).unwrap();
        let (before, rest) = stored.split_once("| preset |").unwrap();
        // The table and its legend are two paragraphs.
        let after = rest.splitn(3, "\n\n").nth(2).unwrap();
        let fresh = format!("{before}{table}\n\n{after}");

        if std::env::var("ENNEAD_WRITE_DOCS").is_ok() {
            std::fs::write(path, fresh).unwrap();
        } else {
            assert!(stored == fresh, "README.md is stale: run `cargo xtask docs`; now:\n{table}");
        }
    }
}

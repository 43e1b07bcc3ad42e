//! Server types that the cloud offers, but that are newer than ennead's built-in table.
//!
//! They are kept in a file beside the spec, so that `check` and deploy keys need no token, and
//! commands work while the API is down.

use std::collections::BTreeMap;

use camino::{Utf8Path, Utf8PathBuf};
use ennead_hcloud::types::ServerType;
use ennead_host::files;
use ennead_model::Catalogue;
use ennead_model::catalogue::CatalogueServerType;
use ennead_spec::parse_cloud;
use ennead_terminal::error::{CommandError, OrExit as _};
use ennead_terminal::exit_code::Exit;
use ennead_terminal::ui;

use super::{Checked, check_spec, cloud_access};
use crate::Global;
use crate::progress::tell_while;

/// Codes of the findings that an outdated table can cause.
const MAY_BE_OUTDATED: [&str; 2] = ["unknown-server-type", "server-type-not-sold"];

/// Like [`check_spec`], but asks the cloud before it refuses a server type.
pub async fn check_spec_live(global: &Global) -> Result<Checked, CommandError> {
    let checked = check_spec(&global.spec)?;
    if !checked.findings.iter().any(|finding| MAY_BE_OUTDATED.contains(&finding.code.as_str())) {
        return Ok(checked);
    }

    let offered = tell_while("asking the cloud for its server types", offered(global)).await;
    let known = catalogue(&global.spec)?;
    let Some(offered) = offered.filter(|all| all.iter().any(|kind| is_new(kind, &known))) else {
        return Ok(checked);
    };

    // A type that is no longer offered stays, because servers may still have it.
    let mut types = load(&global.spec)?;
    let new = offered.into_iter().filter(|kind| is_new(kind, &known));
    types.extend(new.map(|kind| (kind.name.clone(), ServerType { prices: Vec::new(), ..kind })));

    let text = serde_json::to_string_pretty(&types).or_exit(Exit::Internal)?;
    files::write(&path(&global.spec), text + "\n").or_exit(Exit::Usage)?;
    ui::say(format!(
        "Wrote Hetzner's new server types to {}: keep it with the spec.",
        path(&global.spec)
    ));
    check_spec(&global.spec)
}

/// Returns the cloud's server types; `None` if it cannot be asked, so that the findings stand.
async fn offered(global: &Global) -> Option<Vec<ServerType>> {
    let text = ennead_host::input::settings(&global.spec).ok()??;
    let access = cloud_access(global, &parse_cloud(&text, Catalogue::embedded())?).ok()?;
    access.client().ok()?.server_types().await.ok()
}

/// Returns whether a catalogue lacks a type, or one of its locations.
fn is_new(kind: &ServerType, catalogue: &Catalogue) -> bool {
    let known = catalogue.server_type(&kind.name);
    known.is_none_or(|known| kind.locations.iter().any(|at| !known.locations.contains(&at.name)))
}

/// Returns the built-in table, extended by the types in the file beside a spec.
pub(super) fn catalogue(spec: &Utf8Path) -> Result<Catalogue, CommandError> {
    let mut catalogue = Catalogue::embedded().clone();
    load(spec)?.into_values().for_each(|kind| add(&mut catalogue, kind));
    Ok(catalogue)
}

fn add(catalogue: &mut Catalogue, kind: ServerType) {
    let locations = kind.locations.into_iter().map(|at| at.name);
    if let Some(known) = catalogue.server_types.iter_mut().find(|known| known.name == kind.name) {
        return known.locations.extend(locations);
    }
    catalogue.server_types.push(CatalogueServerType {
        id: kind.id,
        name: kind.name,
        category: kind.category.unwrap_or_default(),
        cpu_type: kind.cpu_type,
        architecture: kind.architecture,
        cores: kind.cores,
        memory_gb: kind.memory,
        disk_gb: kind.disk,
        locations: locations.collect(),
        price_monthly_usd_net: BTreeMap::new(),
        included_traffic_tb: BTreeMap::new(),
    });
}

/// Reads the types in the file, by name; none if it does not exist.
fn load(spec: &Utf8Path) -> Result<BTreeMap<String, ServerType>, CommandError> {
    let path = path(spec);
    let text = files::read_text(&path).or_exit(Exit::Usage)?;
    serde_json::from_str(text.as_deref().unwrap_or("{}")).map_err(|error| {
        CommandError::usage(format!("{path}: {error}"))
            .hint("delete it: `ennead check --live` writes it again")
    })
}

fn path(spec: &Utf8Path) -> Utf8PathBuf {
    spec.with_extension("server-types.json")
}

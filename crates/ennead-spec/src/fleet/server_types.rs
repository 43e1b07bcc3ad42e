//! Server types: whether the cloud has them, where it sells them, and which ones are similar.

use ennead_model::catalogue::CatalogueServerType;
use ennead_model::suggest::did_you_mean;
use ennead_model::{Catalogue, Finding, Site};

use crate::text::Section;

/// The architecture that the packages and the ennead binary on the nodes are built for.
const ARCHITECTURE: &str = "x86";

/// How many server types a hint names.
const HINT_MAX: usize = 4;

/// Finds a server type by name. Reports a type that does not exist or cannot be used.
pub(super) fn find_server_type<'c>(
    entry: &Section<'_, '_>,
    name: &str,
    catalogue: &'c Catalogue,
) -> Option<&'c CatalogueServerType> {
    let place = entry.place("server_type");
    let Some(server_type) = catalogue.server_type(name) else {
        let usable = catalogue.server_types.iter().filter(|it| it.architecture == ARCHITECTURE);
        let names: Vec<&str> = usable.map(|known| known.name.as_str()).collect();
        let shown: String = name.chars().take(80).collect();
        let message = format!("the server type {shown:?} is not known");
        let near = did_you_mean(name, "server types", names.iter().copied());
        let hint = format!("if it is new, `ennead check --live` finds it; {near}");
        entry.note(Finding::error("unknown-server-type", place, message).hint(hint));
        return None;
    };

    if server_type.architecture != ARCHITECTURE {
        let architecture = &server_type.architecture;
        let message = format!("{name} has the architecture {architecture}, not {ARCHITECTURE}");
        let near = near(server_type, None, catalogue);
        entry.note(
            Finding::error("server-type-architecture", place, message)
                .hint(format!("of similar size: {near}")),
        );
    }
    Some(server_type)
}

/// Reports a server type that is not sold in the node's location. The finding is about the key that
/// names the type: the node's own, or the tier's.
pub(super) fn check_sold(
    entry: &Section<'_, '_>,
    place: String,
    server_type: &CatalogueServerType,
    site: &Site,
    catalogue: &Catalogue,
) {
    if server_type.locations.contains(&site.location) {
        return;
    }

    let (name, location) = (&server_type.name, &site.location);
    let message = format!("{name} is not sold in {location}, the location of site {}", site.name);
    let near = near(server_type, Some(location), catalogue);
    entry.note(
        Finding::error("server-type-not-sold", place, message)
            .hint(format!("sold in {location}, of similar size: {near}")),
    );
}

/// Returns the usable types closest in size, the closest first. With `location`, only those sold
/// there.
fn near(wanted: &CatalogueServerType, location: Option<&str>, catalogue: &Catalogue) -> String {
    let usable = |other: &&CatalogueServerType| {
        other.architecture == ARCHITECTURE
            && location.is_none_or(|location| other.locations.iter().any(|at| at == location))
    };
    let mut types: Vec<_> = catalogue.server_types.iter().filter(usable).collect();

    // Sizes double from type to type, so this compares ratios. Memory matters most to databases.
    let ratio = |a: f64, b: f64| (a / b).ln().abs();
    let distance = |other: &CatalogueServerType| {
        2.0 * ratio(other.memory_gb, wanted.memory_gb)
            + ratio(f64::from(other.cores), f64::from(wanted.cores))
            + if other.cpu_type == wanted.cpu_type { 0.0 } else { 0.1 }
    };
    types.sort_by(|a, b| distance(a).total_cmp(&distance(b)).then_with(|| a.name.cmp(&b.name)));

    let shown = types
        .iter()
        .take(HINT_MAX)
        .map(|other| format!("{} ({} CPUs, {} GiB)", other.name, other.cores, other.memory_gb));
    shown.collect::<Vec<_>>().join(", ")
}

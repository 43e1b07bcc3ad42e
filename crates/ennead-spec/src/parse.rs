//! From text to [`Spec`]: reads every table and never stops at the first mistake.

use std::collections::BTreeMap;

use ennead_model::{Bucket, BucketName, Catalogue, Finding, Fleet, Severity};
use rust_decimal::Decimal;

use crate::apps::read_apps;
use crate::buckets::read_buckets;
use crate::budget::read_budget;
use crate::cloud::read_cloud;
use crate::disks::read_disks;
use crate::entries::read_entries;
use crate::fleet::{place_components, read_nodes, read_sites, read_tiers};
use crate::lost_sites::read_lost_sites;
use crate::operator::read_operator;
use crate::options::read_options;
use crate::promise::read_promises;
use crate::risk::{Drills, Risk, read_drills, read_risks};
use crate::routes::read_routes;
use crate::spec::{CloudSpec, Spec};
use crate::supabase::{self, Access, Project, read_supabase};
use crate::text::{Document, Places, Section, without_errors};

/// The version of the spec's format that ennead reads.
pub const FORMAT_VERSION: i64 = 1;

/// Maximum length of a platform's name. Names in the cloud contain it, and have at most 63
/// characters.
const PLATFORM_CHARS_MAX: usize = 30;

/// The result of parsing a text.
#[derive(Debug, Clone)]
pub struct Parsed {
    /// The spec, if the platform's name, every site, tier and node, and the options of all
    /// components can be read. The findings may still contain errors, for example about a duplicate
    /// address.
    pub spec: Option<Spec>,
    /// Everything that is wrong or noteworthy, in the order in which the tables are read.
    pub findings: Vec<Finding>,
    /// The position of each path in the text.
    pub places: Places,
}

impl Parsed {
    /// Returns whether any finding is an error.
    pub fn has_errors(&self) -> bool {
        self.findings.iter().any(|finding| finding.severity == Severity::Error)
    }
}

/// Reads a spec. Pure: the same text and catalogue give the same result.
pub fn parse_spec(text: &str, catalogue: &Catalogue) -> Parsed {
    parse_spec_with(text, catalogue, &Project::default())
}

/// Reads a spec with the settings and functions of its Supabase project. Pure.
pub fn parse_spec_with(text: &str, catalogue: &Catalogue, project: &Project) -> Parsed {
    let readable = without_errors(text);
    let (implied, findings, access) = supabase::implied(&readable, project);
    let document = Document::read(text, &readable, &implied);
    for finding in findings {
        document.note(finding);
    }

    let spec = read_spec(&document, catalogue, access);
    let (findings, places) = document.finish();
    Parsed { spec, findings, places }
}

/// Reads only the table `[cloud]`, so that the cloud can be queried before the rest is parsed.
/// Returns `None` if it has mistakes.
pub fn parse_cloud(text: &str, catalogue: &Catalogue) -> Option<CloudSpec> {
    let document = Document::read(text, text, "");
    let cloud = read_cloud(document.root().section("cloud").as_ref(), catalogue);
    document.finish().0.is_empty().then_some(cloud)
}

fn read_spec(document: &Document<'_>, catalogue: &Catalogue, access: Access) -> Option<Spec> {
    let root = document.root();
    if !read_format(&root) {
        return None;
    }

    let platform = read_platform(&root);
    let cloud = read_cloud(root.section("cloud").as_ref(), catalogue);
    let operator = read_operator(root.section("operator").as_ref());
    let (mut options, options_valid) = read_options(document, &root);
    options.base.ssh_public_keys.clone_from(&operator.ssh_public_keys);

    let supabase = root.section("supabase");
    let supabase_extensions = supabase.iter().flat_map(|it| it.strings("extensions")).collect();
    let supabase_baseline = supabase.as_ref().and_then(|it| it.text("baseline")).map(str::to_owned);
    let supabase_project = supabase.and_then(|section| read_supabase(&section));

    let buckets = root.section("buckets").map(|section| read_buckets(&section, cloud.is_lab()));
    let mut fleet = read_fleet(&root, &options, buckets.unwrap_or_default(), catalogue);
    read_lost_sites(&root, fleet.as_mut());
    root.finish();

    let Platform { name: platform, drills, accepted_risks, promises, home_site, budget_per_month } =
        platform?;
    // Without valid sites, promises about them cannot be checked. The mistakes in the sites are
    // already findings.
    let promises = fleet.as_ref().map(|fleet| read_promises(&root, &promises, fleet));

    let (mut fleet, promises) = fleet.zip(promises).filter(|_| options_valid)?;
    fleet.platform.clone_from(&platform);
    fleet.supabase_project = supabase_project;
    fleet.supabase_extensions = supabase_extensions;
    fleet.home = crate::fleet::choose_home(&root, home_site, &fleet, &promises);
    fleet.scratch_volumes = ennead_components::backup::scratch_volumes(&fleet, &options);
    Some(Spec {
        platform,
        drills,
        accepted_risks,
        promises,
        budget_per_month,
        cloud,
        operator,
        fleet,
        with_lost_sites: None,
        options,
        supabase_baseline,
        supabase_access: access,
    })
}

/// Returns false if the text's format is not supported.
fn read_format(root: &Section<'_, '_>) -> bool {
    let place = "format_version";
    let hint = format!("write format_version = {FORMAT_VERSION}");
    match root.integer(place) {
        Some(FORMAT_VERSION) => {}
        Some(version) => {
            let message =
                format!("format {version} is not supported; this program reads {FORMAT_VERSION}");
            root.note(
                Finding::error("format-version", place, message)
                    .hint(format!("{hint}, or use the ennead that wrote this file")),
            );
            return false;
        }
        None if root.value(place).is_some() => {}
        None => root.note(Finding::error("missing-key", place, "is missing").hint(hint)),
    }
    true
}

/// The table of the platform itself.
struct Platform<'t> {
    name: String,
    drills: Drills,
    accepted_risks: Vec<Risk>,
    /// Each word with its place.
    promises: Vec<(String, &'t str)>,
    home_site: Option<&'t str>,
    budget_per_month: Option<Decimal>,
}

/// Reads the table of the platform itself.
fn read_platform<'d>(root: &Section<'d, '_>) -> Option<Platform<'d>> {
    let section = root.required_section("platform")?;
    let name = section.required_text("name", "shop");
    let drills = read_drills(&section);
    let accepted_risks = read_risks(&section);
    let promises = section.texts("promises");
    let home_site = section.text("home_site");
    let budget_per_month = read_budget(&section);
    section.finish();

    let name = name?;
    if ennead_model::SiteName::new(name).is_err() || name.len() > PLATFORM_CHARS_MAX {
        let shown: String = name.chars().take(80).collect();
        let message = format!("{shown:?} cannot be a platform's name");
        let hint = format!("use 1 to {PLATFORM_CHARS_MAX} of a-z, 0-9 and '-', such as crm");
        section.note(Finding::error("bad-name", section.place("name"), message).hint(hint));
        return None;
    }
    Some(Platform {
        name: name.to_owned(),
        drills,
        accepted_risks,
        promises,
        home_site,
        budget_per_month,
    })
}

/// Returns the fleet if all its sites, tiers and nodes are valid.
fn read_fleet(
    root: &Section<'_, '_>,
    options: &ennead_components::Options,
    buckets: BTreeMap<BucketName, Bucket>,
    catalogue: &Catalogue,
) -> Option<Fleet> {
    // These are read only if the fleet is valid. Otherwise, they must not be reported as unknown.
    for key in ["entries", "routes", "apps", "disks"] {
        root.know(key);
    }

    let sites = root.required_section("sites").map(|section| read_sites(&section, catalogue));
    let tiers = root.required_section("tiers").map(|section| read_tiers(&section, catalogue));
    let (sites, sites_valid) = sites.unwrap_or_default();
    let (tiers, tiers_valid) = tiers.unwrap_or_default();

    let Some(nodes) = root.section("nodes").filter(|nodes| !nodes.is_empty()) else {
        note_empty(root);
        return None;
    };

    let mut fleet = Fleet { sites, tiers, buckets, ..Fleet::default() };
    let (exceptions, nodes_valid) = read_nodes(root, &nodes, &mut fleet, catalogue);
    for finding in place_components(&mut fleet, options, &exceptions) {
        root.note(finding);
    }
    if !(sites_valid && tiers_valid && nodes_valid) {
        return None;
    }

    note_unused(root, &fleet);
    if let Some(section) = root.section("entries") {
        fleet.entries = read_entries(&section, &fleet);
    }
    if let Some(section) = root.section("routes") {
        fleet.routes = read_routes(&section, &fleet);
    }
    if let Some(section) = root.section("apps") {
        fleet.apps = read_apps(&section, &fleet);
    }
    if let Some(section) = root.section("disks") {
        fleet.volumes = read_disks(&section, &fleet);
    }

    let for_postgres = ennead_components::postgres::volumes(&fleet, &options.postgres);
    fleet.volumes.extend(for_postgres.into_iter().map(|volume| (volume.name.clone(), volume)));
    ennead_components::volumes::place(&mut fleet);
    ennead_components::volume_backup::place(&mut fleet, &options.backup);
    Some(fleet)
}

fn note_empty(root: &Section<'_, '_>) {
    let finding = Finding::error("empty-fleet", "nodes", "the platform has no node");
    root.note(finding.hint("add [nodes.NAME] with site, tier and address; see ennead init"));
}

fn note_unused(root: &Section<'_, '_>, fleet: &Fleet) {
    for site in fleet.sites.keys() {
        if !fleet.nodes.values().any(|node| node.site == *site) {
            let message = "this site has no nodes; its network is created anyway";
            root.note(Finding::warning("site-unused", format!("sites.{site}"), message));
        }
    }
    for tier in fleet.tiers.keys() {
        if !fleet.nodes.values().any(|node| node.tier == *tier) {
            let message = "no node belongs to this tier";
            root.note(Finding::warning("tier-unused", format!("tiers.{tier}"), message));
        }
    }
}

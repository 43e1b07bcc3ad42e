//! The platform of a first run: the preset `starter` under a random name, with a small application.

use camino::{Utf8Path, Utf8PathBuf};
use ennead_components::kubernetes::shell::IN_CONTAINER;
use ennead_hcloud::{Client, RetryPolicy};
use ennead_host::{environment, files};
use ennead_model::entry::relative;
use ennead_model::{Catalogue, components};
use ennead_platform::Global;
use ennead_platform::session::{OperatorVault, cloud_access};
use ennead_spec::{Risk, Spec, parse_spec, preset};
use ennead_terminal::error::{CommandError, OrExit as _};
use ennead_terminal::exit_code::Exit;
use secrecy::SecretString;
use toml::{Table, Value, toml};

use super::Options;
use super::borrowed::Lender;

const PRESET: &str = "starter";
/// The name of the application, of its directory, and of its database.
pub(super) const APP: &str = "hello";

/// A platform whose files are written.
pub(super) struct Platform {
    /// For example `trial-3fa9c2`. The application's page shows it.
    pub(super) name: String,
    /// The name of its entry in the operator's domain.
    pub(super) host: String,
    /// A node of the database.
    pub(super) database_node: String,
    pub(super) authority: Authority,
    /// The text of its spec, without what it has borrowed: that may contain secrets.
    pub(super) own_spec: String,
    /// Whether its backups also go to a bucket.
    pub(super) has_bucket: bool,
    /// Whether its alerts go anywhere.
    pub(super) has_receiver: bool,
    pub(super) directory: Utf8PathBuf,
    /// The global options that point commands at this platform.
    pub(super) global: Global,
    pub(super) token: SecretString,
}

/// Who issues the entry's certificate.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Authority {
    /// Let's Encrypt, which this machine trusts.
    Public,
    /// The CA that `--acme-directory` names.
    Other,
    /// Nobody: no public CA reaches the lab.
    None,
}

impl Platform {
    /// Writes the spec and the application into a new directory below the current one. Only reads
    /// from the cloud.
    pub(super) async fn prepare(global: &Global, args: &Options) -> Result<Self, CommandError> {
        let name = format!("trial-{:06x}", rand::random::<u32>() >> 8);
        let authority = match (&args.acme_directory, &global.endpoint) {
            (Some(_), _) => Authority::Other,
            (None, Some(_)) => Authority::Public,
            (None, None) => Authority::None,
        };
        let mut document = document(&name, args, global.endpoint.as_deref(), authority)?;
        let own_spec = document.to_string();
        let lender = args.like.as_ref().map(|path| Lender::open(global, path)).transpose()?;
        if let Some(lender) = &lender {
            lender.lend_tables(&mut document);
        }
        let spec = parse(&document)?;

        // The platform only adds a name to an existing zone, which must never count as its own.
        let access = cloud_access(global, &spec.cloud)?;
        let client = Client::new(&access.endpoint, &access.token, RetryPolicy::default());
        let zones = client.or_exit(Exit::Usage)?.zones("").await.or_exit(Exit::Usage)?;
        if zones.iter().any(|zone| relative(&args.domain, &zone.name).is_some()) {
            tables_in(&mut document, "entries").for_each(|entry| drop(entry.remove("make_zone")));
        }

        let directory = environment::current_directory().or_exit(Exit::Internal)?.join(&name);
        let path = directory.join("ennead.toml");
        write_application(&directory.join(APP), &name)?;
        files::write(&path, document.to_string()).or_exit(Exit::Usage)?;

        let database_node =
            spec.fleet.running(components::POSTGRES).next().map(|it| it.name.to_string());
        let platform = Self {
            own_spec,
            has_bucket: spec.options.backup.bucket.is_some(),
            has_receiver: spec.options.prometheus.has_receiver(),
            host: format!("{name}.{}", args.domain),
            name,
            database_node: database_node.unwrap_or_default(),
            authority,
            directory,
            global: Global { spec: path, ..global.clone() },
            token: access.token,
        };

        if let Some(Err(error)) = lender.map(|it| it.lend_secrets(&platform.global, &spec)) {
            platform.discard()?;
            return Err(error);
        }
        Ok(platform)
    }

    /// Removes the vault of a platform that is deleted, with any secrets that it has borrowed.
    pub(super) fn forget_secrets(&self) -> Result<(), CommandError> {
        files::remove(&OperatorVault::of_spec(&self.global)?.path())
            .map(drop)
            .or_exit(Exit::Internal)
    }

    /// Removes the files of a platform that was never built.
    pub(super) fn discard(&self) -> Result<(), CommandError> {
        files::remove_all(&self.directory).map(drop).or_exit(Exit::Internal)
    }
}

fn document(
    name: &str,
    args: &Options,
    endpoint: Option<&str>,
    authority: Authority,
) -> Result<Table, CommandError> {
    let text = preset(PRESET).map_or_default(|it| it.text.replace(PRESET, name));
    let mut document: Table = text.parse().or_exit(Exit::Internal)?;
    let (domain, host) = (args.domain.as_str(), format!("{name}.{}", args.domain));

    let mut set = |group: &str, key: &str, value: Option<&str>| {
        let Some(value) = value else { return };
        tables_in(&mut document, group).for_each(|it| drop(it.insert(key.into(), value.into())));
    };
    set("sites", "location", args.location.as_deref());
    set("tiers", "server_type", args.server_type.as_deref());
    set("entries", "dns", Some(&host));
    set("entries", "make_zone", Some(domain));

    // It holds no data, and is deleted at the end.
    if let Some(Value::Table(platform)) = document.get_mut("platform") {
        platform.insert("drills".into(), true.into());
        let risks = [Risk::NoBucket.name(), Risk::NoAlerts.name()];
        platform.insert("accept_risks".into(), risks.to_vec().into());
    }
    if let (Some(Value::Table(cloud)), Some(endpoint)) = (document.get_mut("cloud"), endpoint) {
        cloud.insert("endpoint".into(), endpoint.into());
    }
    if let Some(Value::Table(components)) = document.get_mut("components")
        && authority != Authority::None
    {
        let mut haproxy = Table::new();
        haproxy.insert("acme_contact".into(), format!("hostmaster@{domain}").into());
        haproxy.extend(args.acme_directory.clone().map(|it| ("acme_directory".into(), it.into())));
        components.insert("haproxy".into(), haproxy.into());
    }

    let app = toml! { source = APP port = 8080 path = "/" database = APP };
    document.insert("apps".into(), Table::from_iter([(APP.to_owned(), app.into())]).into());
    Ok(document)
}

/// Returns the tables in a group, such as each `[sites.NAME]`.
fn tables_in<'a>(document: &'a mut Table, group: &str) -> impl Iterator<Item = &'a mut Table> {
    let group = document.get_mut(group).and_then(Value::as_table_mut);
    group.into_iter().flat_map(Table::iter_mut).filter_map(|(_, table)| table.as_table_mut())
}

fn parse(document: &Table) -> Result<Spec, CommandError> {
    let parsed = parse_spec(&document.to_string(), Catalogue::embedded());
    parsed.spec.ok_or_else(|| {
        let why: Vec<&str> = parsed.findings.iter().map(|it| it.message.as_str()).collect();
        CommandError::usage(why.join("; ")).hint("see `ennead drill new-project --help`")
    })
}

/// Writes an application that needs no base image: workers provide their busybox to every
/// container.
fn write_application(directory: &Utf8Path, name: &str) -> Result<(), CommandError> {
    let serve = format!("trap exit TERM; {IN_CONTAINER} httpd -f -p 8080 -h /www & wait");
    let dockerfile = format!(
        "FROM scratch\nCOPY index.html /www/\nUSER 65532\n\
         CMD [\"{IN_CONTAINER}\", \"sh\", \"-c\", \"{serve}\"]\n"
    );

    files::make_directory(directory).or_exit(Exit::Usage)?;
    files::write(&directory.join("Dockerfile"), dockerfile).or_exit(Exit::Usage)?;
    files::write(&directory.join("index.html"), name).or_exit(Exit::Usage)
}

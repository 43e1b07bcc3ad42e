//! `ennead vpn`: manages access to the private networks.

use ennead_access::lockout::Up;
use ennead_access::people::logins;
use ennead_access::people::vpn_file::{VpnFile, people_error};
use ennead_access::profile::{Gateway, Profile};
use ennead_components::vpn::{Login, Person, gateways};
use ennead_host::{clock, files};
use ennead_model::{Node, PersonName, Ref, RefKind, RefResolver as _, SiteName, components};
use ennead_platform::Global;
use ennead_platform::session::{OperatorVault, Session, check_spec};
use ennead_spec::Spec;
use ennead_spec::vpn_users::{People, parse_expires};
use ennead_terminal::units::ago;
use ennead_vault::new_wireguard_key;
use jiff::Timestamp;
use serde::Serialize;

use crate::cli::database::LoginArgs;
use crate::cli::vpn::VpnAddArgs;
use crate::error::{CommandError, OrExit};
use crate::exit_code::Exit;
use crate::ui::{self, Cell, Tone};

pub(crate) async fn add(global: &Global, args: &VpnAddArgs) -> Result<Exit, CommandError> {
    let session = Box::pin(add_person(global, args, None)).await?;
    ui::say(format!("{} is added; `ennead up` lets them in.", args.name));
    warn_of_studio(session.spec());
    Ok(Exit::Done)
}

/// Adds a person who reaches only one database.
pub(crate) async fn add_login(
    global: &Global,
    args: &LoginArgs,
    up: &impl Up,
) -> Result<Exit, CommandError> {
    let login = Login { database: args.database.clone(), writes: args.write };
    Box::pin(add_person(global, &args.person, Some(login))).await?;
    let admitted = up().await;
    admitted.map_err(|error| error.hint("the profile and the URL work once `ennead up` has passed"))
}

async fn add_person(
    global: &Global,
    args: &VpnAddArgs,
    login: Option<Login>,
) -> Result<Session, CommandError> {
    let now = clock::now();
    let expires = parse_expires(&args.expires, now).map_err(people_error)?;
    // Check the site's name before contacting the cloud.
    let (spec, _) = check_spec(&global.spec)?.accepted()?;
    choose(&spec, args.site.as_ref())?;
    if let Some(out) = &args.out
        && files::exists(out).or_exit(Exit::Usage)?
    {
        return Err(CommandError::usage(format!("{out} exists already"))
            .hint("choose a new file: profiles are never overwritten"));
    }

    let store = VpnFile::lock(&global.spec)?;
    let mut people = store.load()?;
    let (private_key, public_key) = new_wireguard_key();
    let options = &spec.options.vpn;
    let person = people.add(&args.name, &public_key, expires, options.prefix);
    let person = Person { login, ..person.map_err(people_error)? };
    people.people.pop();
    people.people.push(person.clone());

    let session = Session::open(global).await?;
    session.observe_cloud().await?;
    let (gateway, others) = choose(session.spec(), args.site.as_ref())?;
    let profile = Profile {
        title: title(&person, &session.spec().platform),
        private_key: &private_key,
        address: person.address,
        allowed: prefixes(session.spec()),
        gateway: describe(&session, gateway)?,
        // A gateway without a server has no address yet.
        others: others.into_iter().filter_map(|node| describe(&session, node).ok()).collect(),
    };

    let add = async {
        let url = logins::create(&session, &person, &gateway.site).await?;
        hand_over(&profile, args, &store, &people)?;
        if let Some(url) = url {
            ui::say(
                "With that profile connected, this URL opens the database. It is shown only once:",
            );
            ui::line(url);
        }
        Ok(())
    };
    session.audited(&ennead_access::people::adding_command(&person), 1, Box::pin(add)).await?;
    Ok(session)
}

/// Writes or prints the profile, and saves the person's data without the private key.
fn hand_over(
    profile: &Profile<'_>,
    args: &VpnAddArgs,
    store: &VpnFile,
    people: &People,
) -> Result<(), CommandError> {
    let Some(out) = &args.out else {
        store.save(people)?;
        ui::line(profile.text().trim_end());
        if ui::is_interactive()
            && let Some(code) = profile.qr_code()
        {
            ui::say(code);
        }
        ui::say("This is the only copy of the private key: give the profile to its user now.");
        return Ok(());
    };

    files::write_private(out, profile.text()).or_exit(Exit::Usage)?;
    if let Err(error) = store.save(people) {
        // Without the saved data, the profile is useless. Report the first error.
        let _ = files::remove(out);
        return Err(error);
    }
    ui::say(format!("{out} contains the profile, with the only copy of the private key."));
    Ok(())
}

fn title(person: &Person, platform: &str) -> String {
    let until =
        person.expires.map_or_else(|| "without expiry".to_owned(), |at| format!("until {at}"));
    format!("{} on {platform}, {until}. Keep this to yourself.", person.name)
}

fn prefixes(spec: &Spec) -> String {
    let prefixes = spec.fleet.sites.values().map(|site| site.private_prefix.to_string());
    prefixes.collect::<Vec<_>>().join(", ")
}

/// Returns the gateway to connect to, and the other gateways.
fn choose<'a>(
    spec: &'a Spec,
    site: Option<&SiteName>,
) -> Result<(&'a Node, Vec<&'a Node>), CommandError> {
    let mut all = gateways(&spec.fleet);
    if let Some(site) = site
        && !spec.fleet.sites.contains_key(site)
    {
        let sites: Vec<_> = spec.fleet.sites.keys().map(SiteName::as_str).collect();
        let hint = format!("sites: {}", sites.join(", "));
        return Err(CommandError::usage(format!("there is no site {site}")).hint(hint));
    }

    if all.is_empty() {
        // Pods on a gateway can reach internal applications.
        let first = |site: &SiteName| {
            let nodes = spec.fleet.nodes.values().filter(|node| node.site == *site);
            nodes.min_by_key(|node| node.components.contains(components::KUBELET))
        };
        let proposed = spec.fleet.sites.keys().filter_map(first);
        let proposed: Vec<String> = proposed.map(|node| format!("\"{}\"", node.name)).collect();
        let hint =
            format!("choose gateways: [components.vpn] gateways = [{}]", proposed.join(", "));
        return Err(CommandError::usage("no node is a gateway").hint(hint));
    }

    let at = match site {
        None => 0,
        Some(site) => all.iter().position(|node| node.site == *site).ok_or_else(|| {
            let sites: Vec<_> = all.iter().map(|node| node.site.as_str()).collect();
            CommandError::usage(format!("{site} has no gateway"))
                .hint(format!("sites with one: {}", sites.join(", ")))
        })?,
    };
    let chosen = all.remove(at);
    Ok((chosen, all))
}

fn describe(session: &Session, node: &Node) -> Result<Gateway, CommandError> {
    let address = session.public_ip(&node.name).ok_or_else(|| {
        CommandError::usage(format!("the gateway {} has no server yet", node.name))
            .hint("run `ennead up` first")
    })?;
    Ok(Gateway {
        name: node.name.to_string(),
        site: node.site.to_string(),
        public_key: session.wireguard_public_key(&node.name)?,
        address: address.into(),
        port: session.spec().options.vpn.port,
    })
}

pub(crate) async fn remove(global: &Global, name: &PersonName) -> Result<Exit, CommandError> {
    let store = VpnFile::lock(&global.spec)?;
    let mut people = store.load()?;
    let removed: Vec<Person> =
        people.people.iter().filter(|it| it.name == *name).cloned().collect();
    people.remove(name).map_err(people_error)?;

    let session = Session::open_to_change(global).await?;
    session.observe_cloud().await?;
    let removing = async {
        ennead_access::people::revoke_keys(global, &session, &[], &[name.as_str()])?;
        logins::remove(&session, &removed).await;
        store.save(&people)
    };
    session.audited(&format!("vpn remove {name}"), 1, removing).await?;
    ui::say(format!("{name} is removed; `ennead up` cuts them off."));
    ui::say(ennead_access::lockout::advice::share(global, &session));
    warn_of_studio(session.spec());
    Ok(Exit::Done)
}

fn warn_of_studio(spec: &Spec) {
    if let Some(text) = ennead_access::lockout::advice::studio(spec) {
        ui::say(format!("{}: {text}", ui::paint("warning", Tone::Warn)));
    }
}

pub(crate) fn rotate(global: &Global) -> Result<Exit, CommandError> {
    let (spec, _) = check_spec(&global.spec)?.accepted()?;
    choose(&spec, None)?;

    let vault = OperatorVault::of(global, &spec).change(|vault, _| {
        vault.rotate_vpn_keys();
        Ok(vault.clone())
    })?;

    let mut rows = Vec::new();
    for node in gateways(&spec.fleet) {
        let key =
            vault.resolve(&Ref::new(RefKind::WgPublic, &node.name)).or_exit(Exit::Internal)?;
        rows.push(vec![node.name.as_str().into(), key.into()]);
    }
    ui::table(&["GATEWAY", "PUBLIC KEY"], rows);
    ui::say(
        "Send these keys to everybody in `ennead vpn list`. After `ennead up`, a profile works \
         only with its gateway's new key in the line `PublicKey`.",
    );
    Ok(Exit::Done)
}

/// A person in the output of `vpn list --json`.
#[derive(Debug, Serialize)]
struct Listed<'a> {
    name: &'a str,
    address: String,
    public_key: &'a str,
    expires: Option<Timestamp>,
    /// `valid`, `expired`, or `outside` the VPN's prefix.
    state: &'static str,
}

pub(crate) fn list(global: &Global, json: bool) -> Result<Exit, CommandError> {
    let checked = check_spec(&global.spec)?;
    let spec = checked.parsed()?;
    let people = People::load(&People::beside(&global.spec)).map_err(people_error)?;
    let (now, prefix) = (clock::now(), spec.options.vpn.prefix);
    let listed = people.people.iter().map(|person| Listed {
        name: person.name.as_str(),
        address: person.address.to_string(),
        public_key: &person.public_key,
        expires: person.expires,
        state: match (person.has_expired(now), prefix.contains(person.address)) {
            (true, _) => "expired",
            (false, false) => "outside",
            (false, true) => "valid",
        },
    });
    let listed: Vec<Listed<'_>> = listed.collect();

    if json {
        ui::json(&listed);
    } else if listed.is_empty() {
        ui::say("Nobody has access; `ennead vpn add NAME` adds somebody.");
    } else {
        let rows = listed.iter().map(|person| row(person, now)).collect();
        ui::table(&["NAME", "ADDRESS", "EXPIRES", "IN", "STATE"], rows);
    }
    Ok(Exit::Done)
}

fn row(person: &Listed<'_>, now: Timestamp) -> Vec<Cell> {
    let (at, remaining) = match person.expires {
        None => ("never".to_owned(), "-".to_owned()),
        Some(at) if at <= now => (at.to_string(), "-".to_owned()),
        Some(at) => (at.to_string(), ago(at.duration_since(now).as_secs())),
    };
    let tone = if person.state == "valid" { Tone::Good } else { Tone::Bad };
    let state = match person.state {
        "outside" => "outside components.vpn.prefix: remove and add again",
        state => state,
    };
    vec![
        person.name.into(),
        person.address.clone().into(),
        at.into(),
        remaining.into(),
        Cell(state.to_owned(), tone),
    ]
}

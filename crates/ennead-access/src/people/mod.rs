//! Everyone who has access to the platform, for `people` and `audit report`.

pub mod logins;
pub mod vpn_file;

use std::collections::{BTreeMap, BTreeSet};

use ennead_audit::Run;
use ennead_components::kubernetes;
use ennead_components::vpn::{Login, Person};
use ennead_deploy::cluster::Cluster;
use ennead_deploy::deploy_keys::{Grant, uses};
use ennead_host::{clock, input, store};
use ennead_model::{AppName, NodeName, PersonName};
use ennead_platform::Global;
use ennead_platform::progress::say_with_time;
use ennead_platform::session::{OperatorVault, Session, vault_error};
use ennead_platform::ssh::{other_keys, split_key};
use ennead_spec::vpn_users::People;
use ennead_spec::without_ssh_keys;
use ennead_terminal::error::{CommandError, OrExit as _};
use ennead_terminal::exit_code::Exit;
use ennead_vault::Reach;
use futures::future::join_all;
use jiff::Timestamp;
use serde::Serialize;

use self::vpn_file::{VpnFile, people_error};

/// How many of its last characters name an SSH key without a comment.
const KEY_END_CHARS: usize = 12;

/// One way into the platform.
#[derive(Debug, Serialize)]
pub struct Way {
    /// For an SSH key, its comment.
    pub name: String,
    #[serde(flatten)]
    pub door: Door,
    /// Null if never.
    pub expires: Option<Timestamp>,
    /// Who has seen its private key: a recipient of the vault, or else `account@machine`. Null if
    /// that is unknown, or if ennead did not make the key.
    pub added_by: Option<String>,
}

/// What a [`Way`] opens.
#[derive(Debug, Serialize)]
#[serde(tag = "way", rename_all = "snake_case")]
pub enum Door {
    Vault {
        is_you: bool,
    },
    /// A key in the spec.
    Ssh {
        public_key: String,
    },
    /// A key that these nodes admit, although the spec lacks it.
    UnlistedSsh {
        nodes: Vec<NodeName>,
        /// From their `authorized_keys`.
        #[serde(skip)]
        lines: Vec<String>,
    },
    Vpn,
    /// A VPN profile that reaches only this database.
    Login(Login),
    DeployKey {
        apps: Vec<AppName>,
    },
}

/// All ways that have not expired.
#[derive(Debug, Default, Serialize)]
pub struct Ways {
    pub ways: Vec<Way>,
    /// A sentence for each place that could not be asked.
    pub gaps: Vec<String>,
}

impl Way {
    fn new(name: &str, door: Door) -> Self {
        Self { name: name.to_owned(), door, expires: None, added_by: None }
    }

    /// Returns whether it has one of these names, or was added by one. `anna` is also `anna@HOST`.
    pub fn is_of(&self, names: &BTreeSet<String>) -> bool {
        let is_named = |who: &String| {
            names.contains(who) || who.split_once('@').is_some_and(|(it, _)| names.contains(it))
        };
        match self.door {
            // Two operators may differ only in the domains of their addresses.
            Door::Vault { .. } => names.contains(&self.name),
            _ => is_named(&self.name) || self.added_by.as_ref().is_some_and(is_named),
        }
    }
}

impl Door {
    pub fn reach(&self) -> Reach {
        match self {
            Self::Vault { .. } | Self::Ssh { .. } | Self::UnlistedSsh { .. } => Reach::Secrets,
            Self::Vpn | Self::Login(_) => Reach::Network,
            Self::DeployKey { .. } => Reach::Applications,
        }
    }

    /// Says what it opens, and how.
    pub fn describe(&self) -> String {
        match self {
            Self::Vault { .. } => "everything: the secrets".to_owned(),
            Self::Ssh { .. } => "root on every server, by SSH".to_owned(),
            Self::UnlistedSsh { nodes, .. } => {
                let nodes: Vec<&str> = nodes.iter().map(NodeName::as_str).collect();
                format!("root on {}, by an SSH key that is not in the spec", nodes.join(", "))
            }
            Self::Vpn => "the private networks, by VPN".to_owned(),
            Self::Login(Login { database, writes }) => {
                let access = if *writes { "reads and writes" } else { "reads" };
                format!("{access} the database {database}, with a login of their own")
            }
            Self::DeployKey { apps } => {
                let apps: Vec<&str> = apps.iter().map(AppName::as_str).collect();
                format!("the applications {}, by a deploy key", apps.join(", "))
            }
        }
    }
}

impl Ways {
    /// Collects them from the operator's files, from the nodes and from Kubernetes.
    pub async fn collect(global: &Global, session: &Session) -> Result<Self, CommandError> {
        let mut all = Self::default();
        let own = OperatorVault::of(global, session.spec()).files().own_recipients();
        let own = own.map_err(|error| vault_error(&error))?;
        for (name, recipient) in session.vault().recipients() {
            let is_you = own.iter().any(|it| it == recipient);
            all.ways.push(Way::new(name, Door::Vault { is_you }));
        }
        if all.ways.is_empty() {
            all.ways.push(Way::new("operator", Door::Vault { is_you: true }));
        }

        session.find_nodes().await?;
        all.add_ssh_keys(session).await;

        let runs = session.audited_runs().await?;
        let people = People::load(&People::beside(&global.spec)).map_err(people_error)?.people;
        for person in people.iter().filter(|person| !person.has_expired(clock::now())) {
            let added_by = who_ran(session, &runs, &adding_command(person));
            let way =
                Way::new(person.name.as_str(), person.login.clone().map_or(Door::Vpn, Door::Login));
            all.ways.push(Way { expires: person.expires, added_by, ..way });
        }

        match deploy_keys(session, &runs).await {
            Ok(keys) => all.ways.extend(keys),
            Err(error) => all.gaps.push(format!("Deploy keys are missing: {}.", error.message)),
        }
        Ok(all)
    }

    async fn add_ssh_keys(&mut self, session: &Session) {
        for line in &session.spec().operator.ssh_public_keys {
            self.ways.push(Way::new(&key_name(line), Door::Ssh { public_key: line.clone() }));
        }

        let nodes = || session.spec().fleet.nodes.keys();
        let answers = join_all(nodes().map(|node| other_keys(session, node))).await;
        let mut unlisted: BTreeMap<String, Vec<(NodeName, String)>> = BTreeMap::new();
        for (node, answer) in nodes().zip(answers) {
            match answer {
                Ok(lines) => {
                    for line in lines {
                        unlisted.entry(key_name(&line)).or_default().push((node.clone(), line));
                    }
                }
                Err(error) => {
                    self.gaps.push(format!("SSH keys on {node} are missing: {}.", error.message));
                }
            }
        }
        for (name, found) in unlisted {
            let (nodes, lines) = found.into_iter().unzip();
            self.ways.push(Way::new(&name, Door::UnlistedSsh { nodes, lines }));
        }
    }
}

/// Takes people out of the VPN's file, the spec, Kubernetes and the vault. Nodes follow with `up`.
pub async fn unlist(
    global: &Global,
    session: &Session,
    names: &BTreeSet<String>,
) -> Result<(), CommandError> {
    let mut ways = Ways::collect(global, session).await?.ways;
    ways.retain(|way| way.is_of(names));

    let profiles = ways.iter().filter(|way| matches!(way.door, Door::Vpn | Door::Login(_)));
    let profiles: Vec<&str> = profiles.map(|way| way.name.as_str()).collect();
    revoke_keys(global, session, &ways, &profiles)?;
    if !profiles.is_empty() {
        let file = VpnFile::lock(&global.spec)?;
        let mut people = file.load()?;
        let leaving = people.people.extract_if(.., |it| profiles.contains(&it.name.as_str()));
        logins::remove(session, &leaving.collect::<Vec<_>>()).await;
        file.save(&people)?;
    }
    if let Some(text) = edited_spec(global, &ways)? {
        // The spec may be a link, which must stay one.
        let path = global.spec.canonicalize_utf8().or_exit(Exit::Usage)?;
        store::replace(&path, text.as_bytes()).or_exit(Exit::Usage)?;
    }

    // Asked again, because a gap must not pass for a person without keys.
    let keys = deploy_keys(session, &session.audited_runs().await?).await?;
    for key in keys.iter().filter(|key| key.is_of(names)) {
        let name = key.name.parse::<PersonName>().or_exit(Exit::Internal)?;
        Grant::revoke(&Cluster::open(session).await?, &name).await?;
    }

    // Last, because only a recipient's key tells what they have added.
    if session.vault().recipients().next().is_none() {
        return Ok(());
    }
    let mut vault = OperatorVault::of(global, session.spec());
    vault.files().remove_recipients(names).map_err(|error| vault_error(&error))
}

/// Records the SSH keys among `ways` and the keys of `profiles` in the vault, so that a colleague's
/// old files cannot admit them again.
pub fn revoke_keys(
    global: &Global,
    session: &Session,
    ways: &[Way],
    profiles: &[&str],
) -> Result<(), CommandError> {
    OperatorVault::of(global, session.spec()).change(|vault, _| {
        for way in ways {
            let lines = match &way.door {
                Door::Ssh { public_key } => std::slice::from_ref(public_key),
                Door::UnlistedSsh { lines, .. } => lines,
                _ => continue,
            };
            for (key, _) in lines.iter().filter_map(|line| split_key(line)) {
                vault.revoke_key(key);
            }
        }
        for person in &session.spec().options.vpn.people {
            if profiles.contains(&person.name.as_str()) {
                vault.revoke_key(&person.public_key);
            }
        }
        Ok(())
    })
}

/// Revokes all deploy keys, because one that has leaked could read the applications' new secrets.
pub async fn revoke_deploy_keys(session: &Session) -> Result<(), CommandError> {
    for key in deploy_keys(session, &[]).await? {
        let name = key.name.parse::<PersonName>().or_exit(Exit::Internal)?;
        say_with_time(&format!("revoking {name} ({})", key.door.describe()));
        Grant::revoke(&Cluster::open(session).await?, &name).await?;
    }
    Ok(())
}

/// Returns the spec without the SSH keys among `ways`; `None` if there are none.
pub fn edited_spec(global: &Global, ways: &[Way]) -> Result<Option<String>, CommandError> {
    let (mut keys, mut names) = (Vec::new(), Vec::new());
    for way in ways {
        if let Door::Ssh { public_key } = &way.door {
            keys.push(public_key.as_str());
            names.push(way.name.as_str());
        }
    }
    if keys.is_empty() {
        return Ok(None);
    }

    let names = names.join(", ");
    let text = input::settings(&global.spec).or_exit(Exit::Usage)?.unwrap_or_default();
    let text = without_ssh_keys(&text, &keys).ok_or_else(|| {
        CommandError::usage(format!("cannot edit {}", global.spec))
            .hint(format!("remove the keys of {names} from `ssh_public_keys` yourself"))
    })?;

    // Without this line, the spec could equal an earlier one, which `up` refuses.
    let time = clock::now().strftime("%Y-%m-%d %H:%M UTC");
    Ok(Some(format!("{}\n\n# SSH keys removed on {time}: {names}\n", text.trim_end())))
}

/// Returns the deploy keys that have not expired, and records what they have done.
async fn deploy_keys(session: &Session, runs: &[Run]) -> Result<Vec<Way>, CommandError> {
    if session.spec().fleet.running(kubernetes::NAME).next().is_none() {
        return Ok(Vec::new());
    }

    let cluster = Cluster::open(session).await?;
    uses::collect(session, &cluster).await?;
    let mut grants = Grant::find(&cluster, None).await?;
    grants.retain(|grant| grant.is_current(clock::now()));

    let way = |Grant { name, apps, expires, added_by, .. }| {
        let operator = who_ran(session, runs, &format!("deploy-keys add {name}"));
        let way = Way::new(name.as_str(), Door::DeployKey { apps });
        Way { expires, added_by: operator.or(Some(added_by)), ..way }
    };
    Ok(grants.into_iter().map(way).collect())
}

/// Returns who ran a command last: their name in the vault, or else `account@machine`.
fn who_ran(session: &Session, runs: &[Run], command: &str) -> Option<String> {
    let who = &runs.iter().rfind(|run| run.command == command)?.who;
    let recipient = session.vault().recipients().find(|(_, key)| who.key.as_deref() == Some(*key));
    Some(recipient.map_or(who.name.as_str(), |(name, _)| name).to_owned())
}

/// Returns the command that has given a person access, as the audit log has it.
pub fn adding_command(person: &Person) -> String {
    match &person.login {
        None => format!("vpn add {}", person.name),
        Some(Login { database, writes }) => {
            let write = if *writes { " --write" } else { "" };
            format!("database login {database} {}{write}", person.name)
        }
    }
}

/// Returns a key's comment, or else its end. A node may have sent it, so it gets no control
/// characters.
fn key_name(line: &str) -> String {
    let name = match split_key(line).unwrap_or_default() {
        (key, "") => key.get(key.len().saturating_sub(KEY_END_CHARS)..).unwrap_or(key),
        (_, comment) => comment,
    };
    name.replace(char::is_control, "?")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_person_has_the_ways_with_their_name_and_those_that_they_added() {
        let anna = BTreeSet::from(["anna".to_owned()]);
        let added_by =
            |who: &str| Way { added_by: Some(who.to_owned()), ..Way::new("ci", Door::Vpn) };

        assert!(Way::new("anna@laptop", Door::Vpn).is_of(&anna) && added_by("anna").is_of(&anna));
        assert!(
            !Way::new("annabel", Door::Vpn).is_of(&anna) && !added_by("bert@anna").is_of(&anna)
        );
        assert!(!Way::new("anna@example.com", Door::Vault { is_you: false }).is_of(&anna));
    }
}

//! Finds the services that end by themselves. As applications, they would fail every deploy. Those
//! that prepare an application's database become its `migrate`.

use super::Compose;
use super::long_form::{entries, text};
use super::service::{Kind, Service};
use crate::Table;

/// Beginnings of words that name work on a database's tables.
const MIGRATION_WORDS: &[&str] = &["migrat", "schema", "upgrade", "prepare"];
/// Beginnings of words in the names of other services that run once.
const ONCE_WORDS: &[&str] = &["init", "setup", "seed", "bootstrap", "install", "create"];
/// Beginnings of words in commands that keep running.
const LASTING_WORDS: &[&str] = &["work", "serve", "start", "sleep", "tail", "cron"];

fn mentions(text: &str, beginnings: &[&str]) -> bool {
    let text = text.to_ascii_lowercase();
    let mut words = text.split(|letter: char| !letter.is_ascii_alphabetic());
    words.any(|word| beginnings.iter().any(|start| word.starts_with(start)))
}

/// Returns the commands that a service runs one after the other, without a shell around them.
fn steps(service: &Service) -> Vec<String> {
    let words = service.words();
    let is_shell = words.len() > 2 && words[0].ends_with("sh") && words[1].starts_with('-');
    let script = words[if is_shell { 2 } else { 0 }..].join(" ");
    let steps = script.split(['&', ';', '|', '\n']).map(str::trim);
    steps.filter(|step| !step.is_empty()).map(str::to_owned).collect()
}

/// Returns whether a service only makes files writable, which the platform does for every volume.
pub(super) fn only_sets_owners(service: &Service) -> bool {
    let steps = steps(service);
    let sets_owner = |step: &String| step.starts_with("chown ") || step.starts_with("chmod ");
    !steps.is_empty() && steps.iter().all(sets_owner)
}

/// Returns whether a service's name, or the last thing that it does, is a migration.
fn is_migration(service: &Service) -> bool {
    let last = steps(service).pop().unwrap_or_default();
    let last = last.split(" --").next().unwrap_or_default();
    (mentions(&service.name, &["migrat"]) || mentions(last, MIGRATION_WORDS))
        && !mentions(last, LASTING_WORDS)
}

/// Returns whether a service's command updates its tables, as in `shop upgrade && shop serve`.
fn migrates_itself(service: &Service) -> bool {
    let steps = steps(service);
    let Some((last, earlier)) = steps.split_last() else { return false };
    let program = last.trim_start_matches("exec ").split(' ').next();

    // Package managers upgrade too.
    let upgrades =
        |step: &String| step.split(' ').next() == program && mentions(step, &["upgrade"]);
    steps.iter().any(|step| step.contains("migrat")) || earlier.iter().any(upgrades)
}

/// Returns whether Compose starts a service again after it has succeeded.
fn restarts(service: &Service) -> bool {
    ["always", "unless-stopped"].contains(&text(&service.keys["restart"]))
        || service.keys["deploy"]["restart_policy"]["condition"] == "any"
}

impl Compose<'_> {
    fn is_awaited(&self, service: &Service) -> bool {
        self.services.iter().any(|other| other.is_active && other.waits_for(service))
    }

    /// Returns whether anybody connects to a service.
    fn serves(&self, service: &Service) -> bool {
        !service.list("ports").is_empty()
            || !service.list("expose").is_empty()
            || service.server_port().is_some()
            || self.public.contains_key(&service.name)
            || self.services.iter().any(|other| self.names(other, service))
    }

    /// Returns whether a service exists only so that others can copy its keys.
    pub(super) fn is_template(&self, service: &Service) -> bool {
        let extends_it = |other: &Service| {
            other.has_image_of(service)
                && restarts(other)
                && !other.words().is_empty()
                && service.environment.keys().all(|name| other.environment.contains_key(name))
        };
        service.words().is_empty()
            && entries(&service.keys["depends_on"]).next().is_none()
            && !self.services.iter().any(|other| other.depends_on(service))
            && self.services.iter().any(extends_it)
    }

    /// Returns whether the files show that a service ends by itself.
    pub(super) fn ends(&self, service: &Service) -> bool {
        if self.is_awaited(service) {
            return true;
        }
        if service.kind() != Kind::Application || restarts(service) || self.serves(service) {
            return false;
        }

        let is_called_once = mentions(&service.name, ONCE_WORDS) || service.keys["restart"] == "no";
        only_sets_owners(service)
            || self.is_template(service)
            || is_migration(service)
            || is_called_once && !mentions(&service.words().join(" "), &["work", "serve"])
    }

    /// Adds a question if the only sign that an application ends is that it lacks `restart`.
    pub(super) fn ask_whether_it_ends(&self, app: &Service, table: &mut Table) {
        if app.keys["restart"].is_null()
            && !restarts(app)
            && app.keys["healthcheck"].is_null()
            && !self.serves(app)
            && !app.list("volumes").iter().any(|it| text(&it["source"]).ends_with("docker.sock"))
            && !mentions(&app.words().join(" "), LASTING_WORDS)
            && self.apps().any(restarts)
        {
            table.ask(
                "unlike other services, it has no `restart`: if it ends by itself, it would fail \
                 the deploy, so remove this table and do its work in `migrate`",
            );
        }
    }

    /// Returns the application whose `migrate` a service becomes. It has the same image.
    pub(super) fn migrated_by(&self, service: &Service) -> Option<&Service> {
        if !service.ends
            || !service.is_active
            || service.words().is_empty()
            || only_sets_owners(service)
        {
            return None;
        }

        let alike = || self.apps().filter(|app| app.has_image_of(service));
        let first = alike().find(|app| self.port(app).is_some()).or_else(|| alike().next());
        let waiting = alike().find(|app| app.waits_for(service));
        let comes_first = self.is_awaited(service) || alike().any(|app| app.depends_on(service));
        waiting.or(first.filter(|_| comes_first || is_migration(service)))
    }

    pub(super) fn add_migration(&self, app: &Service, table: &mut Table) {
        let is_for_app =
            |once: &&Service| self.migrated_by(once).is_some_and(|it| it.name == app.name);
        let mut left: Vec<&Service> = self.services.iter().filter(is_for_app).collect();
        if left.is_empty() {
            return self.ask_about_tables(app, table);
        }

        let mut commands = Vec::new();
        while !left.is_empty() {
            let next = left.iter().position(|it| !left.iter().any(|other| it.depends_on(other)));
            let once = left.remove(next.unwrap_or(0));
            commands.extend(self.migration(once, table));

            // A variable such as SKIP_MIGRATIONS would reach the migration too.
            let switches = app.environment.keys().filter(|name| mentions(name, &["migrat"]));
            let names = once.environment.keys().chain(switches);
            let differs =
                |name: &&String| app.environment.get(*name) != once.environment.get(*name);
            let mut different: Vec<&str> = names.filter(differs).map(String::as_str).collect();
            let volumes = once.list("volumes").iter();
            let volumes = volumes.filter(|volume| !app.list("volumes").contains(volume));
            different.extend(volumes.map(|volume| text(&volume["target"])));
            table.ask_about(&different, |list| {
                format!(
                    "`migrate` gets this application's variables and volumes, but those of {} \
                     differed in {list}: set in the command what the migration needs",
                    once.name
                )
            });
        }
        if !commands.is_empty() {
            table.set("migrate", commands.join(" && "));
        }
    }

    /// Returns whether a service runs its Dockerfile's command, and that command migrates.
    fn image_migrates(&self, service: &Service) -> bool {
        let dockerfile = self.dockerfile(service).unwrap_or_default();
        let command = dockerfile.lines().rfind(|line| line.starts_with("CMD "));
        service.words().is_empty()
            && service.keys["build"]["target"].is_null()
            && command.is_some_and(|line| line.contains("migrat"))
    }

    /// Says, once for each database, that nothing in the files creates its tables.
    fn ask_about_tables(&self, app: &Service, table: &mut Table) {
        let database = |it| self.backing(it, Kind::Database).map(|backing| backing.database());
        let Some(name) = database(app) else { return };
        let users: Vec<&Service> =
            self.apps().filter(|it| database(it).as_ref() == Some(&name)).collect();

        let migrates = |user: &&Service| {
            migrates_itself(user)
                || self.image_migrates(user)
                || self
                    .services
                    .iter()
                    .filter_map(|it| self.migrated_by(it))
                    .any(|it| it.name == user.name)
        };
        let main = users
            .iter()
            .min_by_key(|it| (!self.public.contains_key(&it.name), self.port(it).is_none()));
        if users.iter().any(migrates) || main.is_none_or(|main| main.name != app.name) {
            return;
        }

        // Published images usually migrate, but often only in the command that they come with.
        // Where variables choose what that command does, migrating tends to be a choice too.
        let has_other_role = |it: &&Service| {
            let mut shared =
                it.environment.keys().filter(|name| app.environment.contains_key(*name));
            it.has_image_of(app)
                && it.words().is_empty()
                && shared.any(|name| it.variable(name) != app.variable(name))
        };
        if table.has("source") || !app.words().is_empty() || users.iter().any(has_other_role) {
            table.ask(
                "nothing in the files creates or updates its tables: set `migrate` to the command \
                 that its documentation names, unless the program does that when it starts",
            );
        } else {
            table.note("if its image does not create its tables when it starts, set `migrate`");
        }
    }
}

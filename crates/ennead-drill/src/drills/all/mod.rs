//! `ennead drill all`: tries every promise of a spec, and writes one report.

mod choose;
mod trials;

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

use camino::{Utf8Path, Utf8PathBuf};
use ennead_deploy::routes::require_routes;
use ennead_host::clock::now;
use ennead_model::{App, AppName};
use ennead_platform::Global;
use ennead_platform::progress::say_with_time;
use ennead_platform::session::Session;
use ennead_platform::survival::layout;
use ennead_spec::{Promise, Spec};
use ennead_terminal::error::{CommandError, OrExit as _};
use ennead_terminal::exit_code::Exit;

use self::choose::Chooser;
pub use self::choose::{Choice, Trial};
use self::trials::Trials;
use super::apps::app_with_users;
use crate::ALL;
use crate::evidence::{Case, Coverage, Ending, Evidence};
use crate::frame::{audited, cancelled_by_any_signal, require_permission};
use crate::traffic::users::can_browse;

/// What the operator has chosen.
pub struct Options<'a> {
    /// The beginnings of the names of the cases to run; empty for all.
    pub only: &'a [String],
    /// By default the first that visitors can reach, preferably with a database.
    pub app: Option<&'a AppName>,
    /// The pause that is allowed where the computed one is shorter, in seconds.
    pub allowed_s: Option<u32>,
    /// The directory for the report.
    pub evidence: &'a Utf8Path,
}

/// The cases for a spec.
pub struct Agenda<'a> {
    /// Each with whether the operator wants it to run.
    pub choices: Vec<(Choice, bool)>,
    /// What visitors ask for; without one, they ask the load balancers.
    pub app: Option<&'a App>,
    /// Each with the number of failures that it covers.
    promises: Vec<(Promise, usize)>,
}

impl<'a> Agenda<'a> {
    /// Chooses the cases. Asks neither the cloud nor a node.
    pub fn of(spec: &'a Spec, options: &Options<'_>) -> Result<Self, CommandError> {
        if spec.promises.is_empty() {
            return Err(CommandError::usage(
                "the spec promises nothing, so there is nothing to prove",
            )
            .hint("`ennead check --survive` shows what `promises` under [platform] can list"));
        }

        let named = options.app.map(|name| app_with_users(spec, Some(name))).transpose()?;
        let apps = spec.fleet.apps.values().filter(|app| can_browse(app) && app.replicas > 0);
        let app = named.or_else(|| apps.min_by_key(|app| app.database.is_none()));
        let chooser = Chooser { fleet: &spec.fleet, layout: &layout(spec)?, app };
        let choices = chooser.choose(&spec.promises);

        let is_unknown =
            |word: &&String| !choices.iter().any(|it| it.name.starts_with(word.as_str()));
        if let Some(word) = options.only.iter().find(is_unknown) {
            return Err(CommandError::usage(format!("no case begins with {word:?}"))
                .hint("`ennead drill all --dry-run` lists them"));
        }

        let with_wish = |choice: Choice| {
            let is_named = options.only.iter().any(|word| choice.name.starts_with(word));
            (choice, is_named || options.only.is_empty())
        };
        Ok(Self {
            choices: choices.into_iter().map(with_wish).collect(),
            app,
            promises: spec.promises.iter().map(|it| (it.clone(), chooser.existing(it))).collect(),
        })
    }

    /// Returns the cases as a report has them before they run.
    fn unproven_cases(&self) -> Vec<Case> {
        let mut cases = Vec::new();
        for (choice, is_wanted) in &self.choices {
            let mut case = Case::new(choice.name.clone(), choice.title.clone());
            let why = if *is_wanted { "the drill ended before it" } else { "`--only` left it out" };
            case.leave_unproven(why);
            cases.push(case);
        }
        cases
    }

    fn coverage(&self, cases: &[Case]) -> Vec<Coverage> {
        let of_promise = |(promise, existing): &(Promise, usize)| {
            let mut coverage = Coverage {
                promise: promise.to_string(),
                failure: promise.failure(),
                ending: Ending::Passed,
                ran: 0,
                existing: *existing,
            };
            for ((choice, _), case) in self.choices.iter().zip(cases) {
                if choice.promises.contains(promise) {
                    coverage.ending = coverage.ending.max(case.ending);
                    coverage.ran += case.caused;
                }
            }
            coverage
        };
        self.promises.iter().map(of_promise).collect()
    }
}

/// Runs the wanted cases, if `approve` agrees. Returns the evidence with its directory, and how the
/// command should end. `repeat` is the command line.
pub async fn run(
    global: &Global,
    agenda: &Agenda<'_>,
    options: &Options<'_>,
    repeat: String,
    approve: impl FnOnce() -> Result<(), CommandError>,
) -> Result<(Evidence, Utf8PathBuf, Exit), CommandError> {
    let session = Session::open(global).await?;
    require_permission(&session)?;
    session.find_nodes().await?;
    if agenda.app.is_some() {
        require_routes(&session).await?;
    }
    approve()?;

    let cancel = cancelled_by_any_signal("all servers are switched on and connected first")?;
    let cases = agenda.unproven_cases();
    let evidence = Evidence {
        repeat,
        allowed_s: options.allowed_s,
        cases,
        ..Evidence::of(&session, &ALL, now())
    };

    // Before anything breaks, because the directory may not be writable. Around each fault, so that
    // even a killed run leaves a report.
    let evidence = Mutex::new(evidence);
    let write = |change: &mut dyn FnMut(&mut Evidence)| {
        let mut evidence = evidence.lock().unwrap_or_else(PoisonError::into_inner);
        change(&mut evidence);
        evidence.promises = agenda.coverage(&evidence.cases);
        evidence.write(options.evidence).or_exit(Exit::Internal)
    };
    let dir = write(&mut |_| {})?;

    let wanted = || agenda.choices.iter().enumerate().filter(|(_, (_, is_wanted))| *is_wanted);
    let worst = || {
        let evidence = evidence.lock().unwrap_or_else(PoisonError::into_inner);
        wanted().map(|(index, _)| evidence.cases[index].ending).max()
    };
    let all = async {
        for ((index, (choice, _)), number) in wanted().zip(1..) {
            say_with_time(&format!("case {number} of {}: {}", wanted().count(), choice.title));
            let note_broken = |broken: Option<String>| {
                let reason = broken.map_or_default(|it| format!(", and {it}"));
                let reasons = vec![format!("the drill ended during it{reason}")];
                if let Err(error) = write(&mut |it| it.cases[index].reasons.clone_from(&reasons)) {
                    tracing::warn!("the report is not up to date: {}", error.message);
                }
            };
            let (app, allowed_s, cancel) = (agenda.app, options.allowed_s, cancel.clone());
            let trials = Trials {
                global,
                session: &session,
                app,
                allowed_s,
                cancel,
                note_broken: &note_broken,
            };

            let mut versions = BTreeMap::new();
            let (mut case, may_go_on) = Box::pin(trials.take(choice, &mut versions)).await;
            let reasons: String = case.reasons.iter().flat_map(|it| ["\n  ", it]).collect();
            say_with_time(&format!("{}: {}{reasons}", choice.name, case.ending.word()));

            write(&mut |it| {
                it.versions.append(&mut versions);
                std::mem::swap(&mut it.cases[index], &mut case);
            })?;
            if !may_go_on || trials.cancel.is_cancelled() {
                break;
            }
        }
        Ok(worst() == Some(Ending::Passed))
    };
    let exit = audited(&session, &ALL, Box::pin(all)).await?;

    let is_unproven = worst() == Some(Ending::NotProven);
    let evidence = evidence.into_inner().unwrap_or_else(PoisonError::into_inner);
    Ok((evidence, dir, if is_unproven { Exit::Findings } else { exit }))
}

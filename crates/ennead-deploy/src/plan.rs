//! The plan of a deploy. `phases.rs` carries it out, and `preview.rs` shows it.

use ennead_model::{App, AppName};
use ennead_platform::session::Session;
use ennead_platform::supabase;
use ennead_terminal::error::CommandError;

use crate::release::Permits;

/// What the operator asks of a deploy.
#[derive(Debug, Clone, Copy)]
pub struct Options<'a> {
    /// The applications to deploy; all if there is none.
    pub apps: &'a [AppName],
    /// Whether to remove running applications that the spec lacks.
    pub prune: bool,
    /// Whether to skip the test that the applications' keys do not open the backups.
    pub allow_open_backups: bool,
    /// Whether to run migrations that the databases have had already.
    pub migrate: bool,
    pub permits: Permits,
    /// Whether the plan is only shown.
    pub dry_run: bool,
}

/// What a deploy builds, migrates, rolls out and prunes.
pub struct DeployPlan<'s> {
    /// The applications to deploy, in the order in which they are built.
    pub apps: Vec<&'s App>,
    /// `None` unless one of them uses Supabase's database.
    pub(crate) project: Option<supabase::Project>,
    /// Running applications that the deploy removes.
    pub(crate) to_prune: Vec<String>,
    /// Running applications that stay, although the spec lacks them.
    pub(crate) not_in_spec: Vec<String>,
}

impl<'s> DeployPlan<'s> {
    /// Plans to deploy these applications. Fails early for problems that should not wait until
    /// after a long build.
    pub(crate) fn new(session: &Session, apps: Vec<&'s App>) -> Result<Self, CommandError> {
        let project = supabase::Project::for_deploy(session, &apps)?;
        Ok(Self { apps, project, to_prune: Vec::new(), not_in_spec: Vec::new() })
    }
}

/// Returns whether an application is rolled out before the others, because migrations may need it:
/// a Supabase project's migrations need the schemas of its services, and others need a server such
/// as MariaDB.
pub(crate) fn comes_first(app: &App) -> bool {
    let is_server = !app.ports.is_empty() && app.route.is_none() && app.database.is_none();
    is_server || supabase::creates_schema(app)
}

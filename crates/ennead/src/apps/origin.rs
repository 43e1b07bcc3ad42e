//! Asks Git what is being deployed.

use camino::Utf8Path;
use ennead_components::kubernetes::apps::Origin;
use ennead_host::{Command, Host as _, LocalHost, environment};
use ennead_model::{App, AppSource};

/// Returns the origin of an application's source on this machine. Its commit is empty if Git knows none.
pub(crate) async fn of(spec: &Utf8Path, app: &App) -> Origin {
    let by = environment::person();
    let AppSource::Build(source) = &app.source else { return Origin { by, ..Origin::default() } };
    let folder = spec.parent().unwrap_or(".".into()).join(&source.folder);
    let git = async |arguments: &[&str]| {
        let git = Command::new("git").args(["-C", folder.as_str()]).args(arguments.iter().copied());
        LocalHost::new("this machine")
            .run_ok(&git)
            .await
            .map(|it| it.stdout_text())
            .unwrap_or_default()
    };
    let last = git(&["log", "-1", "--no-show-signature", "--format=%h %s"]).await;
    let (commit, subject) = last.trim_end().split_once(' ').unwrap_or_default();
    let has_changes =
        !commit.is_empty() && !git(&["status", "--porcelain", "--", "."]).await.is_empty();
    Origin { commit: commit.to_owned(), subject: format!("{subject:.200}"), has_changes, by }
}

//! Replaces the replicas with those of another template. An application with volumes is down
//! meanwhile, so if the new replica fails, the one before is started again.

use ennead_model::App;
use ennead_platform::progress::say_with_time;
use ennead_terminal::error::CommandError;

use super::Versions;
use crate::objects::prelude::*;
use crate::objects::{Objects, Template};
use crate::rollout::TEMPLATE_HASH;
use crate::volume_downtime::{Downtime, is_up};

/// Grace period of a replica that never served, in seconds.
const FAILED_STOP_MAX_S: u32 = App::DRAIN_SECONDS + 3;

impl Versions<'_> {
    /// Starts replicas of a template, and waits until only they serve requests.
    pub(crate) async fn restart_with(&self, template: &Template) -> Result<(), CommandError> {
        let (app, before) = (self.app, self.fetch().await?);
        let goes_down = before.stops_first() && is_up(&before);
        let Some(running) = before.deployments.first().filter(|_| goes_down) else {
            self.switch_to(template).await?;
            return self.settle().await;
        };

        let downtime = Downtime::begin();
        self.switch_to(template).await?;
        let Err(failure) = self.wait_until_serving(Some(downtime)).await else {
            return self.report(downtime).await;
        };
        self.cluster.show_log(app, &failure.pod).await;
        let error =
            CommandError::failed(format!("{app}: the new replica does not run: {}", failure.why));

        let undo = async {
            self.end_failed_replica(&self.fetch().await?).await;
            self.switch_to(running.template()).await?;
            self.settle().await
        };
        Err(match Box::pin(undo).await {
            Ok(()) => error.hint(format!("{app} runs as before, and {}", downtime.text())),
            Err(cause) => self.did_not_return(error, &cause),
        })
    }

    /// Stops the newest version's replica if another must wait for it. Call this just before the
    /// switch: once it is stopping, a worker may ignore a shorter grace period.
    pub(super) async fn end_failed_replica(&self, objects: &Objects) {
        let newest = objects.replica_sets.iter().find(|set| objects.is_current(set));
        let failed = newest.filter(|set| objects.stops_first() && set.ready() == 0);
        let Some(hash) = failed.and_then(|set| set.label(TEMPLATE_HASH)) else {
            return;
        };

        let selector = format!("--selector=app={},{TEMPLATE_HASH}={hash}", self.app);
        let grace = format!("--grace-period={FAILED_STOP_MAX_S}");
        let delete = ["delete", "pod", &selector, &grace, "--wait=false"];
        // The switch stops it too, only later.
        if let Err(error) = self.cluster.kubectl(&delete).await {
            say_with_time(&error.message);
        }
    }

    /// Adds to the error of a new version that the return to the previous one has failed too.
    pub(crate) fn did_not_return(&self, error: CommandError, cause: &CommandError) -> CommandError {
        let app = self.app;
        error
            .hint(format!("the rollback also failed: {}", cause.message))
            .hint(format!("{app} may be down: see `ennead app list` and `ennead logs {app}`"))
    }
}

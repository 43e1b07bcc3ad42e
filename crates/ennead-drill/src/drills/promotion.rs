//! `ennead drill site-promotion`: all other sites lose power, one goes on alone, and they return.

use std::time::Duration;

use ennead_model::{NodeName, SiteName, components};
use ennead_planner::plan::lost_site::lacks;
use ennead_platform::Global;
use ennead_platform::progress::say_with_time;
use ennead_platform::session::Session;
use ennead_platform::site::Loss;
use ennead_terminal::error::{CommandError, OrExit as _};
use ennead_terminal::exit_code::Exit;
use futures::future::try_join_all;

use super::writer::Writer;
use crate::evidence::{self, Limit};
use crate::frame::{audited, healthy, require_permission};
use crate::traffic::client::Client;
use crate::{Drill, History, Measured, Platform as _, Show, Summary, operator};

/// How long each direction may write.
const WRITING_MAX: Duration = Duration::from_hours(2);
/// How far the database's clock and this machine's may differ.
const CLOCKS: Duration = Duration::from_millis(500);

/// Runs the drill. By default, the first site outside the home site goes on.
pub async fn run(
    global: &Global,
    drill: &Drill,
    site: Option<&SiteName>,
    show: Show,
) -> Result<Exit, CommandError> {
    let session = Session::open(global).await?;
    require_permission(&session)?;
    let (fleet, options) = (&session.spec().fleet, &session.spec().options);
    if let Some(lost) = fleet.lost_sites.first() {
        return Err(CommandError::blocked(format!("{lost} is lost, so this drill does not begin"))
            .hint(format!("run `ennead site rejoin {lost}` first")));
    }

    let is_away = |site: &SiteName| fleet.home.as_ref().is_some_and(|home| home.site != *site);
    let is_wanted = |it: &&SiteName| site.map_or_else(|| is_away(it), |site| site == *it);
    let is_able = |it: &&SiteName| fleet.sites.len() > 1 && lacks(fleet, options, it).is_empty();
    let site = fleet.sites.keys().filter(is_wanted).find(is_able);
    let nodes = fleet.nodes.values().filter(|node| Some(&node.site) == site);
    let writer = nodes.max_by_key(|node| node.components.contains(components::POOLER));
    let (Some(site), Some(writer)) = (site, writer) else {
        return Err(CommandError::usage("the drill needs a site that can serve alone")
            .hint("`ennead site promote SITE --dry-run` says what one lacks"));
    };

    healthy(&session).await?;
    let course = Course { global, session: &session, site, writer: &writer.name };
    audited(&session, drill, Box::pin(course.rehearse(drill, show))).await
}

struct Course<'a> {
    global: &'a Global,
    session: &'a Session,
    /// The site that goes on.
    site: &'a SiteName,
    /// Its node on which a client writes.
    writer: &'a NodeName,
}

/// What the client has seen in one direction.
struct Direction {
    measured: Measured,
    history: History,
    passed: bool,
    detail: String,
}

impl Course<'_> {
    async fn rehearse(&self, drill: &Drill, show: Show) -> Result<bool, CommandError> {
        let site = self.site;
        let way_out = format!("`ennead site promote {site}`, then `ennead site rejoin`");
        say_with_time(&format!("if this drill is stopped, run {way_out}"));

        let both = async { Ok([self.promote(drill).await?, self.rejoin().await?]) };
        let both =
            both.await.map_err(|it: CommandError| it.hint(format!("finish with {way_out}")))?;

        let passed = both.iter().all(|it| it.passed);
        let details = both.iter().map(|it| it.detail.clone()).collect();
        let (title, impact) = (drill.name.to_owned(), Client::start().impact());
        let summary = Summary { title, passed, details, impact };
        show(&summary);

        let mut case = summary.case(drill);
        let limit = Limit::fixed(Duration::from_secs(drill.rto_limit_s.into()));
        for Direction { measured, history, .. } in both {
            case.add_writes(&measured, history, limit);
        }
        evidence::keep(self.session, drill, vec![case]);
        healthy(self.session).await?;
        Ok(passed)
    }

    async fn promote(&self, drill: &Drill) -> Result<Direction, CommandError> {
        let Self { session, site, .. } = *self;
        let writer = Writer::start(session, self.writer, WRITING_MAX).await?;
        writer.written().await?;

        say_with_time(&format!("cutting power to all servers outside {site}"));
        let lost = session.spec().fleet.nodes.values().filter(|node| node.site != *site);
        try_join_all(lost.map(|it| session.power_off(&it.name)))
            .await
            .or_exit(Exit::DrillFailed)?;

        let words = ["site", "promote", site.as_str(), "--confirm", site.as_str(), "--json"];
        let announced = self.ennead(&words).await?;
        let Loss { last_commit } = serde_json::from_slice(&announced).or_exit(Exit::DrillFailed)?;
        writer.written().await?;

        let origin = writer.origin();
        let (measured, history) = check(writer).await?;
        let lost = history.acks.iter().filter(|ack| measured.lost.contains(ack.id));
        let acknowledged = lost.map(|ack| origin + Duration::from_micros(ack.at_us) + CLOCKS);
        let unannounced = acknowledged.filter(|at| last_commit.is_none_or(|it| *at < it)).count();

        let pause = Duration::from_micros(measured.rto_us);
        let detail = format!(
            "{site} alone: no write for {:.1} s (limit {} s); {} of {} acknowledged writes lost, \
             {unannounced} of them from before the announced time",
            pause.as_secs_f64(),
            drill.rto_limit_s,
            measured.lost.len(),
            measured.acknowledged
        );
        let passed = unannounced == 0
            && measured.by_former_primary.is_empty()
            && pause.as_secs() <= drill.rto_limit_s.into();
        Ok(Direction { measured, history, passed, detail })
    }

    async fn rejoin(&self) -> Result<Direction, CommandError> {
        let Self { session, writer: node, .. } = *self;
        let fleet = &session.spec().fleet;
        let is_pooled = fleet.running(components::POOLER).any(|it| it.name == *node);
        let writer = if is_pooled {
            Writer::start_pooled(session, node, WRITING_MAX).await?
        } else {
            Writer::start(session, node, WRITING_MAX).await?
        };
        writer.written().await?;

        for lost in fleet.sites_except(self.site) {
            self.ennead(&["site", "rejoin", lost.as_str(), "--confirm", lost.as_str()]).await?;
        }
        writer.written().await?;

        let (measured, history) = check(writer).await?;
        let failed: u64 = history.failures.iter().map(|it| it.count).sum();
        let first = history.failures.first().map_or_default(|it| format!(", first: {}", it.what));
        let detail = format!(
            "the way back: no write for {:.1} s; {} of {} acknowledged writes lost; {failed} \
             attempts failed{first}",
            Duration::from_micros(measured.rto_us).as_secs_f64(),
            measured.lost.len(),
            measured.acknowledged
        );
        let passed = measured.lost.is_empty() && (failed == 0 || !is_pooled);
        Ok(Direction { measured, history, passed, detail })
    }

    /// Runs a command, and returns its result.
    async fn ennead(&self, words: &[&str]) -> Result<Vec<u8>, CommandError> {
        let failed = |why| CommandError::new(Exit::DrillFailed, why);
        let output = operator::ennead(self.global, words).await.map_err(failed)?;
        if !output.success() {
            return Err(failed(format!(
                "{} failed: {}",
                operator::name(words),
                output.stderr_tail()
            )));
        }
        Ok(output.stdout)
    }
}

async fn check(writer: Writer<'_>) -> Result<(Measured, History), CommandError> {
    writer.check().await.map_err(|why| CommandError::new(Exit::DrillFailed, why))
}

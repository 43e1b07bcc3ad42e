//! Shows the progress of long operations: with bars on a terminal, otherwise with plain lines.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use ennead_executor::walk::{Progress, StepReport, StepResult};
use ennead_host::clock::{self, Stopwatch};
use ennead_model::{CloudAction, Step, StepAction, StepId};
use ennead_terminal::ui::{self, Tone};
use ennead_terminal::waiting::time_of_day;
pub use ennead_terminal::waiting::{TELL_EVERY, say_with_time, tell_while};
use indicatif::{MultiProgress, ProgressBar, ProgressStyle};

/// Shows the progress of a walk.
pub(crate) struct WalkView {
    watch: Stopwatch,
    bars: Option<Bars>,
    /// Steps in progress and when they started; unused if there are bars.
    running: Mutex<BTreeMap<StepId, (String, Stopwatch)>>,
    /// The last message about each waiting step, so that none is repeated.
    last_messages: Mutex<BTreeMap<StepId, String>>,
    /// Time from the start of the walk until the first server's creation started.
    first_creation: Mutex<Option<Duration>>,
}

/// A line for each component in progress. Finished components stay above these lines.
struct Bars {
    multi: MultiProgress,
    total: ProgressBar,
    /// Number of steps in each [`group`].
    sizes: BTreeMap<String, u64>,
    running: Mutex<BTreeMap<String, ProgressBar>>,
}

/// Returns the line on which a step is counted.
fn group(step: &Step) -> String {
    match (&step.task, &step.action) {
        (Some(task), _) => task.node.to_string(),
        (_, StepAction::Converge { order }) => order.component.to_string(),
        (_, StepAction::Reach { .. }) => "connections".to_owned(),
        (_, StepAction::Cloud { .. }) => "cloud".to_owned(),
    }
}

impl WalkView {
    /// Creates a view for these steps. With `in_detail`, each gets a line also on a terminal.
    pub(crate) fn new(steps: &[Step], in_detail: bool) -> Self {
        let bars = (ui::is_interactive() && !in_detail).then(|| Bars::new(steps));
        ui::set_bars(bars.as_ref().map(|bars| bars.multi.clone()));
        Self {
            watch: Stopwatch::start(),
            bars,
            running: Mutex::default(),
            last_messages: Mutex::default(),
            first_creation: Mutex::default(),
        }
    }

    /// Reports slow steps at regular intervals. Never returns.
    pub(crate) async fn tell_what_takes_long(&self) -> ! {
        loop {
            clock::pause_for(TELL_EVERY).await;
            let Ok(running) = self.running.lock() else { continue };
            for (summary, since) in running.values().filter(|(_, it)| it.elapsed() >= TELL_EVERY) {
                self.plain(&format!("still {summary} ({} s)", since.elapsed().as_secs()));
            }
        }
    }

    /// Removes the bars from the terminal.
    pub(crate) fn finish(&self) {
        ui::set_bars(None);
        if let Some(bars) = &self.bars {
            bars.total.finish_and_clear();
            if bars.multi.clear().is_err() {
                tracing::debug!("the terminal is gone");
            }
        }
    }

    /// Returns the time from the start of the walk until the first server's creation started;
    /// `None` if no server was created.
    pub(crate) fn making_since(&self) -> Option<Duration> {
        self.first_creation.lock().ok().and_then(|first| *first)
    }

    fn note_creation(&self, step: &Step) {
        let is_new =
            matches!(step.action, StepAction::Cloud { action: CloudAction::CreateServer { .. } });
        if let Ok(mut first) = self.first_creation.lock()
            && is_new
        {
            first.get_or_insert(self.watch.elapsed());
        }
    }

    fn plain(&self, text: &str) {
        ui::say(format!("{} {:>6.1}s {text}", time_of_day(), self.watch.elapsed().as_secs_f64()));
    }
}

impl Bars {
    fn new(steps: &[Step]) -> Self {
        let multi = MultiProgress::new();
        let total = multi.add(ProgressBar::new(steps.len() as u64));
        total.set_style(style("{bar:30.green/dim} {pos}/{len} steps  {elapsed}"));
        total.enable_steady_tick(Duration::from_millis(250));

        let mut sizes = BTreeMap::new();
        for step in steps {
            *sizes.entry(group(step)).or_default() += 1;
        }
        Self { multi, total, sizes, running: Mutex::default() }
    }

    /// Returns the line of a step, and shows it if it is new.
    fn of(&self, step: &Step) -> ProgressBar {
        let mut running = self.running.lock().unwrap_or_else(PoisonError::into_inner);
        let add = |name: &String| {
            let bar = ProgressBar::new(self.sizes.get(name).copied().unwrap_or(1))
                .with_prefix(name.clone());
            let bar = self.multi.insert_before(&self.total, bar);
            bar.set_style(style("{spinner} {prefix:16} {pos}/{len}  {wide_msg:.dim}"));
            bar.enable_steady_tick(Duration::from_millis(120));
            bar
        };
        running.entry(group(step)).or_insert_with_key(add).clone()
    }

    fn count(&self, step: &Step) {
        let bar = self.of(step);
        self.total.inc(1);
        bar.inc(1);

        if Some(bar.position()) == bar.length() {
            bar.finish_and_clear();
            ui::say(format!(
                "{} {:16} {:>3} s",
                ui::paint("✓", Tone::Good),
                bar.prefix(),
                bar.elapsed().as_secs()
            ));
        }
    }
}

fn style(template: &str) -> ProgressStyle {
    // If the template is invalid, use indicatif's default.
    ProgressStyle::with_template(template).unwrap_or_else(|_| ProgressStyle::default_bar())
}

impl Progress for WalkView {
    fn started(&self, step: &Step) {
        self.note_creation(step);
        let Some(bars) = &self.bars else {
            if let Ok(mut running) = self.running.lock() {
                running.insert(step.id.clone(), (step.summary(), Stopwatch::start()));
            }
            return;
        };
        bars.of(step).set_message(step.summary());
    }

    fn waiting(&self, step: &Step, waits_for: &str, seen: &str) {
        // While a node is booting, no condition holds, so show only the first one.
        let seen = seen.split("; ").next().unwrap_or_default();
        let text = format!("{}: waits until {waits_for}; seen: {seen}", step.summary());

        let Ok(mut last_messages) = self.last_messages.lock() else { return };
        if last_messages.get(&step.id) == Some(&text) {
            return;
        }

        match &self.bars {
            None => {
                self.plain(&text);
                // Treat the step as running, so that it is reported if it keeps waiting.
                if let Ok(mut running) = self.running.lock() {
                    let since = || (step.summary(), Stopwatch::start());
                    running.entry(step.id.clone()).or_insert_with(since);
                }
            }
            Some(bars) => bars.of(step).set_message(text.clone()),
        }
        last_messages.insert(step.id.clone(), text);
    }

    fn finished(&self, step: &Step, report: &StepReport) {
        if let Ok(mut running) = self.running.lock() {
            running.remove(&step.id);
        }

        let took = Duration::from_millis(report.took_ms);
        let (word, tone, detail) = match &report.result {
            StepResult::Done { changed: 0 } => ("same", Tone::Quiet, String::new()),
            StepResult::Done { .. } => ("done", Tone::Good, String::new()),
            StepResult::Failed { error, .. } => ("FAILED", Tone::Bad, format!(": {error}")),
            StepResult::NotStarted { because } => ("skipped", Tone::Warn, format!(": {because}")),
        };
        let word = ui::paint(word, tone);
        match &self.bars {
            // The final error says why the run stopped.
            _ if matches!(report.result, StepResult::NotStarted { .. }) => {}
            None => {
                let summary = step.summary();
                self.plain(&format!("{word} {summary} ({:.1} s){detail}", took.as_secs_f64()));
            }
            Some(bars) if matches!(report.result, StepResult::Done { .. }) => bars.count(step),
            Some(_) => ui::say(format!("{word} {}{detail}", step.summary())),
        }
    }
}

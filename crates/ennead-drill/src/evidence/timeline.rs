//! The picture of one case.

use std::fmt::Write as _;

use super::picture::{Axis, SECOND, grouped, micros_f64};
use super::svg::{Anchor, Canvas, width_of};
use super::{Case, Ending, Evidence, Visitors, visitors};
use crate::checker::Measured;
use crate::mark::{Mark, MarkKind};
use crate::report::RunReport;
use crate::verdict::seconds;

const WIDTH: f64 = 1200.0;
const LEFT: f64 = 118.0;
const RIGHT: f64 = WIDTH - 36.0;
/// Position of the first line of labels. The rows below the labels are: writes, reads, primary,
/// server, axis.
const LABELS: f64 = 134.0;
const LABEL_LINE: f64 = 20.0;
const WRITES_HEIGHT: f64 = 120.0;
const ROW_HEIGHT: f64 = 26.0;
const SPACE: f64 = 12.0;
const RED: &str = "Red: requests that failed or were slow.";

/// Returns the picture; `None` if the case has measured nothing over time.
pub(super) fn render(evidence: &Evidence, case: &Case) -> Option<String> {
    match case.run.as_ref().filter(|run| run.history.to_us > 0) {
        Some(run) => Some(of_run(evidence, case, run)),
        None => Some(of_visitors(evidence, case, case.visitors.as_ref()?)),
    }
}

fn of_visitors(evidence: &Evidence, case: &Case, visitors: &Visitors) -> String {
    let to = micros_f64(visitors.seconds.len() as u64) * SECOND;
    let axis = Axis { from: 0.0, to, left: LEFT, right: RIGHT, zero: visitors.fault_s * SECOND };
    let bottom = LABELS + visitors::HEIGHT + SPACE;

    let mut canvas = Canvas::new(WIDTH, bottom + 72.0);
    header(&mut canvas, evidence, case);
    axis.draw(&mut canvas, LABELS, bottom);
    row_name(&mut canvas, LABELS + 18.0, "requests");
    visitors::draw(&mut canvas, &axis, visitors, LABELS);
    canvas.text("muted tiny", LEFT, bottom + 50.0, Anchor::Start, RED);
    canvas.finish(&format!("{}: {}", case.title, case.ending.word()))
}

fn of_run(evidence: &Evidence, case: &Case, run: &RunReport) -> String {
    let zero = run.broken_us().unwrap_or(run.history.from_us);
    let axis = Axis {
        from: micros_f64(run.history.from_us),
        to: micros_f64(run.history.to_us.max(run.history.from_us + 1_000_000)),
        left: LEFT,
        right: RIGHT,
        zero: micros_f64(zero),
    };
    let labels = place_labels(&axis, &run.marks);

    // The top of each row.
    let writes = labels.last().map_or(LABELS, |label| label.y + LABEL_LINE) + 6.0;
    let reads = writes + WRITES_HEIGHT + SPACE;
    let visits = reads + ROW_HEIGHT / 2.0 + SPACE;
    let primary = visits + case.visitors.as_ref().map_or(0.0, |_| visitors::HEIGHT + SPACE);
    let server = primary + ROW_HEIGHT + SPACE;
    let bottom = server + ROW_HEIGHT + SPACE;

    let mut canvas = Canvas::new(WIDTH, bottom + 72.0);
    header(&mut canvas, evidence, case);
    axis.draw(&mut canvas, writes, bottom);
    writes_row(&mut canvas, &axis, run, writes);
    reads_row(&mut canvas, &axis, run, reads);
    if let Some(seen) = &case.visitors {
        row_name(&mut canvas, visits + 18.0, "visitors");
        visitors::draw(&mut canvas, &axis, seen, visits);
    }
    primary_row(&mut canvas, &axis, run, primary);
    server_row(&mut canvas, &axis, run, server);

    draw_labels(&mut canvas, &labels, bottom);
    if let Some(measured) = &run.measured {
        let limit_s = case.writes.as_ref().and_then(|it| it.limit.limit_s);
        draw_gap(&mut canvas, &axis, measured, limit_s, (writes, bottom));
    }

    let red = case.visitors.as_ref().map_or("", |_| RED);
    let foot = format!("Seconds since the fault. Hatched: no write was acknowledged. {red}");
    canvas.text("muted tiny", LEFT, bottom + 50.0, Anchor::Start, &foot);
    canvas.finish(&format!("{}: {}", case.title, case.ending.word()))
}

fn header(canvas: &mut Canvas, evidence: &Evidence, case: &Case) {
    canvas.text("title", 36.0, 46.0, Anchor::Start, &shortened(&case.title, 56));
    let subtitle = format!(
        "{} · {} nodes · {} · {}",
        evidence.platform,
        evidence.nodes,
        evidence.cloud.as_deref().unwrap_or("in the lab"),
        case.started.strftime("%Y-%m-%d %H:%M:%S UTC"),
    );
    canvas.text("muted", 36.0, 70.0, Anchor::Start, &subtitle);

    let pill = if case.ending == Ending::Passed { "pass" } else { "fail" };
    canvas.rect(pill, 36.0, 84.0, (92.0, 24.0), "");
    canvas.text("on", 82.0, 101.0, Anchor::Middle, case.ending.word());
    if let Some(reason) = case.reasons.first() {
        canvas.text("failtext small", 138.0, 101.0, Anchor::Start, &shortened(reason, 100));
    }

    let Some(writes) = &case.writes else { return };
    let in_limit = writes.limit.limit_s.is_none_or(|limit| writes.pause_s <= limit);
    let class = if in_limit { "big passtext" } else { "big failtext" };
    canvas.text(class, RIGHT - 170.0, 62.0, Anchor::End, &format!("{:.1} s", writes.pause_s));
    canvas.text("muted small", RIGHT - 170.0, 84.0, Anchor::End, "without writes");

    let class = if writes.lost == 0 { "big passtext" } else { "big failtext" };
    canvas.text(class, RIGHT, 62.0, Anchor::End, &grouped(writes.lost));
    let caption = format!("lost of {} writes", grouped(writes.acknowledged));
    canvas.text("muted small", RIGHT, 84.0, Anchor::End, &caption);
}

fn shortened(text: &str, letters: usize) -> String {
    match text.char_indices().nth(letters) {
        Some((end, _)) => format!("{}…", text.get(..end).unwrap_or_default()),
        None => text.to_owned(),
    }
}

/// The label of a mark: a vertical line at `x`, with the text beside it at `y`.
struct Label {
    x: f64,
    y: f64,
    anchor: Anchor,
    text: String,
}

fn place_labels(axis: &Axis, marks: &[Mark]) -> Vec<Label> {
    let hidden = [
        MarkKind::Steady,
        MarkKind::MendConfirmed,
        MarkKind::ApiHidden,
        MarkKind::ApiShown,
        MarkKind::Stopped,
    ];

    let label = |mark: &Mark| {
        let x = axis.x(micros_f64(mark.at_us));
        let since = (micros_f64(mark.at_us) - axis.zero) / SECOND;
        let text = match mark.kind {
            MarkKind::NewPrimary => format!("{} is primary {since:.2} s", mark.what),
            kind => format!("{} {since:.2} s", kind.label()),
        };
        let fits = x + width_of(&text) + 14.0 <= RIGHT;
        let anchor = if fits { Anchor::Start } else { Anchor::End };
        Label { x, y: LABELS, anchor, text }
    };
    let shown = marks.iter().filter(|mark| !hidden.contains(&mark.kind)).map(label);

    // Each label has a vertical line down to the axis, which must not cross another label. So each
    // label gets its own row, from the top: first those with the text right of the line, from left
    // to right; then those with the text left of the line, from right to left.
    let (mut labels, ends): (Vec<Label>, Vec<Label>) =
        shown.partition(|label| label.anchor == Anchor::Start);
    labels.extend(ends.into_iter().rev());

    let mut y = LABELS;
    for label in &mut labels {
        label.y = y;
        y += LABEL_LINE;
    }
    labels
}

fn draw_labels(canvas: &mut Canvas, labels: &[Label], bottom: f64) {
    for label in labels {
        canvas.line("mark", (label.x, label.y - 6.0), (label.x, bottom));
        canvas.circle("dot", label.x, label.y - 5.0, 2.5);
        let beside = if label.anchor == Anchor::Start { 7.0 } else { -7.0 };
        canvas.text("small", label.x + beside, label.y - 1.0, label.anchor, &label.text);
    }
}

fn row_name(canvas: &mut Canvas, y: f64, name: &str) {
    canvas.text("muted", LEFT - 12.0, y, Anchor::End, name);
}

/// Shortest time for a bar in microseconds: long enough for several writes, to hide random
/// variation.
const BAR_TIME: f64 = 250_000.0;
/// Narrowest bar in pixels.
const BAR_WIDTH: f64 = 3.0;

/// Returns how many events are in each bar, and the width of a bar in pixels.
fn counts(axis: &Axis, times: impl Iterator<Item = u64>) -> (Vec<u32>, f64) {
    let pixels = axis.right - axis.left;
    let width = (BAR_TIME / (axis.to - axis.from).max(1.0) * pixels).max(BAR_WIDTH);

    let mut counts = vec![0_u32; column(pixels, width) + 1];
    for time in times {
        if let Some(count) = counts.get_mut(column(axis.x(micros_f64(time)) - axis.left, width)) {
            *count += 1;
        }
    }
    (counts, width)
}

#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "pixels are small and not negative"
)]
fn column(x: f64, width: f64) -> usize {
    (x / width) as usize
}

fn writes_row(canvas: &mut Canvas, axis: &Axis, run: &RunReport, y: f64) {
    row_name(canvas, y + 18.0, "writes");
    canvas.rect("track", LEFT, y, (RIGHT - LEFT, WRITES_HEIGHT), "");

    let (counts, bar) = counts(axis, run.history.acks.iter().map(|ack| ack.at_us));
    let most = counts.iter().copied().max().unwrap_or(0).max(1);
    let bottom = y + WRITES_HEIGHT;

    let mut shape = String::new();
    for (index, count) in counts.iter().enumerate().filter(|(_, count)| **count > 0) {
        let index = u32::try_from(index).unwrap_or(u32::MAX);
        let x = LEFT + f64::from(index) * bar;
        let height = (WRITES_HEIGHT - 14.0) * f64::from(*count) / f64::from(most);
        let height = height.max(3.0);
        // Writing to a string cannot fail.
        let _ = write!(
            shape,
            "M{x:.1} {bottom:.0}v-{height:.1}h{:.1}v{height:.1}z",
            (bar - 0.5).min(RIGHT - x)
        );
    }
    canvas.path("write", &shape);
}

fn reads_row(canvas: &mut Canvas, axis: &Axis, run: &RunReport, y: f64) {
    let height = ROW_HEIGHT / 2.0;
    row_name(canvas, y + height - 1.0, "reads");
    canvas.rect("track", LEFT, y, (RIGHT - LEFT, height), "");

    let (counts, bar) = counts(axis, run.history.reads.iter().map(|read| read.at_us));
    let mut shape = String::new();
    for (index, _) in counts.iter().enumerate().filter(|(_, count)| **count > 0) {
        let x = LEFT + f64::from(u32::try_from(index).unwrap_or(u32::MAX)) * bar;
        let width = (bar + 0.3).min(RIGHT - x);
        // Writing to a String cannot fail.
        let _ = write!(shape, "M{x:.1} {y:.0}h{width:.1}v{height:.0}h-{width:.1}z");
    }
    canvas.path("read", &shape);
}

fn segment(canvas: &mut Canvas, axis: &Axis, y: f64, class: &str, span: (f64, f64), text: &str) {
    let (x, end) = (axis.x(span.0), axis.x(span.1));
    if end - x < 0.5 {
        return;
    }
    canvas.rect(class, x, y, ((end - x - 1.0).max(1.0), ROW_HEIGHT), text);

    // Shows the whole text, its first part or nothing, depending on the space.
    let short = text.split(" · ").next().unwrap_or_default();
    let words = [text, short].into_iter().find(|words| width_of(words) + 12.0 < end - x);
    canvas.text("on small", x + 8.0, y + 17.5, Anchor::Start, words.unwrap_or_default());
}

fn primary_row(canvas: &mut Canvas, axis: &Axis, run: &RunReport, y: f64) {
    row_name(canvas, y + 18.0, "primary");
    canvas.rect("track", LEFT, y, (RIGHT - LEFT, ROW_HEIGHT), "");

    let Some(before) = &run.primary_before else { return };
    let timeline = |(_, number): &(u64, u32)| format!(" · timeline {number}");
    let first = format!("{before}{}", run.timelines.first().map_or_default(timeline));

    // A later pause may be longer than that of the failover.
    let seen_us = run.at_us(MarkKind::NewPrimary).unwrap_or(0);
    let gaps = run.history.acks.windows(2).map(|pair| (pair[0].at_us, pair[1].at_us));
    let failover = gaps.filter(|it| it.0 < seen_us).max_by_key(|(start, end)| end.abs_diff(*start));
    let longest = run.measured.as_ref().map(|it| (it.gap_start_us, it.gap_end_us));
    match (longest.map(|longest| failover.unwrap_or(longest)), &run.primary_after) {
        (Some((start, end)), Some(after)) if after != before => {
            segment(canvas, axis, y, "one", (axis.from, micros_f64(start)), &first);
            let last = run.timelines.last().map_or_default(timeline);
            segment(canvas, axis, y, "two", (micros_f64(end), axis.to), &format!("{after}{last}"));
        }
        (Some((start, end)), None) => {
            segment(canvas, axis, y, "one", (axis.from, micros_f64(start)), &first);
            segment(canvas, axis, y, "wait", (micros_f64(end), axis.to), "unknown");
        }
        _ => segment(canvas, axis, y, "one", (axis.from, axis.to), &first),
    }
}

fn server_row(canvas: &mut Canvas, axis: &Axis, run: &RunReport, y: f64) {
    let name = run.target.as_ref().map_or("server", |target| target.as_str());
    row_name(canvas, y + 18.0, &shortened(name, 14));
    canvas.rect("track", LEFT, y, (RIGHT - LEFT, ROW_HEIGHT), "");

    let when = |kind| run.at_us(kind).map(micros_f64);
    let off = when(MarkKind::FaultConfirmed).or(run.broken_us().map(micros_f64)).unwrap_or(axis.to);
    // Without a repair, the node starts to recover at once.
    let on = run.repaired_us().map_or(off, micros_f64);
    let back = when(MarkKind::Rejoined).unwrap_or(axis.to);

    segment(canvas, axis, y, "one", (axis.from, off), "running");
    segment(canvas, axis, y, "off", (off, on), "fault");
    segment(canvas, axis, y, "wait", (on, back), "starting, catching up");
    segment(canvas, axis, y, "two", (back, axis.to), "back");
}

fn draw_gap(
    canvas: &mut Canvas,
    axis: &Axis,
    measured: &Measured,
    limit_s: Option<f64>,
    (top, bottom): (f64, f64),
) {
    let (start, end) =
        (axis.x(micros_f64(measured.gap_start_us)), axis.x(micros_f64(measured.gap_end_us)));
    let label = format!("{} without an acknowledged write", seconds(measured.rto_us));
    canvas.gap(start, top, ((end - start).max(1.0), WRITES_HEIGHT), &label);
    canvas.line("gapedge", (start, top), (start, top + WRITES_HEIGHT));
    canvas.line("gapedge", (end, top), (end, top + WRITES_HEIGHT));

    let Some(limit_s) = limit_s else { return };
    let limit = micros_f64(measured.gap_start_us) + limit_s * SECOND;
    if limit < axis.to {
        let x = axis.x(limit);
        canvas.line("limit", (x, top), (x, bottom));
        let text = format!("limit {limit_s} s");
        canvas.text("limittext tiny", x + 4.0, top + 12.0, Anchor::Start, &text);
    }
}

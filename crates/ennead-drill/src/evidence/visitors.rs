//! The row of a picture that shows visitors' requests.

use std::fmt::Write as _;

use super::case::Visitors;
use super::picture::{Axis, SECOND};
use super::svg::Canvas;

pub(super) const HEIGHT: f64 = 44.0;

/// Draws a bar for each second: the share of requests that went well, and above it the others.
pub(super) fn draw(canvas: &mut Canvas, axis: &Axis, visitors: &Visitors, y: f64) {
    canvas.rect("track", axis.left, y, (axis.right - axis.left, HEIGHT), "");

    let (mut served, mut others) = (String::new(), String::new());
    for (&[good, bad], second) in visitors.seconds.iter().zip(0_u32..) {
        let at = axis.zero + (f64::from(second) - visitors.fault_s) * SECOND;
        let (x, width) = (axis.x(at), axis.x(at + SECOND) - axis.x(at));
        // Visitors send nothing while too many of them wait.
        let height = HEIGHT * f64::from(good) / f64::from((good + bad).max(1));
        let rest = HEIGHT - height;

        // Writing to a string cannot fail.
        let _ = write!(served, "M{x:.1} {:.1}h{width:.2}v{height:.1}h-{width:.2}z", y + rest);
        if rest > 0.0 {
            let _ = write!(others, "M{x:.1} {y:.1}h{width:.2}v{rest:.1}h-{width:.2}z");
        }
    }
    canvas.path("read", &served);
    canvas.path("fail", &others);
}

//! Observing and applying against an in-memory lab.

mod faults;
mod platform;
mod steer;
mod story;

//! Observing and applying against an in-memory lab.

mod aliases;
mod faults;
mod platform;
mod steer;
mod story;

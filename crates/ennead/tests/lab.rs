//! Tests the program against labs. Some only store their servers' data, others boot the servers.
//!
//! Each test has its own lab. Tests that boot servers need root.

#![expect(
    clippy::disallowed_methods,
    clippy::unwrap_used,
    reason = "tests look at this machine from outside; a failure here fails the test"
)]

mod support;

mod lab {
    mod backups;
    mod console;
    mod deploy;
    mod examples;
    mod faults;
    mod harm;
    mod image;
    mod limits;
    mod logs;
    mod real;
    mod recover;
    mod remembering;
    mod secrets;
    mod story;
    mod system;
    mod update;
    mod visitors;
}

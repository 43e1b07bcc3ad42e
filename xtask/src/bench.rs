//! Measures the README's figures in a separate lab.
//!
//! The figures come from complete runs of the binary. No test depends on them.

use crate::{
    bench_app, bench_commands, bench_deploy, bench_distance, bench_failover, bench_idle,
    bench_realtime, bench_size,
};

/// What `cargo xtask bench` measures.
#[derive(clap::Subcommand)]
pub(crate) enum Bench {
    /// How long writes stop after each fault, and how many are lost
    Failover(bench_failover::Options),
    /// How many requests and connections a small platform handles, compared with a bare PostgreSQL
    App(bench_app::Options),
    /// How long commands take, on the plan and on ten times its size
    Commands(bench_commands::Options),
    /// How long deploys, a rollback and `status` take, compared with the previous release
    Deploy(bench_deploy::Options),
    /// How long the CRM's pages take through each site, with and without the distance between them
    Distance(bench_distance::Options),
    /// How much CPU time an idle platform uses, and how often its services are asked
    Idle(bench_idle::Options),
    /// How much memory 10,000 Realtime sockets use, and how long a change takes to reach 1,000 of
    /// them
    Realtime,
    /// How long backups, restores and a new replica take for a database of several GB
    Size(bench_size::Options),
}

pub(crate) fn run(bench: &Bench) -> anyhow::Result<()> {
    match bench {
        Bench::Failover(options) => bench_failover::run(options),
        Bench::App(options) => bench_app::run(options),
        Bench::Commands(options) => bench_commands::run(options),
        Bench::Deploy(options) => bench_deploy::run(options),
        Bench::Distance(options) => bench_distance::run(options),
        Bench::Idle(options) => bench_idle::run(options),
        Bench::Realtime => bench_realtime::run(),
        Bench::Size(options) => bench_size::run(options),
    }
}

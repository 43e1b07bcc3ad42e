//! The probe as a process: it reads a configuration and writes lines until `stop`.

use std::sync::Arc;
use std::time::Duration;

use ennead_host::clock::{Stopwatch, now, pause_for};
use ennead_host::{Host, HostError};
use thiserror::Error;
use tokio::io::{AsyncBufRead, AsyncBufReadExt as _, AsyncWrite};
use tokio::sync::watch;

use super::config::{Mode, ProbeConfig, ProbeConfigError};
use super::event::{PROBE_FORMAT_VERSION, ProbeEvent};
use super::reporter::Reporter;
use super::session::Setting;
use super::{load, readback};

/// Why a probe could not start, or lost its reader.
#[derive(Debug, Error)]
pub enum ProbeError {
    /// The configuration is invalid.
    #[error(transparent)]
    Config(#[from] ProbeConfigError),
    /// The CA's file could not be read.
    #[error(transparent)]
    Host(#[from] HostError),
    /// The CA's file is missing or invalid.
    #[error("{path} is not a CA certificate: {why}")]
    Ca {
        /// The file.
        path: String,
        why: String,
    },
    /// Standard input or output failed.
    #[error("the probe cannot communicate with the process that started it")]
    Io {
        /// The cause.
        source: std::io::Error,
    },
}

/// Runs a probe. It reads its configuration from the first line of `input` and writes one JSON line
/// per event. It ends when a line says `stop`, when `input` ends, when its time is up or when its
/// work is done.
///
/// # Errors
/// [`ProbeError`]. Database failures are reported as events, not as an error.
///
/// # Caveats
/// If the work ends before the input does, a read of `input` is still pending. If `input` is
/// tokio's standard input, the process must exit without waiting for tokio's blocking threads.
pub async fn run(
    host: &dyn Host,
    input: impl AsyncBufRead + Unpin + Send + 'static,
    mut output: impl AsyncWrite + Unpin,
) -> Result<(), ProbeError> {
    let clock = Stopwatch::start();
    let wall = now();

    let mut lines = input.lines();
    let io_error = |source| ProbeError::Io { source };
    let first = lines.next_line().await.map_err(io_error)?.unwrap_or_default();
    let config = ProbeConfig::parse(&first)?;
    drop(first);

    let bad_ca = |why: &str| ProbeError::Ca { path: config.ca.to_string(), why: why.to_owned() };
    let ca = host.read(&config.ca).await?.ok_or_else(|| bad_ca("it does not exist"))?;
    let setting = Setting::new(config.clone(), clock, &ca).map_err(|why| bad_ca(&why))?;
    let setting = Arc::new(setting);

    let (reporter, stream) = Reporter::new(clock);
    reporter.event(ProbeEvent::Started {
        format_version: PROBE_FORMAT_VERSION,
        wall,
        run: config.run.clone(),
        write_endpoints: config.write_endpoints.clone(),
        read_endpoints: config.read_endpoints.clone(),
    });

    let (stop_sender, stop) = watch::channel(false);
    let limit = Duration::from_secs(config.duration_s_max);
    let listener = tokio::spawn(async move {
        tokio::select! {
            () = wait_for_stop(&mut lines) => {}
            () = pause_for(limit) => {}
        }
        stop_sender.send_replace(true);
        // This task owns the sender until here, because dropping the sender also stops the work.
    });

    let work = async move {
        match setting.config.mode {
            Mode::Load => load::run(setting, reporter, stop).await,
            Mode::ReadBack => readback::run(setting, reporter, stop).await,
        }
    };
    let work = tokio::spawn(work);

    let written = stream.write_to(&mut output).await;
    // Either the work is done and the stream has ended, or the reader is gone and the work is
    // useless.
    work.abort();
    listener.abort();
    written.map_err(io_error)
}

async fn wait_for_stop(lines: &mut tokio::io::Lines<impl AsyncBufRead + Unpin>) {
    while let Ok(Some(line)) = lines.next_line().await {
        if line.trim() == "stop" {
            return;
        }
    }
}

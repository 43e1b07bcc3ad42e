//! Converts a service's replicas, memory and CPU, and its time to stop.

use ennead_model::App;
use rust_decimal::Decimal;

use super::long_form::text;
use super::service::Service;
use super::template::Text;
use crate::Table;

/// Compose sets no memory limit, and few applications that were written without one fit into our
/// default.
const MEMORY_MIB: i64 = 1024;

pub(super) fn add_size(service: &Service, table: &mut Table) {
    let either = |pointer: &str, key: &str| {
        text(service.keys.pointer(pointer).unwrap_or(&service.keys[key]))
    };
    // Two replicas could do their work, or their migrations, twice.
    let replicas = either("/deploy/replicas", "scale").parse::<i64>().unwrap_or(1);
    table.set("replicas", replicas);
    if replicas > 1 && !table.volumes.is_empty() {
        table.ask("an application with volumes has one replica: lower `replicas`, or keep its files in a bucket");
    }

    let memory = mebibytes(either("/deploy/resources/limits/memory", "mem_limit"));
    let reserved = mebibytes(either("/deploy/resources/reservations/memory", "mem_reservation"));
    let unlimited = reserved.unwrap_or(0).max(MEMORY_MIB).max(heap_mib(service).saturating_mul(2));
    let memory = memory.filter(|memory| *memory > 0);
    table.set("memory_mib", memory.unwrap_or(unlimited));
    if memory.is_none() {
        table.note(format!(
            "it had no memory limit, and here it is killed above {unlimited} MiB: raise \
             `memory_mib` to at least what its documentation asks for. Lower it where less will \
             do, because applications share the database's connections in proportion to it"
        ));
    }

    // Our `cpu` is a reservation, not a limit.
    let cores = either("/deploy/resources/reservations/cpus", "").parse::<f64>();
    cores.ok().filter(|cores| *cores > 0.0).inspect(|cores| table.set("cpu", *cores));
}

/// Returns the heap that a service's variables give to Java, or 0. The process needs more.
fn heap_mib(service: &Service) -> i64 {
    let heap = |value: &Text| mebibytes(value.plain().split_once("-Xmx")?.1.split(' ').next()?);
    service.environment.values().filter_map(heap).max().unwrap_or(0)
}

fn mebibytes(size: &str) -> Option<i64> {
    let size = size.to_ascii_lowercase();
    let number = size.trim_end_matches(char::is_alphabetic);
    let shift = ["", "k", "m", "g"]
        .iter()
        .rposition(|unit| size.get(number.len()..).is_some_and(|rest| rest.starts_with(unit)))?;
    let number: Decimal = number.parse().ok()?;
    let bytes = number.checked_mul((1_u64 << (10 * shift)).into())?;
    i64::try_from(bytes).ok().map(|bytes| bytes >> 20)
}

pub(super) fn add_stop_time(service: &Service, table: &mut Table) {
    let Some(period) = service.keys["stop_grace_period"].as_str() else { return };
    let Some(seconds) = seconds(period) else {
        return table.ask("its stop_grace_period is no duration such as 1m30s: set `stop_seconds`");
    };

    let most = i64::from(App::STOP_SECONDS_MAX);
    table.set("stop_seconds", seconds.clamp(1, most));
    if seconds > most {
        table.ask(format!(
            "its stop_grace_period was {seconds} s, and here it is killed after {most} s: make \
             sure that longer work can start again"
        ));
    }
}

/// Reads a duration such as `1m30s`, and rounds it up.
fn seconds(duration: &str) -> Option<i64> {
    let (mut sum, mut rest) = (Decimal::ZERO, duration);
    loop {
        let (number, after) = rest.split_at(rest.find(char::is_alphabetic)?);
        rest = after.trim_start_matches(char::is_alphabetic);
        let unit = match after.strip_suffix(rest)? {
            "h" => Decimal::new(3600, 0),
            "m" => Decimal::new(60, 0),
            "s" => Decimal::ONE,
            "ms" => Decimal::new(1, 3),
            "us" => Decimal::new(1, 6),
            _ => return None,
        };
        sum = sum.checked_add(number.parse::<Decimal>().ok()?.checked_mul(unit)?)?;
        if rest.is_empty() {
            return i64::try_from(sum.ceil()).ok();
        }
    }
}

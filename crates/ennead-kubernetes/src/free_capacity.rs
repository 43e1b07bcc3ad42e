//! The memory and the CPUs that pods have not reserved on the workers.

use std::collections::BTreeMap;

use ennead_model::App;
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;

use crate::objects::prelude::*;
use crate::objects::{Node, Objects, Pod};

/// Returns the workers that accept pods, and what is free on each. `all` has pods and nodes.
pub fn of_workers(all: &Objects) -> Vec<(&Node, Room)> {
    let mut workers = Vec::new();
    for node in all.nodes.iter().filter(|it| it.accepts_pods()) {
        let pods = all.pods.iter().filter(|pod| pod.is_on(node));
        let taken = pods.fold(Room::default(), |sum, pod| sum.plus(Room::of_pod(pod)));
        workers.push((node, Room::of(node.status.or_empty().allocatable.as_ref()).minus(taken)));
    }
    workers
}

/// Thousandths of bytes and of cores.
#[derive(Clone, Copy, Default)]
pub struct Room {
    pub memory: i128,
    cpu: i128,
}

impl Room {
    fn of(amounts: Option<&BTreeMap<String, Quantity>>) -> Self {
        let amount = |name: &str| amounts.and_then(|it| it.get(name)).map_or(0, thousandths);
        Self { memory: amount("memory"), cpu: amount("cpu") }
    }

    pub fn of_pod(pod: &Pod) -> Self {
        let resources =
            pod.spec.or_empty().containers.iter().filter_map(|it| it.resources.as_ref());
        let requests = resources.map(|it| Self::of(it.requests.as_ref()));
        requests.fold(Self::default(), Self::plus)
    }

    pub fn of_replica(app: &App) -> Self {
        Self { memory: i128::from(app.memory_mib) * (1000 << 20), cpu: i128::from(app.cpu_millis) }
    }

    pub fn is_lacking(self) -> bool {
        self.memory < 0 || self.cpu < 0
    }

    #[must_use]
    pub fn plus(self, other: Self) -> Self {
        Self { memory: self.memory + other.memory, cpu: self.cpu + other.cpu }
    }

    #[must_use]
    pub fn minus(self, other: Self) -> Self {
        Self { memory: self.memory - other.memory, cpu: self.cpu - other.cpu }
    }
}

/// Reads a quantity as the API writes it, such as `50m` or `2Gi`.
fn thousandths(Quantity(quantity): &Quantity) -> i128 {
    let number = quantity.trim_end_matches(char::is_alphabetic);
    let factor: i128 = match quantity.trim_start_matches(char::is_numeric) {
        "m" => 1,
        "k" => 1_000_000,
        "M" => 1_000_000_000,
        "G" => 1_000_000_000_000,
        "Ki" => 1000 << 10,
        "Mi" => 1000 << 20,
        "Gi" => 1000 << 30,
        "Ti" => 1000 << 40,
        _ => 1000,
    };
    i128::from(number.parse::<i64>().unwrap_or(0)) * factor
}

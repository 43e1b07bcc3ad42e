//! Faults of the cloud's API, so that clients can be tested with them. Faults of servers and of the
//! network are in [`crate::world_fault`].
//!
//! Faults are kept only in memory, so a restart of the daemon ends them.

use std::collections::BTreeSet;
use std::time::Duration;

use clap::{Args, Subcommand};
use serde::{Deserialize, Serialize};

use crate::api::Method;
use crate::api::route::match_path;
use crate::state::{Code, Ending, Refusal};
use crate::world_fault::WorldFault;

/// A fault of the API, on the command line and in requests to the lab.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, Subcommand)]
#[serde(tag = "kind", rename_all = "snake_case", deny_unknown_fields)]
pub enum Fault {
    /// Carry out requests, but never answer
    LoseResponse {
        /// The affected requests.
        #[command(flatten)]
        on: Pattern,
    },
    /// Refuse requests
    Refuse {
        /// The affected requests.
        #[command(flatten)]
        on: Pattern,
        /// Error code to return, for example locked or rate_limit_exceeded
        #[arg(long, value_parser = parse_code)]
        code: Code,
    },
    /// Make actions fail
    FailAction {
        /// Action that fails, for example create_server; actions that only change settings never
        /// fail
        #[arg(long = "action", value_name = "ACTION")]
        command: String,
        /// Number of actions
        #[arg(long, default_value_t = 1)]
        #[serde(default = "once")]
        times: u32,
    },
    /// Delay actions
    HoldActions {
        /// Action to delay; default: all
        #[arg(long = "action", value_name = "ACTION")]
        #[serde(default)]
        command: Option<String>,
        /// Extra delay in milliseconds
        #[arg(long)]
        ms: u64,
    },
    /// Delay each change of a zone, so that it reaches the name server after its action has ended
    SlowDns {
        /// Delay in milliseconds
        #[arg(long)]
        ms: u64,
    },
    /// Delay each request to a bucket
    SlowBuckets {
        /// Delay in milliseconds
        #[arg(long)]
        ms: u64,
    },
    /// Answer requests to buckets with 503 SlowDown
    BusyBuckets {
        /// Refuse only one request in this many
        #[arg(long, value_name = "N", default_value_t = 1)]
        #[serde(default = "once")]
        one_in: u32,
    },
    /// Do not answer requests from servers
    Unreachable,
    /// Make a server type unavailable in a location
    SoldOut {
        /// Server type
        #[arg(long)]
        server_type: String,
        /// Location
        #[arg(long)]
        location: String,
    },
}

/// Which requests a fault affects, and how many.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, Args)]
#[serde(deny_unknown_fields)]
pub struct Pattern {
    /// Request method, for example POST; default: any
    #[arg(long)]
    #[serde(default)]
    pub method: Option<String>,
    /// Request path, for example /servers/{id}/actions/poweron
    #[arg(long)]
    pub path: String,
    /// Number of requests
    #[arg(long, default_value_t = 1)]
    #[serde(default = "once")]
    pub times: u32,
}

fn parse_code(text: &str) -> Result<Code, String> {
    serde_json::from_value(text.into()).map_err(|error| error.to_string())
}

fn once() -> u32 {
    1
}

impl Pattern {
    fn matches(&self, method: Method, path: &str) -> bool {
        let is_method = self.method.as_ref().is_none_or(|name| Method::parse(name) == method);
        self.times > 0 && is_method && match_path(&self.path, path).is_some()
    }
}

/// An active fault.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Order {
    /// Its id.
    pub id: u64,
    /// The fault. Its `times` counts down, and the fault ends at 0.
    pub fault: Fault,
}

/// An active fault of servers or of the network between them.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct WorldOrder {
    /// Its id.
    pub id: u64,
    /// The fault.
    pub fault: WorldFault,
}

/// All active faults.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Faults {
    last_id: u64,
    orders: Vec<Order>,
    world: Vec<WorldOrder>,
}

impl Faults {
    /// Adds a fault.
    pub fn add(&mut self, fault: Fault) -> Order {
        self.last_id += 1;
        let order = Order { id: self.last_id, fault };
        self.orders.push(order.clone());
        order
    }

    /// Adds a fault of servers or of the network between them. The engine applies it.
    pub(crate) fn add_to_world(&mut self, fault: WorldFault) -> WorldOrder {
        self.last_id += 1;
        let order = WorldOrder { id: self.last_id, fault };
        self.world.push(order.clone());
        order
    }

    /// Removes a fault. Returns false if it does not exist.
    pub fn remove(&mut self, id: u64) -> bool {
        let before = self.orders.len() + self.world.len();
        self.orders.retain(|order| order.id != id);
        self.world.retain(|order| order.id != id);
        self.orders.len() + self.world.len() < before
    }

    /// Removes all faults.
    pub fn clear(&mut self) {
        self.orders.clear();
        self.world.clear();
    }

    /// Returns the faults of servers and of the network between them.
    pub fn world(&self) -> &[WorldOrder] {
        &self.world
    }

    /// Returns the faults of the API.
    pub fn orders(&self) -> &[Order] {
        &self.orders
    }

    /// Returns the refusal if a fault affects this request.
    pub fn refuses(&mut self, method: Method, path: &str) -> Option<Refusal> {
        let refusal = self.orders.iter_mut().find_map(|order| match &mut order.fault {
            Fault::Refuse { on, code } if on.matches(method, path) => {
                on.times -= 1;
                Some(Refusal::new(*code, message(*code)))
            }
            _ => None,
        });
        self.drop_spent();
        refusal
    }

    /// Returns whether the response to a request must be lost.
    pub fn loses(&mut self, method: Method, path: &str) -> bool {
        let is_lost = self.orders.iter_mut().any(|order| match &mut order.fault {
            Fault::LoseResponse { on } if on.matches(method, path) => {
                on.times -= 1;
                true
            }
            _ => false,
        });
        self.drop_spent();
        is_lost
    }

    /// Returns the error if an action must fail instead of being carried out.
    pub fn fails(&mut self, command: &str) -> Option<Ending> {
        let fails = self.orders.iter_mut().any(|order| match &mut order.fault {
            Fault::FailAction { command: other, times } if other == command && *times > 0 => {
                *times -= 1;
                true
            }
            _ => false,
        });

        self.drop_spent();
        let (code, message) = ("action_failed".to_owned(), "Action failed".to_owned());
        fails.then_some(Ending::Failed { code, message })
    }

    /// Returns the additional time that an action takes.
    pub fn hold(&self, command: &str) -> Duration {
        let delays = self.orders.iter().map(|order| match &order.fault {
            Fault::HoldActions { command: only, ms }
                if only.as_ref().is_none_or(|only| only == command) =>
            {
                *ms
            }
            _ => 0,
        });
        Duration::from_millis(delays.sum())
    }

    /// Returns the additional time that a change of a zone takes to reach the name server.
    pub fn dns_delay(&self) -> Duration {
        let delays = self.orders.iter().map(|order| match order.fault {
            Fault::SlowDns { ms } => ms,
            _ => 0,
        });
        Duration::from_millis(delays.sum())
    }

    /// Returns how long the request to a bucket with this number waits, and whether it is refused.
    pub fn bucket_request(&self, number: u64) -> (Duration, bool) {
        let (mut delay, mut is_refused) = (Duration::ZERO, false);
        for order in &self.orders {
            match order.fault {
                Fault::SlowBuckets { ms } => delay += Duration::from_millis(ms),
                Fault::BusyBuckets { one_in } => is_refused |= number.is_multiple_of(one_in.into()),
                _ => {}
            }
        }
        (delay, is_refused)
    }

    /// Returns whether servers cannot reach the API.
    pub fn hides_api(&self) -> bool {
        self.orders.iter().any(|order| order.fault == Fault::Unreachable)
    }

    /// Returns the server types that are out of stock: type, location.
    pub fn sold_out(&self) -> BTreeSet<(String, String)> {
        let pair = |order: &Order| match &order.fault {
            Fault::SoldOut { server_type, location } => {
                Some((server_type.clone(), location.clone()))
            }
            _ => None,
        };
        self.orders.iter().filter_map(pair).collect()
    }

    fn drop_spent(&mut self) {
        self.orders.retain(|order| match &order.fault {
            Fault::LoseResponse { on } | Fault::Refuse { on, .. } => on.times > 0,
            Fault::FailAction { times, .. } => *times > 0,
            Fault::SlowDns { .. }
            | Fault::SlowBuckets { .. }
            | Fault::BusyBuckets { .. }
            | Fault::HoldActions { .. }
            | Fault::SoldOut { .. }
            | Fault::Unreachable => true,
        });
    }
}

fn message(code: Code) -> &'static str {
    match code {
        Code::RateLimitExceeded => "limit of requests per hour reached",
        Code::Locked => "cannot perform operation because server is locked",
        Code::Conflict => "the resource has changed during the request, please retry",
        Code::ResourceUnavailable => "error during placement",
        Code::BadGateway => "the request could not be answered by the API backend, please retry",
        Code::Unavailable => "a service is currently not available",
        Code::Timeout => "the request could not be answered in time, please retry",
        _ => "an injected error",
    }
}

//! A model of the part of the cloud's API that the daemons use, with its rate limit.

use std::net::Ipv4Addr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use ennead_hcloud::RetryPolicy;
use ennead_hcloud::client::{Connection, NoResponse, Request, Response};
use ennead_host::clock::timeout;
use ennead_model::components;
use reqwest::header::{HeaderMap, HeaderValue};
use serde_json::{Value, json};

use super::layout::{Layout, NodeId};
use super::network::Way;
use super::node::NodeWorld;
use super::state::{Power, State};

/// The requests that a project may make in an hour. One is refilled each second.
const LIMIT: u64 = 3_600;
/// How long every other action takes.
const ACTION: Duration = Duration::from_secs(1);
/// The longest normal time, according to commit d1429e9 of the official CSI driver.
const ATTACHMENT: Duration = Duration::from_secs(30);

#[derive(Clone)]
enum Effect {
    PowerOff(NodeId),
    PowerOn(NodeId),
    Assign(usize, NodeId),
    SetRecord(Vec<Ipv4Addr>),
    MoveVolume(usize, Option<NodeId>),
}

pub(super) struct Cloud {
    /// The server of each floating IP.
    pub(super) holders: Vec<Option<NodeId>>,
    /// The addresses in the entry's DNS record.
    pub(super) record: Vec<Ipv4Addr>,
    /// The name and the server of each volume. All begin on the first worker in the home site.
    pub(super) volumes: Vec<(String, Option<NodeId>)>,
    /// The servers that a daemon has switched off.
    pub(super) fenced: Vec<NodeId>,
    pub(super) budget: u64,
    pub(super) lowest_budget: u64,
    /// The status and the code with which requests are refused, and those of which method.
    pub(super) refusal: Option<(u16, &'static str, &'static [&'static str])>,
    pub(super) requests: u64,
    refilled_at_s: u64,
    /// The end of each action by its ID, and its effect until then.
    actions: Vec<(Duration, Option<Effect>)>,
}

impl Cloud {
    pub(super) fn new(layout: &Layout) -> Self {
        let balancers = layout.running(components::KEEPALIVED);
        let first_in = |site| balancers.iter().copied().find(|it| layout.nodes[*it].site == site);
        let worker =
            layout.running(components::KUBELET).into_iter().find(|it| layout.is_at_home(*it));
        let volumes = layout.spec.fleet.volume_groups().into_iter().flatten();
        Self {
            holders: layout.addresses.iter().map(|address| first_in(address.site)).collect(),
            record: layout.addresses.iter().map(|address| address.ip).collect(),
            volumes: volumes.map(|name| (name.to_string(), worker)).collect(),
            fenced: Vec::new(),
            budget: LIMIT,
            lowest_budget: LIMIT,
            refusal: None,
            requests: 0,
            refilled_at_s: 0,
            actions: Vec::new(),
        }
    }

    pub(super) fn volumes_at(&self, worker: NodeId) -> Vec<&String> {
        self.volumes.iter().filter(|(_, at)| *at == Some(worker)).map(|(name, _)| name).collect()
    }
}

impl State {
    pub(super) fn tick_cloud(&mut self) {
        let (cloud, now) = (&mut self.cloud, self.now);
        cloud.budget = LIMIT.min(cloud.budget + now.as_secs() - cloud.refilled_at_s);
        cloud.refilled_at_s = now.as_secs();

        let due = cloud.actions.iter_mut().filter(|(end, _)| *end <= now);
        for effect in due.filter_map(|(_, effect)| effect.take()).collect::<Vec<_>>() {
            self.take_effect(effect);
        }
    }

    fn take_effect(&mut self, effect: Effect) {
        match effect {
            Effect::PowerOff(node) => {
                if self.nodes[node].power != Power::Off {
                    self.note_of(node, "the cloud switches it off");
                    self.cloud.fenced.push(node);
                }
                self.stop(node, Power::Off);
            }
            Effect::PowerOn(node) => self.power_on(node),
            Effect::Assign(address, node) => {
                if self.cloud.holders[address].replace(node) != Some(node) {
                    self.note_of(node, &format!("gets {}", self.layout.addresses[address].ip));
                    self.moves.push(self.now);
                }
            }
            Effect::SetRecord(addresses) => {
                self.note(&format!("DNS names {addresses:?}"));
                self.cloud.record = addresses;
            }
            Effect::MoveVolume(volume, to) => {
                self.note(&format!("a volume is at {:?}", to.map(|node| self.layout.name(node))));
                self.cloud.volumes[volume].1 = to;
            }
        }
    }

    fn answer(&mut self, request: &Request) -> Value {
        let path: Vec<&str> = request.path.split('/').skip(1).collect();
        let id = path.get(1).map_or(0, |id| id.parse().unwrap());
        let body = request.body.clone().unwrap_or_default();
        let server = body["server"].as_u64().or(body["assignee"]["id"].as_u64());
        let server = server.map(|id| usize::try_from(id).unwrap());
        let all = |count, one: fn(&Self, usize) -> Value| {
            (0..count).map(|it| one(self, it)).collect::<Vec<_>>()
        };

        let effect = match path[..] {
            ["servers"] => {
                // No server has the label of maintenance.
                let wants_all = request.query.iter().any(|(_, it)| it.starts_with("managed-by"));
                let count = if wants_all { self.nodes.len() } else { 0 };
                return json!({ "servers": all(count, Self::server) });
            }
            ["servers", _] => return json!({ "server": self.server(id) }),
            ["floating_ips"] => {
                return json!({ "floating_ips": all(self.cloud.holders.len(), Self::floating_ip) });
            }
            ["floating_ips", _] => return json!({ "floating_ip": self.floating_ip(id) }),
            ["volumes"] => return json!({ "volumes": all(self.cloud.volumes.len(), Self::volume) }),
            ["volumes", _] => return json!({ "volume": self.volume(id) }),
            ["zones"] => {
                return json!({ "zones": [{ "id": 0, "name": "example.com", "labels": {} }] });
            }
            ["zones", _, "rrsets", name, kind] => {
                let records: Vec<_> =
                    self.cloud.record.iter().map(|it| json!({ "value": it })).collect();
                let set = json!({ "name": name, "type": kind, "labels": {}, "records": records });
                return json!({ "rrset": set });
            }
            ["actions"] => {
                let actions = request.query.iter().map(|(_, id)| self.action(id.parse().unwrap()));
                return json!({ "actions": actions.collect::<Vec<_>>() });
            }
            [.., "poweroff"] => Effect::PowerOff(id),
            [.., "poweron"] => Effect::PowerOn(id),
            [.., "assign"] => Effect::Assign(id, server.unwrap()),
            [.., "attach" | "detach"] => Effect::MoveVolume(id, server),
            [.., "set_records"] => {
                let records = body["records"].as_array().unwrap().iter();
                let addresses = records.map(|it| it["value"].as_str().unwrap().parse().unwrap());
                Effect::SetRecord(addresses.collect())
            }
            _ => panic!("the model of the cloud lacks {}", request.path),
        };

        let time =
            if matches!(effect, Effect::MoveVolume(_, Some(_))) { ATTACHMENT } else { ACTION };
        self.cloud.actions.push((self.now + time, Some(effect)));
        json!({ "action": self.action(self.cloud.actions.len() - 1) })
    }

    fn action(&self, id: usize) -> Value {
        let status = if self.cloud.actions[id].1.is_some() { "running" } else { "success" };
        json!({ "id": id, "command": "", "status": status, "progress": 0, "resources": [] })
    }

    fn location(&self, node: NodeId) -> Value {
        json!({ "name": self.layout.spec.fleet.sites[&self.layout.nodes[node].node.site].location })
    }

    fn server(&self, node: NodeId) -> Value {
        let declared = &self.layout.nodes[node];
        json!({
            "id": node,
            "name": self.layout.name(node),
            "status": if self.nodes[node].power == Power::Off { "off" } else { "running" },
            "public_net": {},
            "private_net": [{ "network": declared.site, "ip": declared.node.address }],
            "server_type": { "name": declared.node.server_type },
            "location": self.location(node),
            "labels": {},
        })
    }

    fn floating_ip(&self, id: usize) -> Value {
        let (ip, server) = (self.layout.addresses[id].ip, self.cloud.holders[id]);
        json!({ "id": id, "name": "", "ip": ip, "type": "ipv4", "server": server,
            "home_location": { "name": "" }, "labels": {} })
    }

    fn volume(&self, id: usize) -> Value {
        let (name, server) = &self.cloud.volumes[id];
        let at_home = (0..self.nodes.len()).find(|node| self.layout.is_at_home(*node)).unwrap();
        json!({ "id": id, "name": format!("{}-{name}", self.layout.spec.fleet.platform),
            "server": server, "location": self.location(at_home), "size": 10, "labels": {} })
    }

    fn respond(&mut self, request: &Request) -> Response {
        let (status, body) = if self.cloud.budget == 0 {
            (429, json!({ "error": { "code": "rate_limit_exceeded", "message": "" } }))
        } else {
            self.cloud.budget -= 1;
            match self
                .cloud
                .refusal
                .filter(|(.., methods)| methods.contains(&request.method.as_str()))
            {
                Some((status, code, _)) => {
                    (status, json!({ "error": { "code": code, "message": "" } }))
                }
                None => (200, self.answer(request)),
            }
        };
        self.cloud.requests += 1;
        self.cloud.lowest_budget = self.cloud.lowest_budget.min(self.cloud.budget);

        let mut headers = HeaderMap::new();
        headers.insert("ratelimit-remaining", HeaderValue::from(self.cloud.budget));
        Response { status, headers, body: body.to_string().into() }
    }
}

/// A client's connection to the API.
pub(super) struct ApiConnection {
    world: NodeWorld,
    policy: RetryPolicy,
    is_open: AtomicBool,
}

impl ApiConnection {
    pub(super) fn new(world: NodeWorld, policy: RetryPolicy) -> Self {
        Self { world, policy, is_open: AtomicBool::new(false) }
    }
}

#[async_trait]
impl Connection for ApiConnection {
    async fn exchange(&self, request: &Request) -> Result<Response, NoResponse> {
        let timed_out = |sent| NoResponse { why: "timed out".to_owned(), sent };
        if !self.is_open.swap(false, Ordering::Relaxed) {
            let opened = timeout(self.policy.connect_max, self.world.open(Way::Internet)).await;
            opened.ok_or_else(|| timed_out(false))?;
        }

        let answered = timeout(self.policy.answer_max, self.world.exchange(Way::Internet)).await;
        answered.ok_or_else(|| timed_out(true))?;
        self.is_open.store(true, Ordering::Relaxed);
        Ok(self.world.state().respond(request))
    }
}

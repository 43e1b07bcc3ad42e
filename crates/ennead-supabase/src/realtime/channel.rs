//! One channel of one client: what it may do, and what it wants.

use std::ops::ControlFlow;
use std::sync::Arc;

use serde::Deserialize;
use serde_json::value::RawValue;
use serde_json::{Value, json};
use tokio_util::sync::CancellationToken;

use super::Server;
use super::budget::{Reservation, bytes_of};
use super::checker::Rights;
use super::hub::{HubEvent, Id, Member, Presence};
use super::outbox::Outbox;
use super::protocol::{Broadcast, NAME_BYTES_MAX, PREFIX, Request, Topic};
use super::subscription::{Failure, Subscriber, Subscription, SubscriptionRequest};
use super::token::{Identity, is_opaque_key};
use crate::json::Object;

const PRESENCE_BYTES_MAX: usize = 8 << 10;
/// A channel's memory, apart from its names, token and subscriptions.
const CHANNEL_BYTES: usize = 1 << 10;
/// A presence is also kept for other replicas' clients, and copied for each client that joins.
const PRESENCE_COPIES: usize = 8;

/// A joined channel. Dropping it leaves the channel.
pub(super) struct Channel {
    pub(super) join_ref: Value,
    pub(super) identity: Arc<Identity>,
    /// Its socket's stream of changes, if the channel needs the database. It ends with the stream.
    pub(super) stream: Option<CancellationToken>,
    id: Id,
    topic: Topic,
    server: Arc<Server>,
    outbox: Outbox,
    rights: Rights,
    broadcast: BroadcastConfig,
    presence_key: String,
    wants_presence: bool,
    subscriptions: Arc<[Subscription]>,
    /// For the channel and its token.
    memory: Reservation,
    _subscriptions_memory: Reservation,
    presence_memory: Reservation,
}

/// The payload of `phx_join` and of `access_token`.
#[derive(Deserialize)]
struct Join {
    config: Option<Config>,
    access_token: Option<String>,
}

#[derive(Default, Deserialize)]
struct Config {
    broadcast: Option<BroadcastConfig>,
    presence: Option<PresenceConfig>,
    /// They are counted first: parsed, even `{}` needs 150 bytes.
    postgres_changes: Option<Vec<Box<RawValue>>>,
    private: Option<bool>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct BroadcastConfig {
    #[serde(rename = "self")]
    to_self: bool,
    ack: bool,
    replay: Option<serde::de::IgnoredAny>,
    replication_ready: bool,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct PresenceConfig {
    #[serde(deserialize_with = "crate::json::scalar")]
    key: Value,
    /// Older clients do not say, and may use it.
    enabled: Option<bool>,
}

#[derive(Deserialize)]
#[serde(tag = "event", rename_all = "lowercase")]
enum Tracking {
    Track { payload: Option<Object> },
    Untrack,
}

impl Channel {
    /// Joins a channel with at most `room` subscriptions. On success, it replies to the request; on
    /// failure, the caller does.
    pub(super) async fn join(
        server: &Arc<Server>,
        outbox: &Outbox,
        socket_identity: &Arc<Identity>,
        stream: Option<&CancellationToken>,
        request: &Request,
        room: usize,
    ) -> Result<Self, Failure> {
        let name =
            request.topic.strip_prefix(PREFIX).filter(|_| request.topic.len() <= NAME_BYTES_MAX);
        let name = name.ok_or("a topic begins with `realtime:`, and has at most 255 bytes")?;

        let Join { config, access_token } = parse(request)?;
        let config = config.unwrap_or_default();
        let topic = Topic { name: name.to_owned(), is_private: config.private == Some(true) };
        let (broadcast, presence) =
            (config.broadcast.unwrap_or_default(), config.presence.unwrap_or_default());
        let requested = parse_subscriptions(config.postgres_changes.unwrap_or_default(), room)?;
        let id = rand::random();
        let (wants_presence, presence_key) = (presence.enabled != Some(false), presence.key_or(id));

        if broadcast.replay.is_some() {
            return Err("this server keeps no broadcasts, so it cannot replay them".into());
        }

        let identity = match access_token.filter(|token| !is_opaque_key(token)) {
            Some(token) => server.keys.verify(&token)?,
            None => Arc::clone(socket_identity),
        };

        let account = outbox.account();
        let [mut memory, mut requested_memory, mut subscriptions_memory, presence_memory] =
            [account; 4].map(Reservation::new);
        reserve_for(&mut memory, outbox, &identity, &topic, &presence_key)?;
        requested_memory.set(requested.iter().map(SubscriptionRequest::count_bytes).sum())?;

        let needs_database =
            topic.is_private || !requested.is_empty() || broadcast.replication_ready;
        let stream = needs_database.then(|| stream.ok_or(Failure::NoDatabase)).transpose()?;
        let checking = async {
            let rights = require_rights(server, &identity, &topic).await?;
            let memory = &mut subscriptions_memory;
            Ok((rights, Subscription::resolve_all(server, &identity, &requested, memory).await?))
        };
        let (rights, (subscriptions, problems)) =
            in_turn(outbox, stream, Box::pin(checking)).await?;

        let channel = Self {
            join_ref: request.join_ref.clone(),
            identity,
            stream: stream.cloned(),
            id,
            topic,
            server: Arc::clone(server),
            outbox: outbox.clone(),
            rights,
            broadcast,
            presence_key,
            wants_presence,
            subscriptions: subscriptions.into(),
            memory,
            _subscriptions_memory: subscriptions_memory,
            presence_memory,
        };
        channel.acknowledge_join(request, &requested, &problems);
        Ok(channel)
    }

    fn acknowledge_join(
        &self,
        request: &Request,
        requested: &[SubscriptionRequest],
        problems: &[String],
    ) {
        // The client learns the IDs from the reply, so the reply must come before any change. The
        // client may also act on the reply at once, so the channel must be in the hub before the
        // reply is sent. Both hold, because a socket's task writes nothing while it runs this
        // function.
        let response = json!({ "postgres_changes": requested });
        self.outbox.push(request.reply(self.outbox.version, Ok(response)));
        self.register();

        for problem in problems {
            self.notify("postgres_changes", "error", problem);
        }
        if !requested.is_empty() && problems.is_empty() {
            self.notify("postgres_changes", "ok", "Subscribed to PostgreSQL");
        }
        if self.broadcast.replication_ready {
            self.notify("system", "ok", "Replication connection established");
        }
    }

    fn register(&self) {
        let member = Member {
            outbox: self.outbox.clone(),
            gets_broadcasts: self.rights.broadcast.read,
            gets_presence: self.rights.presence.read && self.wants_presence,
        };
        let party = self.outbox.account().party().filter(|_| !self.subscriptions.is_empty());
        let subscriber = party.zip(self.stream.clone()).map(|(party, stream)| Subscriber {
            party,
            stream,
            outbox: self.outbox.clone(),
            topic: self.topic.clone(),
            identity: Arc::clone(&self.identity),
            subscriptions: Arc::clone(&self.subscriptions),
        });

        self.server.hub.join(self.id, &self.topic, member, subscriber);
    }

    pub(super) fn count_subscriptions(&self) -> usize {
        self.subscriptions.len()
    }

    /// Returns whether a request is for this channel, and not for an earlier one with its topic.
    pub(super) fn matches_join_ref(&self, request: &Request) -> bool {
        request.join_ref.is_null() || self.join_ref.is_null() || request.join_ref == self.join_ref
    }

    /// Handles a request. `Break` means that the channel has ended.
    pub(super) async fn handle(
        &mut self,
        request: &Request,
        broadcast: Option<Broadcast>,
        socket_identity: &Arc<Identity>,
    ) -> ControlFlow<()> {
        let (outcome, wants_reply) = match request.event.as_str() {
            "broadcast" => (self.send(request, broadcast), self.broadcast.ack),
            "presence" => (self.track(request), true),
            "access_token" => {
                if let Err(failure) = self.renew(request, socket_identity).await {
                    self.report_end(&failure);
                    return ControlFlow::Break(());
                }
                (Ok(()), true)
            }
            _ => (Err("this server does not know that event".to_owned()), true),
        };

        if wants_reply || outcome.is_err() {
            self.outbox.push(request.reply(self.outbox.version, outcome.map(|()| json!({}))));
        }
        ControlFlow::Continue(())
    }

    /// Tells the client why the channel ends. It joins again, as soon as it may.
    pub(super) fn report_end(&self, failure: &Failure) {
        let (topic, reason) = (format!("{PREFIX}{}", self.topic.name), failure.reason());
        self.notify("system", "error", reason);
        self.outbox.push(self.outbox.version.error(&self.join_ref, &topic, reason));
    }

    fn send(&self, request: &Request, binary: Option<Broadcast>) -> Result<(), String> {
        if !self.rights.broadcast.write {
            return Err("no policy lets you send to this private channel".to_owned());
        }

        let is_object = request.payload.get().starts_with('{');
        let broadcast =
            binary.or_else(|| is_object.then(|| Broadcast::Json(request.payload.clone())));
        let broadcast = broadcast.ok_or("a broadcast must be an object")?;

        let skipped = (!self.broadcast.to_self).then_some(self.id);
        self.server.hub.announce(&HubEvent::Broadcast(self.topic.clone(), broadcast), skipped);
        self.server.metrics.broadcasts.add(1);
        Ok(())
    }

    fn track(&mut self, request: &Request) -> Result<(), String> {
        if !self.rights.presence.write {
            return Err("no policy lets you be present in this private channel".to_owned());
        }
        if request.payload.get().len() > PRESENCE_BYTES_MAX {
            return Err(format!("a presence may have {PRESENCE_BYTES_MAX} bytes"));
        }

        let presence = match parse(request)? {
            Tracking::Untrack => None,
            Tracking::Track { payload } => {
                let mut meta = payload.map_or_default(|Object(members)| members);
                meta.insert("phx_ref".to_owned(), format!("{:x}", rand::random::<u64>()).into());
                let meta = serde_json::value::to_raw_value(&meta).map_err(|it| it.to_string())?;
                Some(Presence { key: self.presence_key.clone(), meta })
            }
        };
        let bytes = presence.as_ref().map_or(0, |it| it.key.len() + it.meta.get().len());
        self.presence_memory.set(PRESENCE_COPIES * bytes)?;

        self.wants_presence = true;
        self.register();
        self.server.hub.announce(&HubEvent::Presence(self.topic.clone(), self.id, presence), None);
        Ok(())
    }

    /// Continues with another token, which may be another user's.
    async fn renew(
        &mut self,
        request: &Request,
        socket_identity: &Arc<Identity>,
    ) -> Result<(), Failure> {
        let Some(token) = parse::<Join>(request)?.access_token else { return Ok(()) };
        // A client sends its key when its user signs out.
        let identity = if is_opaque_key(&token) {
            Arc::clone(socket_identity)
        } else {
            self.server.keys.verify(&token)?
        };
        reserve_for(&mut self.memory, &self.outbox, &identity, &self.topic, &self.presence_key)?;

        let checking = require_rights(&self.server, &identity, &self.topic);
        self.rights = in_turn(&self.outbox, self.stream.as_ref(), Box::pin(checking)).await?;
        self.identity = identity;
        self.register();
        if !self.rights.presence.write {
            self.server.hub.announce(&HubEvent::Presence(self.topic.clone(), self.id, None), None);
        }
        Ok(())
    }

    /// Sends an event for `channel.on('system', ...)`.
    fn notify(&self, extension: &str, status: &str, message: &str) {
        let payload = json!({
            "extension": extension, "status": status, "message": message,
            "channel": self.topic.name,
        });
        let event = self.outbox.version.event(&self.topic, "system", &payload.to_string());
        self.outbox.push(event);
    }
}

impl Drop for Channel {
    fn drop(&mut self) {
        self.server.hub.leave(self.id, &self.topic);
    }
}

impl PresenceConfig {
    fn key_or(self, id: Id) -> String {
        match self.key {
            Value::String(key) if !key.is_empty() => key.chars().take(NAME_BYTES_MAX).collect(),
            Value::Number(key) => key.to_string(),
            _ => format!("{id:x}"),
        }
    }
}

/// Reserves memory for a channel with this token. From now on, its socket counts for the token's
/// user.
fn reserve_for(
    memory: &mut Reservation,
    outbox: &Outbox,
    identity: &Identity,
    topic: &Topic,
    presence_key: &String,
) -> Result<(), &'static str> {
    if let Some(user) = &identity.user {
        outbox.account().move_to(user)?;
    }
    // The socket, the channel, the room and the subscriber each have the topic.
    let names = 4 * topic.name.len() + bytes_of(presence_key);
    memory.set(CHANNEL_BYTES + names + bytes_of(&identity.claims))
}

/// Checks a channel. One that needs the database waits for its party's turn, but only while its
/// `stream` lasts: the socket's other channels wait too.
async fn in_turn<T>(
    outbox: &Outbox,
    stream: Option<&CancellationToken>,
    checking: impl Future<Output = Result<T, Failure>>,
) -> Result<T, Failure> {
    let Some(stream) = stream else { return checking.await };
    let waiting = async {
        let _turn = outbox.account().take_turn().await?;
        checking.await
    };
    stream.run_until_cancelled(waiting).await.unwrap_or(Err(Failure::NoDatabase))
}

async fn require_rights(
    server: &Server,
    identity: &Identity,
    topic: &Topic,
) -> Result<Rights, Failure> {
    let rights = server.checkers.rights(identity, topic).await?;
    if rights.broadcast.read || rights.presence.read {
        return Ok(rights);
    }
    Err(format!("Unauthorized: no policy on realtime.messages lets you read {}", topic.name).into())
}

fn parse<'r, T: Deserialize<'r>>(request: &'r Request) -> Result<T, String> {
    serde_json::from_str(request.payload.get()).map_err(|error| explain(&request.event, &error))
}

fn parse_subscriptions(
    all: Vec<Box<RawValue>>,
    room: usize,
) -> Result<Vec<SubscriptionRequest>, String> {
    if all.len() > room {
        return Err("this socket has too many subscriptions to postgres_changes".to_owned());
    }
    let parsed: Result<_, _> = all.into_iter().map(|it| serde_json::from_str(it.get())).collect();
    parsed.map_err(|error| explain("phx_join", &error))
}

fn explain(event: &str, error: &serde_json::Error) -> String {
    // The error may quote the whole message, and its own `Display` ignores a precision.
    let why = error.to_string();
    format!("the payload of {event} is wrong: {why:.200}")
}

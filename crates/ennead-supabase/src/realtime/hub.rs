//! Tracks who is in which channel, and relays broadcasts and presence to clients and to the other
//! replicas.

use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use serde::{Deserialize, Serialize};
use serde_json::json;
use serde_json::value::RawValue;

use super::message::Message;
use super::outbox::Outbox;
use super::protocol::{Broadcast, Topic, Version};
use super::subscription::Subscriber;

/// Identifies a client's channel, or a link between replicas. It is random, and so unique among
/// all replicas.
pub(super) type Id = u64;

#[derive(Default)]
pub(super) struct Hub(Mutex<State>);

#[derive(Default)]
struct State {
    rooms: HashMap<Topic, Room>,
    subscribers: HashMap<Id, Arc<Subscriber>>,
    /// The replicas that listen to this one.
    peers: HashMap<Id, Outbox>,
}

#[derive(Default)]
struct Room {
    members: HashMap<Id, Member>,
    /// By channel, each with the link over which it came; `None` for this replica's clients.
    present: BTreeMap<Id, (Presence, Option<Id>)>,
}

pub(super) struct Member {
    pub(super) outbox: Outbox,
    pub(super) gets_broadcasts: bool,
    pub(super) gets_presence: bool,
}

/// What a client has passed to `track`.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Presence {
    pub(super) key: String,
    /// A JSON object, with a `phx_ref` that changes with its content.
    pub(super) meta: Box<RawValue>,
}

/// What a replica tells the others about its own clients.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum HubEvent {
    Broadcast(Topic, Broadcast),
    /// The presence of a channel, or its end.
    Presence(Topic, Id, Option<Presence>),
}

impl Hub {
    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Adds a channel, or changes what it gets.
    pub(super) fn join(&self, id: Id, topic: &Topic, member: Member, changes: Option<Subscriber>) {
        let mut state = self.state();
        if let Some(subscriber) = changes {
            state.subscribers.insert(id, Arc::new(subscriber));
        }

        let room = state.rooms.entry(topic.clone()).or_default();
        let had_presence = room.members.get(&id).is_some_and(|before| before.gets_presence);
        if member.gets_presence && !had_presence {
            let all = by_key(room.present.values().map(|(presence, _)| presence));
            member.outbox.push(member.outbox.version.event(topic, "presence_state", &all));
        }
        room.members.insert(id, member);
    }

    pub(super) fn leave(&self, id: Id, topic: &Topic) {
        let mut state = self.state();
        state.subscribers.remove(&id);
        let Some(room) = state.rooms.get_mut(topic) else { return };

        room.members.remove(&id);
        if room.present.contains_key(&id) {
            state.announce(&HubEvent::Presence(topic.clone(), id, None), None);
        }
        state.forget_if_empty(topic);
    }

    pub(super) fn count_subscribers(&self) -> usize {
        self.state().subscribers.len()
    }

    /// Returns the channels that want changed rows.
    pub(super) fn subscribers(&self) -> Vec<Arc<Subscriber>> {
        self.state().subscribers.values().cloned().collect()
    }

    /// Sends an event to the clients of all replicas, except for the channel `sender`.
    pub(super) fn announce(&self, event: &HubEvent, sender: Option<Id>) {
        self.state().announce(event, sender);
    }

    /// Sends an event only to this replica's clients. It comes from another replica's `link`, or
    /// else from the database.
    pub(super) fn deliver(&self, event: &HubEvent, link: Option<Id>) {
        self.state().deliver(event, None, link);
    }

    /// Ends the presence of all clients that were known over a link.
    pub(super) fn forget_link(&self, link: Id) {
        let mut state = self.state();
        let gone = state.presence_from(Some(link));
        for (topic, id, _) in gone {
            state.deliver(&HubEvent::Presence(topic, id, None), None, Some(link));
        }
    }

    /// Starts sending events to another replica, beginning with who is present here.
    pub(super) fn add_peer(&self, id: Id, outbox: Outbox) {
        let mut state = self.state();
        for (topic, id, presence) in state.presence_from(None) {
            outbox.push(HubEvent::Presence(topic, id, Some(presence)).encode());
        }
        state.peers.insert(id, outbox);
    }

    pub(super) fn remove_peer(&self, id: Id) {
        self.state().peers.remove(&id);
    }
}

impl State {
    fn announce(&mut self, event: &HubEvent, sender: Option<Id>) {
        self.deliver(event, sender, None);

        if !self.peers.is_empty() {
            let message = event.encode();
            self.peers.values().for_each(|peer| peer.push(message.clone()));
        }
    }

    fn deliver(&mut self, event: &HubEvent, sender: Option<Id>, link: Option<Id>) {
        match event {
            HubEvent::Broadcast(topic, broadcast) => {
                let Some(room) = self.rooms.get(topic) else { return };
                let wants = |id, member: &Member| member.gets_broadcasts && Some(id) != sender;
                room.send(wants, |version| broadcast.encode(version, topic));
            }
            HubEvent::Presence(topic, id, now) => {
                let room = self.rooms.entry(topic.clone()).or_default();
                let before = match now {
                    Some(presence) => room.present.insert(*id, (presence.clone(), link)),
                    None => room.present.remove(id),
                };

                // Given both in one diff, `realtime-js` 2.109 would keep the old presence too.
                let diff = |joins, leaves| format!(r#"{{"joins":{joins},"leaves":{leaves}}}"#);
                let leaves = before.map(|(it, _)| diff(by_key([]), by_key([&it])));
                let joins = now.as_ref().map(|it| diff(by_key([it]), by_key([])));
                for diff in leaves.into_iter().chain(joins) {
                    let encode = |it: Version| Some(it.event(topic, "presence_diff", &diff));
                    room.send(|_, member| member.gets_presence, encode);
                }
                self.forget_if_empty(topic);
            }
        }
    }

    fn presence_from(&self, link: Option<Id>) -> Vec<(Topic, Id, Presence)> {
        let mut found = Vec::new();
        for (topic, room) in &self.rooms {
            let present = room.present.iter().filter(|(_, (_, from))| *from == link);
            found.extend(present.map(|(id, (presence, _))| (topic.clone(), *id, presence.clone())));
        }
        found
    }

    fn forget_if_empty(&mut self, topic: &Topic) {
        let is_empty = |room: &Room| room.members.is_empty() && room.present.is_empty();
        if self.rooms.get(topic).is_some_and(is_empty) {
            self.rooms.remove(topic);
        }
    }
}

impl Room {
    /// Encodes a message once for each version of the protocol, and sends it to some members.
    fn send(
        &self,
        wants: impl Fn(Id, &Member) -> bool,
        encode: impl Fn(Version) -> Option<Message>,
    ) {
        for version in [Version::Objects, Version::Arrays] {
            let is_receiver =
                |(id, it): &(&Id, &Member)| it.outbox.version == version && wants(**id, it);
            let mut receivers = self.members.iter().filter(is_receiver).peekable();

            if let Some(message) = receivers.peek().and_then(|_| encode(version)) {
                receivers.for_each(|(_, member)| member.outbox.push(message.clone()));
            }
        }
    }
}

impl HubEvent {
    fn encode(&self) -> Message {
        // Unlike `json!`, this keeps a payload's numbers as they are.
        Message::text(serde_json::to_string(self).expect("all keys are strings"))
    }
}

/// Returns `{KEY: {"metas": [...]}}`.
fn by_key<'p>(all: impl IntoIterator<Item = &'p Presence>) -> String {
    let mut metas = BTreeMap::<&str, Vec<&str>>::new();
    for presence in all {
        metas.entry(&presence.key).or_default().push(presence.meta.get());
    }

    let member =
        |(key, all): (_, Vec<_>)| format!(r#"{}:{{"metas":[{}]}}"#, json!(key), all.join(","));
    format!("{{{}}}", metas.into_iter().map(member).collect::<Vec<_>>().join(","))
}

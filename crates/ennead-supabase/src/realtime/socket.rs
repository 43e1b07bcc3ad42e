//! One client's socket: its requests, its limits, and why it ends.

use std::collections::HashMap;
use std::hash::BuildHasher as _;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use ennead_host::clock::{self, Stopwatch};
use futures::{SinkExt as _, Stream, StreamExt as _};
use hyper::upgrade::Upgraded;
use hyper_util::rt::TokioIo;
use serde_json::json;
use tokio::sync::watch;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::protocol::CloseFrame;
use tokio_tungstenite::tungstenite::protocol::frame::coding::CloseCode;
use tokio_tungstenite::tungstenite::{Error, Message};
use tokio_util::sync::CancellationToken;

use super::Server;
use super::channel::Channel;
use super::metered::Metered;
use super::outbox::{CLIENT_BYTES_MAX, Outbox};
use super::protocol::{Broadcast, Request, Version};
use super::subscription::Failure;
use super::token::{EXPIRED, Identity};

pub(super) const MESSAGE_BYTES_MAX: usize = 256 << 10;
const CHANNELS_MAX: usize = 100;
const SUBSCRIPTIONS_MAX: usize = 200;
/// What a client may send in a second. The rest waits in its connection.
const MESSAGES_PER_SECOND: usize = 100;
const BYTES_PER_SECOND: usize = 1 << 20;
/// Clients send a heartbeat every 25 s, but a browser slows down the timers of hidden tabs.
const SILENCE_MAX: Duration = Duration::from_mins(3);
/// Clients try to join a failed channel again at least every 10 s.
const REJOIN_MAX: Duration = Duration::from_secs(15);
const CLOSE_MAX: Duration = Duration::from_secs(2);

pub(super) type WebSocket = WebSocketStream<Metered<TokioIo<Upgraded>>>;

/// The code and the reason that the client gets. Clients reconnect after any code but 1000.
type Ending = (CloseCode, &'static str);

struct Client {
    server: Arc<Server>,
    outbox: Outbox,
    /// From the API key. It applies to channels without a token.
    identity: Arc<Identity>,
    /// By the topic's full name.
    channels: HashMap<String, Channel>,
    /// This socket's branch of the stream of changes. It is cancelled when the client misses one.
    stream: Option<CancellationToken>,
    /// The topics that have failed, until the client joins or leaves them. They are hashes,
    /// because no quota counts this memory.
    failed: HashMap<u64, Stopwatch>,
    /// When the first of the client's tokens expires, in seconds since 1970.
    expiry: watch::Sender<i64>,
}

/// Serves a client until one side ends the socket.
pub(super) async fn serve(
    server: Arc<Server>,
    socket: WebSocket,
    version: Version,
    identity: Arc<Identity>,
) {
    let unparsed = Arc::clone(&socket.get_ref().unparsed);
    let account = Arc::clone(&socket.get_ref().account);
    let (mut sink, messages) = socket.split();
    let mut messages = messages.inspect(|message| {
        // A ping may come between the frames of a message.
        if matches!(message, Ok(Message::Text(_) | Message::Binary(_))) {
            unparsed.store(0, Relaxed);
        }
    });

    let (outbox, writer) = Outbox::new(version, CLIENT_BYTES_MAX, Arc::clone(&account));
    let (expiry, expires) = watch::channel(identity.expires_s);
    let mut client = Client {
        server,
        outbox,
        identity,
        channels: HashMap::new(),
        stream: None,
        failed: HashMap::new(),
        expiry,
    };

    let metrics = &Arc::clone(&client.server).metrics;
    // A token of its own, so that sockets share no lock.
    let stop = client.server.stop.child_token();
    let (code, reason) = tokio::select! {
        biased;
        () = stop.cancelled() => (CloseCode::Restart, "this replica is stopping; connect again"),
        () = expired(expires) => (CloseCode::Policy, EXPIRED),
        () = account.evicted.cancelled() => {
            metrics.cut_off.add(1);
            (CloseCode::Again, "the server is short of memory, and this socket used the most; use fewer channels")
        }
        written = writer.run(&mut sink) => {
            metrics.cut_off.add(usize::from(written.is_ok()));
            (CloseCode::Again, "messages could not be delivered in time; connect again")
        }
        ending = client.read(&mut messages) => ending,
    };
    drop(client);

    let closing = async {
        let frame = CloseFrame { code, reason: reason.into() };
        // If the client has closed first, this fails, and `close` sends the answer.
        let _ = sink.send(Message::Close(Some(frame))).await;
        sink.close().await
    };
    clock::timeout(CLOSE_MAX, closing).await;
}

async fn expired(mut expires: watch::Receiver<i64>) {
    loop {
        let expires_ms = expires.borrow_and_update().saturating_mul(1000);
        let Ok(remaining_ms @ 1..) =
            u64::try_from(expires_ms.saturating_sub(clock::now().as_millisecond()))
        else {
            return;
        };

        // The wall clock may jump, so each wait is capped.
        let wait = Duration::from_millis(remaining_ms).min(SILENCE_MAX);
        clock::timeout(wait, expires.changed()).await;
    }
}

impl Client {
    async fn read(
        &mut self,
        messages: &mut (impl Stream<Item = Result<Message, Error>> + Unpin),
    ) -> Ending {
        let mut rate = Rate::new();
        loop {
            let message = match clock::timeout(SILENCE_MAX, self.next_message(messages)).await {
                Some(Some(Ok(message))) => message,
                Some(Some(Err(Error::Capacity(_)))) => {
                    return (CloseCode::Size, "a message may have 256 KiB");
                }
                Some(_) => return (CloseCode::Away, "the connection has ended"),
                None => return (CloseCode::Away, "no heartbeat has arrived"),
            };
            rate.admit(message.len()).await;

            let parsed = match &message {
                Message::Text(text) => serde_json::from_str(text).ok().map(|it| (it, None)),
                Message::Binary(bytes) => {
                    Request::parse_binary(bytes).map(|(request, it)| (request, Some(it)))
                }
                _ => continue,
            };
            let Some((request, broadcast)) = parsed.filter(|it: &(Request, _)| it.0.is_plain())
            else {
                return (CloseCode::Invalid, "this is not a channel message");
            };

            // Boxed, so that idle sockets, which are the majority, need no memory for this future.
            Box::pin(self.handle(&request, broadcast)).await;
            self.update_expiry();
            if self.needs_new_socket() {
                return (CloseCode::Restart, "changes are missing; connect again");
            }
        }
    }

    fn note_failure(&mut self, topic: &str) {
        if self.failed.len() < CHANNELS_MAX {
            self.failed.insert(self.channels.hasher().hash_one(topic), Stopwatch::start());
        }
    }

    /// Returns whether a failed channel will return only on another socket: because only another
    /// replica has changes, or because the client does not join again, like Python's 2.4.
    fn needs_new_socket(&self) -> bool {
        let Some(longest) = self.failed.values().map(Stopwatch::elapsed).max() else {
            return false;
        };
        if self.server.has_stream() {
            longest > REJOIN_MAX
        } else {
            self.server.peers.is_any_ahead()
        }
    }

    /// Waits for a message. If the stream of changes ends first, so do the channels that need it.
    async fn next_message<M>(
        &mut self,
        messages: &mut (impl Stream<Item = M> + Unpin),
    ) -> Option<M> {
        if let Some(stream) = &self.stream {
            tokio::select! {
                biased;
                () = stream.cancelled() => {}
                message = messages.next() => return message,
            }

            self.stream = None;
            let ended: Vec<_> = self.channels.extract_if(|_, it| it.stream.is_some()).collect();
            for (topic, channel) in ended {
                channel.report_end(&Failure::NoDatabase);
                self.note_failure(&topic);
            }
            self.update_expiry();
        }
        messages.next().await
    }

    fn update_expiry(&self) {
        let tokens = self.channels.values().map(|channel| channel.identity.expires_s);
        self.expiry.send_replace(tokens.fold(self.identity.expires_s, i64::min));
    }

    async fn handle(&mut self, request: &Request, broadcast: Option<Broadcast>) {
        if ["phx_join", "phx_leave"].contains(&request.event.as_str()) {
            self.failed.remove(&self.channels.hasher().hash_one(request.topic.as_str()));
        }

        match request.event.as_str() {
            "heartbeat" => {}
            "phx_join" => {
                if let Err(failure) = self.join(request).await {
                    self.refuse_join(request, &failure);
                }
                return;
            }
            "phx_leave" => {
                // The client may have joined again since.
                let is_current = |channel: &Channel| channel.matches_join_ref(request);
                if self.channels.get(&request.topic).is_some_and(is_current) {
                    self.channels.remove(&request.topic);
                }
            }
            _ => return self.pass_on(request, broadcast).await,
        }
        self.outbox.push(request.reply(self.outbox.version, Ok(json!({}))));
    }

    fn refuse_join(&mut self, request: &Request, failure: &Failure) {
        let (version, reason) = (self.outbox.version, failure.reason());
        self.outbox.push(request.reply(version, Err(reason.to_owned())));

        // Older clients try again only after this event.
        if matches!(failure, Failure::NoDatabase) {
            self.outbox.push(version.error(&request.join_ref, &request.topic, reason));
            self.note_failure(&request.topic);
        }
    }

    async fn join(&mut self, request: &Request) -> Result<(), Failure> {
        self.channels.remove(&request.topic);
        if self.channels.len() >= CHANNELS_MAX {
            return Err(format!("a socket may have {CHANNELS_MAX} channels").into());
        }
        if self.stream.is_none() {
            self.stream = self.server.stream.borrow().as_ref().map(CancellationToken::child_token);
        }

        let used: usize = self.channels.values().map(Channel::count_subscriptions).sum();
        let room = SUBSCRIPTIONS_MAX.saturating_sub(used);
        let stream = self.stream.as_ref();
        let channel =
            Channel::join(&self.server, &self.outbox, &self.identity, stream, request, room);
        self.channels.insert(request.topic.clone(), channel.await?);
        Ok(())
    }

    /// Gives a request to its channel.
    async fn pass_on(&mut self, request: &Request, broadcast: Option<Broadcast>) {
        // In a binary message, `realtime-js` garbles a topic that is not Latin-1.
        let by_join = || self.channels.iter().find(|(_, it)| it.join_ref == request.join_ref);
        let found = self.channels.get_key_value(&request.topic);
        let found = found.or_else(|| broadcast.as_ref().and_then(|_| by_join()));
        let topic = found.map_or_default(|(topic, _)| topic.clone());

        let Some(channel) = self.channels.get_mut(&topic) else {
            let refusal = Err("join the channel first".to_owned());
            return self.outbox.push(request.reply(self.outbox.version, refusal));
        };
        if channel.handle(request, broadcast, &self.identity).await.is_break() {
            self.channels.remove(&topic);
            self.note_failure(&topic);
        }
    }
}

/// What a client has sent in the current second.
struct Rate {
    since: Stopwatch,
    messages: usize,
    bytes: usize,
}

impl Rate {
    fn new() -> Self {
        Self { since: Stopwatch::start(), messages: 0, bytes: 0 }
    }

    /// Waits until the client may send another message.
    async fn admit(&mut self, bytes: usize) {
        let remaining = Duration::from_secs(1).saturating_sub(self.since.elapsed());
        if remaining.is_zero() {
            *self = Self::new();
        } else if self.messages >= MESSAGES_PER_SECOND || self.bytes >= BYTES_PER_SECOND {
            clock::pause_for(remaining).await;
            *self = Self::new();
        }

        self.messages += 1;
        self.bytes += bytes;
    }
}

//! Limits the memory that a replica keeps for clients: for their channels, filters, presence and
//! large requests. Messages that wait for them have their own limits, in `outbox.rs`.
//!
//! Where a quota is shared, the socket that has the most of it makes room for a smaller one. So
//! nobody is kept out by those who came first.

use std::collections::{BTreeSet, HashMap};
use std::net::{IpAddr, Ipv6Addr};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::sync::OwnedMutexGuard;
use tokio_util::sync::CancellationToken;

const SOCKET_BYTES_MAX: usize = 4 << 20;
const PARTY_BYTES_MAX: usize = 32 << 20;
/// The rest of the application's default `memory_mib` is for sockets and waiting messages.
pub(super) const ALL_BYTES_MAX: usize = 160 << 20;

const SOCKET_IS_FULL: &str = "a socket may use 4 MiB; use fewer channels, filters or presences";
const PARTY_IS_FULL: &str = "a user or address may use 32 MiB; close some of your sockets";
const REPLICA_IS_FULL: &str = "this replica has no memory left; use fewer channels or filters";

/// Those who share quotas: the sockets of one user, or those without a user from one address.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Party(Arc<str>);

#[derive(Clone, Default)]
pub(super) struct Budget(Arc<Mutex<Ledger>>);

/// What one socket, or one HTTP request, uses of the budget.
pub(super) struct Account {
    budget: Budget,
    id: u64,
    /// Cancelled when it must end to make room. Its memory counts as free from then on.
    pub(super) evicted: CancellationToken,
}

/// Memory that counts for an account until this is dropped.
pub(super) struct Reservation {
    account: Arc<Account>,
    bytes: usize,
}

#[derive(Default)]
struct Ledger {
    last_id: u64,
    accounts: HashMap<u64, Entry>,
    parties: HashMap<Party, (Pool, Arc<tokio::sync::Mutex<()>>)>,
    all: Pool,
}

#[derive(Clone)]
struct Entry {
    party: Party,
    bytes: usize,
    evicted: CancellationToken,
}

/// Accounts that share a quota.
#[derive(Default)]
struct Pool {
    bytes: usize,
    /// The bytes and the ID of each.
    by_size: BTreeSet<(usize, u64)>,
}

impl Party {
    pub(super) fn user(subject: &str) -> Self {
        Self(format!("user {subject}").into())
    }

    /// As for the load balancer's `requests_max`, a /64 network of IPv6 is one address.
    pub(super) fn address(address: IpAddr) -> Self {
        let address = match address.to_canonical() {
            IpAddr::V6(address) => Ipv6Addr::from_bits(address.to_bits() >> 64 << 64).into(),
            address @ IpAddr::V4(_) => address,
        };
        Self(address.to_string().into())
    }
}

impl Budget {
    fn ledger(&self) -> MutexGuard<'_, Ledger> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn open(&self, party: Party) -> Arc<Account> {
        let (mut ledger, evicted) = (self.ledger(), CancellationToken::new());
        ledger.last_id += 1;
        let id = ledger.last_id;
        ledger.insert(id, Entry { party, bytes: 0, evicted: evicted.clone() });
        Arc::new(Account { budget: self.clone(), id, evicted })
    }

    pub(super) fn used_bytes(&self) -> usize {
        self.ledger().all.bytes
    }
}

impl Account {
    /// Returns its party; `None` once it is evicted.
    pub(super) fn party(&self) -> Option<Party> {
        self.budget.ledger().accounts.get(&self.id).map(|entry| entry.party.clone())
    }

    /// Moves it to another party, unless that has no room. Clients connect with the public key, and
    /// name their user only when they join a channel.
    pub(super) fn move_to(&self, party: &Party) -> Result<(), &'static str> {
        self.budget.ledger().update(self.id, |entry| entry.party = party.clone())
    }

    /// Waits until no other socket of its party has a turn. With that, a party with many sockets
    /// has only one place in the queue for the database, and keeps only one thread busy.
    pub(super) async fn take_turn(&self) -> Result<OwnedMutexGuard<()>, &'static str> {
        let find = |party| Some(Arc::clone(&self.budget.ledger().parties.get(&party)?.1));
        let turn = self.party().and_then(find).ok_or(REPLICA_IS_FULL)?;
        Ok(turn.lock_owned().await)
    }
}

impl Drop for Account {
    fn drop(&mut self) {
        self.budget.ledger().remove(self.id);
    }
}

impl Reservation {
    pub(super) fn new(account: &Arc<Account>) -> Self {
        Self { account: Arc::clone(account), bytes: 0 }
    }

    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Changes the amount. The error says which quota has no room for it.
    pub(super) fn set(&mut self, bytes: usize) -> Result<(), &'static str> {
        let change = |entry: &mut Entry| entry.bytes = entry.bytes - self.bytes + bytes;
        self.account.budget.ledger().update(self.account.id, change)?;
        self.bytes = bytes;
        Ok(())
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        // It fails only for an evicted account, which no longer counts.
        let _ = self.set(0);
    }
}

impl Ledger {
    fn update(&mut self, id: u64, change: impl FnOnce(&mut Entry)) -> Result<(), &'static str> {
        let before = self.accounts.get(&id).ok_or(REPLICA_IS_FULL)?.clone();
        let mut after = before.clone();
        change(&mut after);
        if after.bytes > SOCKET_BYTES_MAX {
            return Err(SOCKET_IS_FULL);
        }

        self.insert(id, after.clone());
        let outcome = self.make_room(&after);
        if outcome.is_err() {
            self.insert(id, before);
        }
        outcome
    }

    /// Evicts accounts that are larger than `entry`, until all quotas hold.
    fn make_room(&mut self, entry: &Entry) -> Result<(), &'static str> {
        loop {
            let (pool, refusal) = match self.parties.get(&entry.party) {
                Some((own, _)) if own.bytes > PARTY_BYTES_MAX => (own, PARTY_IS_FULL),
                _ if self.all.bytes > ALL_BYTES_MAX => (&self.all, REPLICA_IS_FULL),
                _ => return Ok(()),
            };

            let larger = pool.by_size.last().filter(|(bytes, _)| *bytes > entry.bytes);
            let (_, id) = *larger.ok_or(refusal)?;
            if let Some(largest) = self.remove(id) {
                largest.evicted.cancel();
            }
        }
    }

    /// Adds or replaces an account's entry.
    fn insert(&mut self, id: u64, entry: Entry) {
        // A party's turn must outlast the replacement of its only account.
        let turn = self.parties.get(&entry.party).map(|(_, turn)| Arc::clone(turn));
        self.remove(id);

        let new = || (Pool::default(), turn.unwrap_or_default());
        let (own, _) = self.parties.entry(entry.party.clone()).or_insert_with(new);
        for pool in [own, &mut self.all] {
            pool.bytes += entry.bytes;
            pool.by_size.insert((entry.bytes, id));
        }
        self.accounts.insert(id, entry);
    }

    fn remove(&mut self, id: u64) -> Option<Entry> {
        let entry = self.accounts.remove(&id)?;
        let (own, _) = self.parties.get_mut(&entry.party)?;
        for pool in [&mut *own, &mut self.all] {
            pool.bytes -= entry.bytes;
            pool.by_size.remove(&(entry.bytes, id));
        }

        if own.by_size.is_empty() {
            self.parties.remove(&entry.party);
        }
        Some(entry)
    }
}

/// Returns the memory of a text, with what the allocator adds.
pub(super) fn bytes_of(text: &String) -> usize {
    size_of::<String>() + (text.capacity() + 8).next_multiple_of(16).max(32)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_largest_socket_makes_room_in_its_party_and_in_the_replica() {
        let budget = Budget::default();
        let open = |user: usize, bytes| {
            let mut memory = Reservation::new(&budget.open(Party::user(&user.to_string())));
            memory.set(bytes).map(|()| memory)
        };
        let evicted =
            |all: &[Reservation]| all.iter().filter(|it| it.account.evicted.is_cancelled()).count();
        let fill = |user| (0..8).map(move |_| open(user, SOCKET_BYTES_MAX).unwrap());

        assert_eq!(open(0, SOCKET_BYTES_MAX + 1).err(), Some(SOCKET_IS_FULL));
        let mut large: Vec<Reservation> = (0..5).flat_map(fill).collect();
        assert_eq!(open(0, SOCKET_BYTES_MAX).err(), Some(PARTY_IS_FULL));
        assert_eq!(open(9, SOCKET_BYTES_MAX).err(), Some(REPLICA_IS_FULL));
        assert_eq!((evicted(&large), budget.used_bytes()), (0, ALL_BYTES_MAX));

        let small = [open(9, 1).unwrap(), open(0, 1).unwrap()];
        assert_eq!((evicted(&large), evicted(&large[..8]), evicted(&small)), (2, 1, 0));
        large.clear();
        assert_eq!(budget.used_bytes(), 2);
    }
}

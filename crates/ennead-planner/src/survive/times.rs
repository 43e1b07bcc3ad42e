//! Computes how long services take to recover, as sums of terms that are derived from the settings.

use ennead_model::entry::{DNS_DELAY_S, MEMBER_LEASE_S};
use serde::Serialize;

use super::layout::Settings;

/// Maximum interval between etcd's checks for expired leases, in milliseconds. Source: etcd 3.5,
/// lessor.
const LEASE_TICK_MS: u32 = 500;
/// Patroni's timeout for responses of other instances in the leader race, in milliseconds. Source:
/// Patroni 4.0, `fetch_nodes_statuses`.
const RACE_TIMEOUT_MS: u32 = 2000;
/// Maximum expected duration of a promotion, in milliseconds. It takes longer if the replica still
/// has much WAL to replay. Source: the breakdown of failover times in Pigsty's documentation.
const PROMOTE_MS: u32 = 2000;

/// HAProxy's check interval for a healthy instance, in milliseconds. Source of this and the next
/// five constants: the template `haproxy.cfg`; a test compares them.
pub(super) const CHECK_MS: u32 = 1000;
/// HAProxy's check interval for an instance whose state is changing, in milliseconds.
pub(super) const CHECK_FAST_MS: u32 = 500;
/// HAProxy's check interval for an instance that is down, in milliseconds.
pub(super) const CHECK_DOWN_MS: u32 = 1000;
/// HAProxy's timeout for a check, in milliseconds.
pub(super) const CHECK_TIMEOUT_MS: u32 = 2000;
/// Number of failed checks after which HAProxy removes an instance.
pub(super) const FALL: u32 = 2;
/// Number of successful checks after which HAProxy adds an instance again.
pub(super) const RISE: u32 = 1;
/// Seconds after which PostgreSQL drops a silent replica. Source: the template `config.yml`,
/// `wal_sender_timeout`.
pub(super) const SENDER_TIMEOUT_S: u32 = 10;

/// Minimum and maximum time that the cloud takes to move an address to another server or to change
/// a DNS record, in milliseconds. An estimate: users report one to five seconds.
const CLOUD_MS: [u32; 2] = [1000, 5000];
/// Number of missed advertisements after which another node takes over an address. Source: RFC
/// 5798, 6.1, Master_Down_Interval, which adds a skew of at most one interval.
const ADVERTS_MISSED: u32 = 3;
/// Keepalived's advertisement interval, in milliseconds. Source: the template `keepalived.conf`,
/// `advert_int`.
const ADVERT_MS: u32 = 500;
/// Maximum time that a standby checks an address before it takes it, in milliseconds. Source:
/// `ennead node entry`.
const STANDBY_CHECKS_MS: u32 = 3000;
/// Number of failed checks after which a site's address is removed from a DNS name. Source:
/// `ennead node entry`.
const NAME_FALL: u32 = 3;
/// Upper limit for the time between two of these checks, in seconds. `ennead node entry` checks
/// about every 5 s.
const NAME_CHECK_S: u32 = 10;

/// One part of a time.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Term {
    /// What happens in this time.
    pub what: &'static str,
    /// The settings that determine it, with their values.
    pub from: String,
    /// Minimum, milliseconds.
    pub least_ms: u32,
    /// Maximum, milliseconds.
    pub most_ms: u32,
}

/// A recovery time and its parts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Formula {
    /// What takes this long.
    pub of: &'static str,
    /// Its parts, one after another.
    pub terms: Vec<Term>,
}

impl Formula {
    /// Returns the minimum in whole seconds, rounded down.
    #[must_use]
    pub fn least_s(&self) -> u32 {
        self.sum(|term| term.least_ms) / 1000
    }

    /// Returns the maximum in whole seconds, rounded up.
    #[must_use]
    pub fn most_s(&self) -> u32 {
        self.sum(|term| term.most_ms).div_ceil(1000)
    }

    fn sum(&self, of: impl Fn(&Term) -> u32) -> u32 {
        self.terms.iter().map(of).fold(0, u32::saturating_add)
    }
}

/// Circumstances of a failover that change its duration.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Circumstances {
    /// Whether a voter is lost too, which may be etcd's leader.
    pub(super) voter: bool,
    /// Whether another instance of PostgreSQL is lost too.
    pub(super) instance: bool,
    /// Whether enough guards are left to switch the primary off and revoke its lease.
    pub(super) guarded: bool,
}

/// Returns the time until a replica has taken over.
#[must_use]
pub(super) fn takeover(settings: &Settings, circumstances: Circumstances) -> Formula {
    if circumstances.guarded {
        return fence(settings, circumstances);
    }

    let ttl = seconds(settings.ttl_s);
    let mut terms = Vec::new();
    if circumstances.voter {
        terms.push(election(settings));
        terms.push(Term {
            what: "leases are renewed in full by etcd's new leader",
            from: format!(
                "ttl {} s + election timeout {} ms",
                settings.ttl_s, settings.election_ms
            ),
            least_ms: ttl,
            most_ms: ttl.saturating_add(settings.election_ms),
        });
    } else {
        let from = format!("ttl {} s, loop_wait {} s", settings.ttl_s, settings.loop_wait_s);
        terms.push(Term {
            what: "the rest of the primary's lease",
            from,
            least_ms: ttl.saturating_sub(seconds(settings.loop_wait_s)),
            most_ms: ttl,
        });
    }

    terms.push(fixed("etcd notices that the lease has expired", 0, LEASE_TICK_MS, "etcd"));
    if circumstances.instance {
        let what = "the race for the lock waits for the other lost instance";
        terms.push(fixed(what, 0, RACE_TIMEOUT_MS, "Patroni"));
    }
    terms.extend([promotion(), mark_up()]);

    let of = match (circumstances.voter, circumstances.instance) {
        (false, false) => "a replica takes over",
        (true, false) => "a replica takes over after the loss of the primary and a voter",
        (false, true) => "a replica takes over after the loss of the primary and another instance",
        (true, true) => {
            "a replica takes over after the loss of the primary, another instance and a voter"
        }
    };
    Formula { of, terms }
}

/// Returns the time until a replica has taken over from a primary that the guards switched off.
fn fence(settings: &Settings, circumstances: Circumstances) -> Formula {
    let mut terms = Vec::new();
    if circumstances.voter {
        terms.push(election(settings));
    }
    if circumstances.instance {
        terms.push(Term {
            what: "the lost leader of the guards is replaced",
            from: "the guards' lease".to_owned(),
            least_ms: 0,
            most_ms: settings.guard_lease_ms,
        });
    }

    let [least_ms, most_ms] = settings.silent_ms;
    terms.push(Term {
        what: "the guards agree that the primary is dead",
        from: "probe_every_ms, misses, domain_patience_ms".to_owned(),
        least_ms,
        most_ms,
    });

    terms.extend([cloud("the cloud switches its server off"), promotion(), mark_up()]);
    let of = if circumstances.instance {
        "a replica takes over with the guard after the loss of the primary and another instance"
    } else {
        "a replica takes over with the guard"
    };
    Formula { of, terms }
}

/// Returns the time until commits continue after the loss of replicas that had to confirm them.
#[must_use]
pub(super) fn stall(settings: &Settings) -> Formula {
    // A replica is dropped when its connection times out or its lease in etcd expires.
    let silent = SENDER_TIMEOUT_S.min(settings.ttl_s);
    let from = format!("wal_sender_timeout {SENDER_TIMEOUT_S} s, ttl {} s", settings.ttl_s);
    let terms = vec![
        Term { what: "a silent replica is dropped", from, least_ms: 0, most_ms: seconds(silent) },
        patroni_loop(settings),
    ];
    Formula { of: "commits continue without lost replicas", terms }
}

/// Returns the time until load balancers remove a lost instance.
#[must_use]
pub(super) fn mark_down() -> Formula {
    let fast = CHECK_FAST_MS * (FALL - 1);
    let term = Term {
        what: "load balancers mark an instance as down",
        from: format!(
            "inter {CHECK_MS} ms + (fall {FALL} - 1) x fastinter {CHECK_FAST_MS} ms, \
             timeout {CHECK_TIMEOUT_MS} ms"
        ),
        least_ms: fast,
        most_ms: CHECK_MS + fast + CHECK_TIMEOUT_MS * FALL,
    };
    Formula { of: "readers of a lost replica are moved", terms: vec![term] }
}

/// Returns the time until etcd has a leader again.
#[must_use]
pub(super) fn elect(settings: &Settings) -> Formula {
    Formula { of: "etcd has a leader again", terms: vec![election(settings)] }
}

/// Returns the time of a planned switchover.
#[must_use]
pub(super) fn switchover() -> Formula {
    // Source of both: `docs/reference/measurements.md#switchovers`.
    let transactions = fixed("open transactions end", 0, 3000, "the poolers");
    let handover = fixed("the primary hands its lease over", 2000, 2000, "Patroni");
    let terms = vec![transactions, handover, promotion(), mark_up()];
    Formula { of: "a planned switchover", terms }
}

/// Returns the time until a primary that had stepped down accepts writes again.
#[must_use]
pub(super) fn resume(settings: &Settings) -> Formula {
    let terms = vec![patroni_loop(settings), promotion(), mark_up()];
    Formula { of: "a former primary resumes its role", terms }
}

/// Returns the time until another node of a site holds an entry's address.
#[must_use]
pub(super) fn address_failover() -> Formula {
    let missed = ADVERT_MS * ADVERTS_MISSED;
    let silence = Term {
        what: "Keepalived hears nothing from the holder",
        from: format!(
            "{ADVERTS_MISSED} x advert_int {ADVERT_MS} ms and a skew of at most one more"
        ),
        least_ms: missed,
        most_ms: missed + ADVERT_MS,
    };
    let of = "an entry's address goes to another node of its site";
    let terms = vec![silence, cloud("the cloud assigns the address to another server")];
    Formula { of, terms }
}

/// Returns the time until a standby in another site holds an entry's address. `voter` says whether
/// a voter is lost too.
#[must_use]
pub(super) fn standby_failover(settings: &Settings, voter: bool) -> Formula {
    let mut terms: Vec<Term> = voter.then(|| election(settings)).into_iter().collect();
    terms.extend([
        fixed("the site's lease on the address ends", 0, seconds(MEMBER_LEASE_S), "ennead"),
        fixed("a standby checks the address", 0, STANDBY_CHECKS_MS, "ennead"),
        cloud("the cloud assigns the address to another server"),
    ]);
    Formula { of: "an entry's address goes to another site of its network zone", terms }
}

/// Returns the time until users of a lost site reach another one, through a DNS name with this TTL.
#[must_use]
pub(super) fn dns_failover(ttl_s: u32) -> Formula {
    let checks = Term {
        what: "checks of the site's address fail",
        from: format!("{NAME_FALL} checks, one every {NAME_CHECK_S} s"),
        least_ms: seconds(NAME_CHECK_S * (NAME_FALL - 1)),
        most_ms: seconds(NAME_CHECK_S * NAME_FALL),
    };
    let published = Term {
        what: "the cloud's name servers get the change",
        from: "an estimate".to_owned(),
        least_ms: 0,
        most_ms: seconds(DNS_DELAY_S),
    };
    let cached = Term {
        what: "resolvers forget the old addresses",
        from: format!("ttl_s {ttl_s}"),
        least_ms: 0,
        most_ms: seconds(ttl_s),
    };

    let terms = vec![checks, cloud("the cloud changes the record"), published, cached];
    Formula { of: "users of a lost site reach another one by name", terms }
}

fn cloud(what: &'static str) -> Term {
    let [least_ms, most_ms] = CLOUD_MS;
    Term { what, from: "an estimate".to_owned(), least_ms, most_ms }
}

/// Returns the formulas for all recovery times.
#[must_use]
pub fn explain(settings: &Settings, guarded: bool) -> Vec<Formula> {
    let takeovers = [(false, false), (true, false), (false, true), (true, true)];
    let mut formulas: Vec<_> = takeovers
        .into_iter()
        .map(|(voter, instance)| Circumstances { voter, instance, guarded: false })
        .map(|circumstances| takeover(settings, circumstances))
        .collect();

    if guarded {
        let with = |instance| Circumstances { voter: true, instance, guarded };
        formulas.extend([false, true].map(|instance| takeover(settings, with(instance))));
    }

    formulas.extend([
        stall(settings),
        mark_down(),
        elect(settings),
        switchover(),
        resume(settings),
    ]);
    formulas
}

fn election(settings: &Settings) -> Term {
    Term {
        what: "etcd elects a new leader",
        from: format!("one to two election timeouts of {} ms", settings.election_ms),
        least_ms: settings.election_ms,
        most_ms: settings.election_ms.saturating_mul(2),
    }
}

fn promotion() -> Term {
    fixed("promotion", 0, PROMOTE_MS, "PostgreSQL")
}

fn patroni_loop(settings: &Settings) -> Term {
    Term {
        what: "Patroni's next loop",
        from: format!("loop_wait {} s", settings.loop_wait_s),
        least_ms: 0,
        most_ms: seconds(settings.loop_wait_s),
    }
}

fn mark_up() -> Term {
    let again = CHECK_FAST_MS * (RISE - 1);
    Term {
        what: "load balancers find the new primary",
        from: format!(
            "downinter {CHECK_DOWN_MS} ms + (rise {RISE} - 1) x fastinter {CHECK_FAST_MS} ms"
        ),
        least_ms: again,
        most_ms: again + CHECK_DOWN_MS,
    }
}

fn fixed(what: &'static str, least_ms: u32, most_ms: u32, whose: &str) -> Term {
    Term { what, from: format!("fixed in {whose}"), least_ms, most_ms }
}

fn seconds(seconds: u32) -> u32 {
    seconds.saturating_mul(1000)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_default_settings_give_these_times() {
        let settings = Settings::of(&ennead_components::Options::default());
        let range = |formula: Formula| (formula.least_s(), formula.most_s());
        let alone = Circumstances { voter: false, instance: false, guarded: false };
        assert_eq!(range(takeover(&settings, alone)), (18, 24));
        let voter = Circumstances { voter: true, ..alone };
        assert_eq!(range(takeover(&settings, voter)), (21, 27));
        assert_eq!(range(takeover(&settings, Circumstances { instance: true, ..voter })), (21, 29));

        // Detection takes 1.2 to 3.5 s, the cloud 1 to 5 s, promotion and checks 0 to 3 s.
        assert_eq!(range(takeover(&settings, Circumstances { guarded: true, ..alone })), (2, 12));
        assert_eq!(range(stall(&settings)), (0, 12));
        assert_eq!(range(mark_down()), (0, 6));
        assert_eq!(range(elect(&settings)), (1, 2));
        assert_eq!(range(switchover()), (2, 8));

        // Keepalived takes 1.5 to 2 s, the cloud 1 to 5 s.
        assert_eq!(range(address_failover()), (2, 7));
        // Three checks at intervals of 10 s, 5 s for the cloud, and the TTL.
        assert_eq!(range(dns_failover(60)), (21, 125));
        assert_eq!(range(dns_failover(300)), (21, 365));
    }

    #[test]
    fn the_configured_lease_is_used() {
        let mut options = ennead_components::Options::default();
        options.postgres.ttl_s = 30;
        options.postgres.loop_wait_s = 10;
        let alone = Circumstances { voter: false, instance: false, guarded: false };
        let formula = takeover(&Settings::of(&options), alone);
        assert_eq!((formula.least_s(), formula.most_s()), (20, 34));
    }
}

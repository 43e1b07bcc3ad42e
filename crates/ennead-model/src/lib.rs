//! The data types that all crates share, without input or output.
//!
//! Nothing here reads files, the clock or a random source, and nothing is specific to one site or
//! node. Of components, it knows only the names and roles. For definitions, see `docs/glossary.md`;
//! for the data flow, `ARCHITECTURE.md`.

pub mod app;
pub mod availability;
pub mod bucket;
pub mod catalogue;
pub mod cloud;
pub mod components;
pub mod digest;
pub mod entry;
pub mod finding;
pub mod fleet;
pub mod format_version;
pub mod home;
pub mod inventory;
pub mod known;
pub mod mount;
pub mod names;
pub mod order;
pub mod outcome;
pub mod outline;
pub mod plan;
pub mod reach;
pub mod reference;
pub mod role;
pub mod route;
pub mod suggest;
pub mod timing;
pub mod user_data;

pub use app::{App, AppSource, Build, Pooling, RunningApp};
pub use bucket::Bucket;
pub use catalogue::Catalogue;
pub use cloud::CloudAction;
pub use digest::{Digest, sha256_hex};
pub use entry::{Entry, EntryDns, Volume};
pub use finding::{Finding, Severity};
pub use fleet::{Fleet, Node, Site, Tier};
pub use home::Home;
pub use inventory::{
    CloudInventory, FirewallFacts, FloatingIpFacts, Health, Inventory, NetworkFacts, NodeFacts,
    Observation, RecordFacts, ServerFacts, VolumeFacts, ZoneFacts,
};
pub use known::Known;
pub use mount::{Mount, VolumeGroup};
pub use names::{
    AppName, BucketName, ComponentName, DatabaseName, EntryName, NameError, NodeName, PersonName,
    RouteName, SiteName, TierName, VolumeName,
};
pub use order::{Condition, NodeAction, NodeOrder, OnChange, Question};
pub use outcome::{ActionReport, NodeReport, Outcome};
pub use outline::{Changes, Outline};
pub use plan::{Blocked, Gate, Notice, Plan, Risk, Step, StepAction, StepId, Task};
pub use reference::{Fingerprints, Ref, RefKind, RefResolver, ResolveError};
pub use role::Role;
pub use route::{Backends, HostMatch, Route, wildcard_domain};
pub use timing::Timing;

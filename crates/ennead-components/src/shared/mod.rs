//! What components are made of, and what several of them must agree on. Nothing here imports a
//! component. The crate's root exports each module.

pub mod access;
pub(crate) mod action;
pub mod artifact;
pub mod bucket;
pub mod bypass;
pub(crate) mod cloud_token;
pub mod component;
pub(crate) mod component_action;
pub mod declaration;
pub mod leaf;
pub mod limits;
pub mod liveness;
pub(crate) mod memory;
pub(crate) mod monitoring;
pub(crate) mod notice;
pub(crate) mod pooling;
pub(crate) mod priority;
pub mod processes;
pub(crate) mod render;
pub mod scripts;
pub(crate) mod secret;
pub mod stall;
pub mod status;
pub mod supabase;
pub(crate) mod system_disk;
pub mod wal_archive;

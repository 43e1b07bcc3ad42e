//! Imports: transfers data into a running PostgreSQL, and compares the copy with its
//! source.
//!
//! [`import`] imports a dump or another server's database, and [`supabase`] a Supabase project.
//! Partial restores, in `ennead-backup`, copy and compare with the same code.
//!
//! A dump can run programs, and any source its own functions. So [`import`] runs in a sandbox on
//! the primary's node, with the rights of the database's owner. It gets an [`import::Order`], and
//! prints [`Event`]s, which its caller trusts no more than the dump itself.
//!
//! The comparison reads the catalogs and rows of both sides, and uses none of the programs that
//! copy.

pub mod compare;
pub mod dump;
mod event;
pub mod import;
pub mod rows;
mod source;
pub mod supabase;
mod tls;

pub use event::{Event, Facts};
pub use source::Source;

/// The settings under which both sides of a copy print their rows alike.
pub const SESSION_SETTINGS: &str = include_str!("sql/session.sql");

/// How to undo what `--finish` does to a source.
pub const OPEN_SOURCE: &str = "to open it again, run there: BEGIN READ WRITE; DROP SCHEMA ennead_moved CASCADE; \
                               ALTER DATABASE ... RESET default_transaction_read_only; COMMIT";

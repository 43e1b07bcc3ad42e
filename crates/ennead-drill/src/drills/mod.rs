//! What each drill does. All drills of the database share one course, which is in `rehearsal/`.

pub mod all;
pub mod apps;
pub mod cache;
pub mod control;
pub mod database;
pub mod entry;
pub mod gray;
pub mod load;
pub mod new_project;
pub mod promotion;
pub mod soak;
pub mod update;
mod writer;

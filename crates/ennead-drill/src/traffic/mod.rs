//! The requests that drills send to a platform, and what is measured of them.

pub mod addresses;
mod answer;
mod browser;
pub mod client;
pub mod cost;
pub mod impact;
pub mod load;
pub mod requests;
pub mod spot_check;
pub mod users;

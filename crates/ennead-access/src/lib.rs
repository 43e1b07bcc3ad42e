//! Who has access to a platform, and how it ends: people with their logins and VPN profiles, and
//! the change of all secrets that locks a former operator out.

pub mod lockout;
pub mod people;
pub mod profile;

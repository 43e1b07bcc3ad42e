//! The services of Supabase that ennead implements itself. They run in pods, take their settings
//! from environment variables, and have no superuser.

mod database;
#[cfg(test)]
mod fuzz;
mod json;
pub mod realtime;
pub mod webhooks;

use anyhow::Context as _;
use ennead_host::environment;

fn required_variable(name: &str) -> anyhow::Result<String> {
    environment::read(name).with_context(|| format!("the variable {name} is not set"))
}

/// Returns the items of a variable such as `a, b`.
fn list_variable(name: &str) -> Vec<String> {
    let value = environment::read(name).unwrap_or_default();
    value.split(',').map(str::trim).filter(|item| !item.is_empty()).map(str::to_owned).collect()
}

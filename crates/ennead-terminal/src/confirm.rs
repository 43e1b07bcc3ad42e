//! The rule for confirmation: whatever destroys data needs its name. `--yes` never suffices.

use crate::error::CommandError;
use crate::ui;

/// Requires the name of what loses data: as the value of `--confirm`, or else typed at a prompt.
///
/// # Errors
/// The operator gives another name, or there is no terminal to ask on.
pub fn require_name(name: &str, given: Option<&str>) -> Result<(), CommandError> {
    let answer = match given {
        Some(given) => Some(given.to_owned()),
        None => ui::prompt(&format!("Type {name} to continue:")),
    };
    if answer.as_deref() == Some(name) {
        return Ok(());
    }
    Err(CommandError::usage("not confirmed; nothing was changed")
        .hint(format!("type {name}, or pass --confirm {name}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_exact_name_confirms() {
        assert!(require_name("shop", Some("shop")).is_ok());
        for other in ["", "yes", "Shop", "shop2"] {
            let error = require_name("shop", Some(other)).unwrap_err();
            assert_eq!(error.hints, ["type shop, or pass --confirm shop"]);
        }
    }
}

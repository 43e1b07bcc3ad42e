//! Computes the platform's monthly cost, without VAT, from a dated price list. Pure.
//!
//! A missing price does not count as 0: the total is then marked as "at least".

mod bill;
mod elsewhere;
mod item;
mod prices;

pub use bill::{Bill, Line, bill, bill_of, cents, check_budget};
pub use elsewhere::{Elsewhere, elsewhere};
pub use item::{Item, buys, items, items_in};
pub use prices::PriceList;

#[cfg(test)]
mod tests;

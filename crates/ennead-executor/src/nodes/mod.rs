//! The executor's access to nodes: connects, installs the ennead binary, sends orders, and reads
//! the state. Everything uses SSH. The binary on the node reads a JSON document from standard
//! input, and answers with another one.

mod artifacts;
mod audit;
mod error;
mod host;
mod pool;
mod program;
mod reach;

pub use error::NodeError;
pub use host::PoolHost;
pub use pool::{NodeAccess, NodePool, Tested};
pub use program::{Directories, Program, cache_about, check_program};
pub use reach::Reached;

//! The tests of several daemons together, and the models that only they use.

mod simulation;

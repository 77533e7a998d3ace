//! Operating a node: status reports and operator orders.

pub mod admin;
mod copies;
mod disk;
mod memory;
pub mod metrics;
pub mod news;
pub mod orders;
pub mod overview;
pub mod readiness;
pub mod serving;
pub mod stats;
pub mod stopping;
pub mod tuning;
pub mod waiting;

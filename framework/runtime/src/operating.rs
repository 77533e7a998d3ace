//! Operating a node: status reports and operator orders.

pub mod admin;
mod memory;
pub mod metrics;
pub mod news;
pub mod orders;
pub mod overview;
pub mod readiness;
pub mod stats;
pub mod tuning;
pub mod waiting;

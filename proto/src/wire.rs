//! The types that `prost` generates from `proto/peer/v1/peer.proto`. `tests/wire/generated.rs`
//! regenerates them.
//!
//! The rest of this crate uses core's types. These types are for code that needs the raw format,
//! such as tests. The fields are documented in the `.proto` file.
#![allow(missing_docs, clippy::all, clippy::pedantic)]

include!("generated/messages.rs");

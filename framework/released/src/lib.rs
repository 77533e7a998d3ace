//! A user's program for each release, which uses all that the release has offered. Nothing runs it: a change that
//! would break a user fails to compile it.
//!
//! It is broken by a removed or moved item, a changed signature, a new variant or field of a closed type, and a new
//! required item of a trait. CONTRIBUTING.md says what is offered, and how to grow it without a break.

#![allow(warnings, clippy::all, reason = "generated code that is never called")]

mod at_81d00dc {
    include!("81d00dc.rs");
}

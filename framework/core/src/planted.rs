//! Planted bugs: deliberate bugs in a special build, which verify that the tests find them.
//!
//! A passing simulation means little unless the simulator is known to find bugs. So a few sites
//! contain a named bug behind [`planted!`](crate::planted!). A normal build cannot contain one,
//! because the macro expands to `false`. A build with `--cfg planted="NAME"` enables that one bug.
//! A build with `--cfg planted="any"` contains all of them, and the program chooses one, once, at
//! startup.
//!
//! Whether the unit tests notice one is shown by
//! `PLANTED=NAME RUSTFLAGS='--cfg planted="any"' cargo test --package peer-ring-core --lib`.

#[cfg(planted = "any")]
static CHOSEN: std::sync::OnceLock<Box<str>> = std::sync::OnceLock::new();

/// Whether the bug with this name is enabled.
#[cfg(not(planted = "any"))]
#[macro_export]
macro_rules! planted {
    ($name:literal) => {
        cfg!(planted = $name)
    };
}

/// Whether the bug with this name is enabled.
#[cfg(planted = "any")]
#[macro_export]
macro_rules! planted {
    ($name:literal) => {
        $crate::planted::is_chosen($name)
    };
}

/// Whether any bug was chosen. A second line of defence is then off, so that it hides no fault of the first.
pub(crate) fn is_any_chosen() -> bool {
    #[cfg(planted = "any")]
    return CHOSEN.get().is_some_and(|chosen| !chosen.is_empty());
    #[cfg(not(planted = "any"))]
    false
}

/// Enables the bug called `name` for the whole process.
///
/// # Panics
/// When a bug has already been chosen.
#[cfg(planted = "any")]
pub fn choose(name: &str) {
    CHOSEN.set(name.into()).expect("a program makes one mistake, chosen once");
}

/// Whether the bug called `name` was chosen.
#[cfg(planted = "any")]
#[must_use]
pub fn is_chosen(name: &str) -> bool {
    // Unit tests have no main function that could choose.
    #[cfg(test)]
    CHOSEN.get_or_init(|| std::env::var("PLANTED").unwrap_or_default().into());
    CHOSEN.get().is_some_and(|chosen| **chosen == *name)
}

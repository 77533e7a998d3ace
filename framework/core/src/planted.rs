//! Planted bugs: deliberate bugs in a special build, which verify that the tests find them.
//!
//! A passing simulation means little unless the simulator is known to find bugs. So a few sites
//! contain a named bug behind [`planted!`](crate::planted!). A normal build cannot contain one,
//! because the macro's condition is `false`. A build with `--cfg planted="NAME"` enables that one bug.
//! A build with `--cfg planted="any"` contains all of them, and the program chooses one, once, at
//! startup.
//!
//! `planted!("name", right, wrong)` is the expression `right`, or `wrong` if the bug is enabled. Every build checks the
//! types of both, and evaluates only one. `planted!("name")` is whether the bug is enabled, for a bug that adds or skips
//! a statement or an arm.
//!
//! Whether the unit tests notice one is shown by
//! `PLANTED=NAME RUSTFLAGS='--cfg planted="any"' cargo test --package peer-ring-core --lib`.

#[cfg(planted = "any")]
static CHOSEN: std::sync::OnceLock<Box<str>> = std::sync::OnceLock::new();

/// `right`, or `wrong` if the bug with this name is enabled. With only a name, whether it is enabled.
#[cfg(not(planted = "any"))]
#[macro_export]
macro_rules! planted {
    ($name:literal) => {
        cfg!(planted = $name)
    };
    ($name:literal, $right:expr, $wrong:expr $(,)?) => {
        if $crate::planted!($name) { $wrong } else { $right }
    };
}

/// `right`, or `wrong` if the bug with this name is enabled. With only a name, whether it is enabled.
#[cfg(planted = "any")]
#[macro_export]
macro_rules! planted {
    ($name:literal) => {
        $crate::planted::is_chosen($name)
    };
    ($name:literal, $right:expr, $wrong:expr $(,)?) => {
        if $crate::planted!($name) { $wrong } else { $right }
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

#[cfg(test)]
mod tests {
    #[test]
    fn only_the_right_expression_is_evaluated_without_the_bug() {
        let mut evaluated = Vec::new();
        crate::planted!("no-such-bug", evaluated.push("right"), evaluated.push("wrong"));
        assert_eq!(evaluated, ["right"]);
    }
}

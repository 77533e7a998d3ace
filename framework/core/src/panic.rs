//! The message of a caught panic.

use std::any::Any;

/// The message of a panic; "no message" when its payload is not a text.
#[must_use]
pub fn text_of(panic: &(dyn Any + Send)) -> String {
    let text = panic.downcast_ref::<&str>().map(|text| (*text).to_owned());
    text.or_else(|| panic.downcast_ref::<String>().cloned())
        .unwrap_or_else(|| "no message".to_owned())
}

//! Which fields of an app's block a path in [`SECRETS`](super::section::Section::SECRETS) means.
//!
//! Other names may stand between those of the path, since it cannot name the entries of a map. So `accounts.pin` also
//! means `accounts.ann.pin`.

use serde_json::Value;

/// Visits what `path` means in `tree`, if it is set, with its dotted name. That of `tree` is `field`.
pub fn visit(tree: &mut Value, field: &str, path: &str, to: &mut dyn FnMut(&str, &mut Value)) {
    let (first, rest) = path.split_once('.').unwrap_or((path, ""));
    match tree {
        Value::Object(block) => {
            for (name, inner) in block.iter_mut().filter(|(_, inner)| !inner.is_null()) {
                let field = format!("{field}.{name}");
                match name == first {
                    false => visit(inner, &field, path, to),
                    true if inner.is_object() && !rest.is_empty() => visit(inner, &field, rest, to),
                    // A list or a text on the way is a secret as a whole.
                    true => to(&field, inner),
                }
            }
        }
        Value::Array(list) => list.iter_mut().for_each(|inner| visit(inner, field, path, to)),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

/// `field`, which may have indices, up to the secret that `path` means, if it lies within that.
pub fn within<'f>(path: &str, field: &'f str) -> Option<&'f str> {
    let (mut names, mut start, mut end) = (field.split(['.', '[']), 0, 0);
    let mut is_passed = |wanted| {
        names.any(|name| {
            (end, start) = (start + name.len(), start + name.len() + 1);
            name == wanted
        })
    };
    path.split('.').all(&mut is_passed).then(|| &field[..end])
}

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

/// Whether the parser's `problem` with `field`, which may have indices, may quote what `path` means.
pub fn may_be_quoted(path: &str, field: &str, problem: &str) -> bool {
    let mut names = field.split(['.', '[']);
    // Within a flattened field or a tagged enum, serde names only the outer field.
    path.split('.').all(|wanted| names.any(|it| it == wanted))
        || ["invalid type", "invalid value"].iter().any(|it| problem.starts_with(it))
}

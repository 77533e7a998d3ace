//! Values that a template or shell failed to expand: `${VAR}`, `~/data`, or an empty string.

use serde_json::Value;

use super::NodeConfig;
use super::discovery::HIDDEN;
use super::problem::ConfigProblem;
use super::tree;

/// Finds such values in all fields except secrets and those of apps, which may contain anything.
pub fn find(config: &NodeConfig) -> Vec<ConfigProblem> {
    let mut found = Vec::new();
    each_text(&tree::of_node(config), &mut String::new(), &mut |field, text| {
        if let Some(problem) = problem(field, text) {
            found.push(ConfigProblem { field: field.to_owned(), problem });
        }
    });
    found
}

/// Calls `see` with the path and value of every string field.
pub fn each_text(value: &Value, path: &mut String, see: &mut impl FnMut(&str, &str)) {
    let length = path.len();
    match value {
        Value::String(text) => see(path, text),
        Value::Array(items) => {
            for (at, item) in items.iter().enumerate() {
                *path += &format!("[{at}]");
                each_text(item, path, see);
                path.truncate(length);
            }
        }
        Value::Object(fields) => {
            for (name, inner) in fields {
                *path += if length == 0 { "" } else { "." };
                *path += name;
                each_text(inner, path, see);
                path.truncate(length);
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}

/// What is wrong with the text of a field, if it is such a value.
pub fn problem(field: &str, text: &str) -> Option<String> {
    if field.contains(".keys[") {
        let problem =
            "is a placeholder, not a key: add --with-secrets to --print-config to show keys";
        return (text == HIDDEN).then(|| problem.to_owned());
    }
    if text.is_empty() {
        return Some("is empty: leave it out, or write null".to_owned());
    }
    let is_variable = text.match_indices('$').any(|(at, _)| {
        text[at + 1..]
            .starts_with(|next: char| matches!(next, '{' | '(' | '_') || next.is_alphabetic())
    });
    if is_variable || text.contains("{{") {
        return Some(format!("{text:?} contains an unexpanded variable: write its value"));
    }
    let is_home = text == "~" || text.starts_with("~/");
    is_home
        .then(|| format!("{text:?} begins with ~, which only a shell expands: write the full path"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_nobody_filled_in_is_found_in_any_field() {
        for text in [
            "$HOME/data",
            "${POD_IP}:7601",
            "$(POD_IP):7601",
            "{{ .Values.ip }}",
            "~/data",
            "~",
            "",
        ] {
            assert!(problem("data.directory", text).is_some(), "{text}");
        }
        for text in ["/data", "a$", "$1", "a~b", "n1:7601"] {
            assert_eq!(problem("data.directory", text), None, "{text}");
        }
        assert_eq!(problem("discovery.swim.keys[0]", "${a secret}"), None);
    }

    #[test]
    fn each_field_is_named_by_its_path() {
        let tree = serde_json::json!({"a": {"b": [{"c": "1"}, {"c": "2"}]}, "d": "3"});
        let mut seen = Vec::new();
        each_text(&tree, &mut String::new(), &mut |path, text| seen.push(format!("{path} {text}")));
        assert_eq!(seen, ["a.b[0].c 1", "a.b[1].c 2", "d 3"]);
    }
}

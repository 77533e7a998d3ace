//! A configuration as YAML text, read strictly and written so that it can be read back.

use std::borrow::Cow;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fmt;

use peer_ring_core::unseen::unseen;
use serde::de::DeserializeOwned;
use serde_json::Value;
use serde_saphyr::granit_parser::{Event, Parser, ScalarStyle};
use serde_saphyr::{
    Error, MessageFormatter, RenderOptions, SnippetMode, TagPolicy, UserMessageFormatter,
};

use super::NodeConfig;
use super::discovery::DiscoverySection;
use super::sections::Sections;
use super::written::FieldDeserializer;

/// The start of the error message for a list or block where a string is expected.
pub const IS_TEXT: &str = "must be text";

const IS_EMPTY: &str = "is empty: leave the field out for its default";

const HAS_REST: &str = "has an unknown name after a comma: put text that has a comma in quotes, \
                        and a colon and a space after each name";

/// An error in a YAML text.
#[derive(Debug)]
pub struct YamlError {
    /// The field's dotted path. Empty if the text is not valid YAML.
    pub field: String,
    /// The 1-based line, or `None` if the error has no single location.
    pub line: Option<u64>,
    /// What is wrong.
    pub problem: String,
    /// The surrounding lines, with the error marked. Empty if they cannot or must not be shown.
    pub snippet: String,
}

impl fmt::Display for YamlError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(line) = self.line {
            write!(f, "line {line}: ")?;
        }
        if !self.field.is_empty() {
            write!(f, "{}: ", self.field)?;
        }
        f.write_str(&self.problem)
    }
}

impl std::error::Error for YamlError {}

/// Parses the configuration of the same server as `defaults`. A block that `text` lacks is theirs.
///
/// # Errors
/// [`YamlError`] gives the problem and its location.
pub fn parse(defaults: &NodeConfig, text: &str) -> Result<NodeConfig, YamlError> {
    let parse = || {
        check_anchors(text)?;
        let written = RefCell::new(Vec::new());
        let is_of_node = |name: &str| {
            let section = defaults.sections.names().find(|it| *it == name);
            written.borrow_mut().extend(section);
            section.is_none()
        };
        let node = parse_blocks(text, &is_of_node).map_err(|it| with_sections(it, defaults))?;
        let mut sections = defaults.sections.clone();
        written.take().into_iter().try_for_each(|name| sections.read(name, text))?;
        Ok(NodeConfig { sections, parts: defaults.parts.clone(), ..node })
    };
    parse().map_err(|error| match may_be_shown(defaults, text) {
        true => error,
        false => without_secrets(without_rest(error, text), &defaults.sections),
    })
}

/// YAML reads `pin: &one` as an anchor and no value, which would switch the field off. Refuses such an anchor, unless an
/// alias uses it.
fn check_anchors(text: &str) -> Result<(), YamlError> {
    let mut lines = BTreeMap::new();
    for (event, span) in Parser::new_from_str(text).map_while(Result::ok) {
        match event {
            Event::Scalar {
                style: ScalarStyle::Plain { implicit: true, .. }, anchor_id, ..
            } if anchor_id > 0 => {
                lines.insert(anchor_id, span.start.line() as u64);
            }
            Event::Alias { anchor_id, .. } => _ = lines.remove(&anchor_id),
            _ => {}
        }
    }
    let Some(line) = lines.into_values().next() else { return Ok(()) };
    let problem = "has a YAML anchor and no value: put text that begins with & in quotes".into();
    Err(YamlError { field: String::new(), line: Some(line), problem, snippet: String::new() })
}

/// YAML reads `{pin: one,two}` as a `pin` and a name `two`. Removes such a name from `error`.
fn without_rest(error: YamlError, text: &str) -> YamlError {
    let is_rest = |name: &str| {
        text.match_indices(name).any(|(at, _)| {
            let (before, after) = (text[..at].trim_end(), text[at + name.len()..].trim_start());
            let is_glued = text[..at].ends_with(',') && unknown_name(&error) == Some(name);
            is_glued || before.ends_with(',') && after.starts_with([',', '}', '#'])
        })
    };
    let field = &error.field;
    let end = field.match_indices('.').map(|(at, _)| at).find(|at| is_rest(&field[at + 1..]));
    if end.is_none() && !unknown_name(&error).is_some_and(is_rest) {
        return error;
    }
    let field = field[..end.unwrap_or(field.len())].to_owned();
    YamlError { field, problem: HAS_REST.to_owned(), ..error }
}

fn unknown_name(error: &YamlError) -> Option<&str> {
    let starts = ["unknown field `", "unknown variant `"];
    starts.iter().find_map(|it| error.problem.strip_prefix(it)?.split('`').next())
}

/// Removes from `error` whatever may quote a secret.
fn without_secrets(error: YamlError, sections: &Sections) -> YamlError {
    let secret = sections.secret_in(&error);
    let field = secret.unwrap_or(&error.field);
    // YAML reads `{key:value}` as a name alone.
    let run_in = |name: &str| name.find([':', '=', ' ']);
    let problem = match unknown_name(&error).and_then(|name| name.get(..run_in(name)?)) {
        _ if error.problem.starts_with(IS_TEXT)
            || [HAS_REST, IS_EMPTY].contains(&&*error.problem) =>
        {
            error.problem.clone()
        }
        _ if secret.is_some() => "is wrong; a secret is not shown".to_owned(),
        Some(name) => {
            format!("unknown name that begins with `{name}`: is a colon or a space missing?")
        }
        None => error.problem.clone(),
    };
    let field = field[..run_in(field).unwrap_or(field.len())].to_owned();
    YamlError { field, line: error.line, problem, snippet: String::new() }
}

/// Parses the blocks of a file whose names are `wanted`. `true` and `false` are the only booleans, and unknown fields
/// are rejected.
pub(super) fn parse_blocks<T: DeserializeOwned>(
    text: &str,
    wanted: &dyn Fn(&str) -> bool,
) -> Result<T, YamlError> {
    let options = serde_saphyr::options! {
        strict_booleans: true,
        coerce_quoted_scalars: true,
        tag_policy: TagPolicy::RejectUnsupported,
    };
    let field = RefCell::new(String::new());
    serde_saphyr::with_deserializer_from_str_with_options(text, options, |deserializer| {
        let whole = FieldDeserializer::whole(deserializer, wanted);
        serde_path_to_error::deserialize(whole).map_err(|error| {
            field.replace(error.path().to_string());
            error.into_inner()
        })
    })
    .map_err(|error| {
        let mut error = yaml_error(&error, field.take());
        if let Some(unseen) = unseen(text) {
            error.problem = format!("{}; {unseen}", error.problem);
        }
        error
    })
}

/// Adds the blocks of the apps to those that the error for an unknown block lists.
fn with_sections(error: YamlError, defaults: &NodeConfig) -> YamlError {
    const FIRST: &str = "expected one of `cluster`, ";
    let more: String = defaults.sections.names().map(|name| format!("`{name}`, ")).collect();
    let extend = |text: &str| text.replace(FIRST, &format!("{FIRST}{more}"));
    match error.field.contains('.') {
        true => error,
        false => {
            YamlError { problem: extend(&error.problem), snippet: extend(&error.snippet), ..error }
        }
    }
}

/// Whether an error message may quote from `text`. It must not if the text may contain secrets: those of an app, or the
/// `keys` of `swim`. Either name may be misspelt, so one of them is enough to hide the text.
#[must_use]
pub fn may_be_shown(config: &NodeConfig, text: &str) -> bool {
    let lower = text.to_ascii_lowercase();
    !lower.contains("swim") && !lower.contains("keys") && !config.sections.may_have_secrets(text)
}

/// Serialises a configuration with its secrets redacted.
#[must_use]
pub fn print(config: &NodeConfig) -> String {
    let discovery = config.discovery.clone().map(DiscoverySection::without_secrets);
    let mut sections = Value::Object(config.sections.tree());
    config.sections.hide_secrets(&mut sections);
    print_blocks(&NodeConfig { discovery, ..config.clone() }, &sections)
}

/// Serialises a configuration including its secrets.
#[must_use]
pub fn print_whole(config: &NodeConfig) -> String {
    print_blocks(config, &Value::Object(config.sections.tree()))
}

fn print_blocks(node: &NodeConfig, sections: &Value) -> String {
    let sections = node.sections.names().next().map(|_| serde_saphyr::to_string(sections));
    let both = [serde_saphyr::to_string(node)].into_iter().chain(sections);
    both.collect::<Result<_, _>>().expect("maps, lists and scalars can be written")
}

fn yaml_error(error: &Error, field: String) -> YamlError {
    let line = error.location().map(|at| at.line());
    let mut plain = RenderOptions::new(&YamlErrorFormatter);
    plain.snippets = SnippetMode::Off;
    let mut problem = error.render_with_options(plain);
    if let Some(at) = problem.rfind(" at line ") {
        problem.truncate(at);
    }
    let rendered = error.render_with_options(RenderOptions::new(&YamlErrorFormatter));
    // Its first two lines repeat the message and the place.
    let snippet = rendered.lines().skip(2).collect::<Vec<_>>().join("\n");
    // A path segment that has no name yet appears as a question mark.
    let field = field.trim_end_matches('?').trim_end_matches('.').to_owned();
    YamlError { field, line, problem, snippet }
}

/// Formats errors for operators, with a valid example where that helps.
struct YamlErrorFormatter;

impl MessageFormatter for YamlErrorFormatter {
    fn format_message<'a>(&self, error: &'a Error) -> Cow<'a, str> {
        if let Error::DuplicateMappingKey { key: Some(key), .. } = error {
            return format!("duplicate key: {key} appears twice").into();
        }
        if let Error::UnsupportedTag { .. } | Error::TagNotAllowed { .. } = error {
            return "has a YAML tag: put text that begins with ! in quotes".into();
        }
        let said = UserMessageFormatter.format_message(error);
        let better = match said.as_ref() {
            "null is not allowed here" => IS_EMPTY,
            _ if said.starts_with("unknown variant `~`") => IS_EMPTY,
            "expected string scalar" => {
                return format!("{IS_TEXT}: put it in quotes, such as '[::1]:7601'").into();
            }
            "expected sequence start" => "must be a list, such as [a, b]",
            "expected mapping start" => "must be a block, such as {name: value}",
            "invalid socket address syntax" => "is not an IP with a port, such as 10.0.0.53:53",
            _ => return said,
        };
        better.into()
    }
}

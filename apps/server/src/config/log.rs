//! Logging to standard error.

use serde::{Deserialize, Serialize};
use tracing_subscriber::EnvFilter;
use tracing_subscriber::filter::LevelFilter;

use super::block::Block;
use super::problem::ProblemCollector;

/// The variable that overrides the configured level. It holds a filter, such as
/// `warn,peer_ring=debug`.
pub const VARIABLE: &str = "PEER_RING_LOG";

/// A node's log settings.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct LogSection {
    /// The level: `error`, `warn`, `info`, `debug` or `trace`, or a filter such as
    /// `warn,peer_ring=debug`. Level names of other programs are accepted, such as `verbose` for
    /// `debug`. A filter in `PEER_RING_LOG` takes precedence.
    pub level: String,
    /// The format of log lines.
    pub format: LogFormat,
    /// A request that takes so long is logged. `None` logs none.
    pub slow_ms: Option<u64>,
}

/// The form of log lines.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum LogFormat {
    /// For people: a line of text.
    #[default]
    Text,
    /// For programs: a JSON object a line.
    Json,
}

/// Other programs' names for the levels.
const ALIASES: [(&str, &str); 8] = [
    ("warning", "warn"),
    ("notice", "info"),
    ("verbose", "debug"),
    ("err", "error"),
    ("critical", "error"),
    ("fatal", "error"),
    ("none", "off"),
    ("silent", "off"),
];

/// Parses a log filter: a level or its alias, or levels per target.
///
/// # Errors
/// The filter is invalid. [`EnvFilter`] treats any word that is not a level as a target, and
/// silences all other targets. So a single word must be a level or a peer-ring target.
pub fn filter(text: &str) -> Result<String, String> {
    // Brackets contain the names of spans and fields.
    let filter = if text.contains('[') { text.to_owned() } else { with_our_levels(text) };
    let is_level = |word: &str| word.parse::<LevelFilter>().is_ok();
    let is_right = match filter.contains(['=', '[', ',']) {
        true => {
            filter.split(',').all(|it| it.contains(['=', '[', ']']) || is_level(it) || is_part(it))
        }
        false => !filter.is_empty() && (is_level(&filter) || filter.starts_with("peer_ring")),
    };
    match EnvFilter::try_new(&filter) {
        Ok(_) if is_right => Ok(filter),
        Ok(_) | Err(_) => Err(format!(
            "{text:?} is not a valid filter: give off, error, warn, info, debug or trace, or \
             levels per module, such as warn,peer_ring=debug"
        )),
    }
}

/// Whether a word can be a log target, such as `peer_ring::links`.
fn is_part(word: &str) -> bool {
    let is_letter = |letter: char| letter.is_alphanumeric() || letter == '_';
    word.split("::").all(|name| !name.is_empty() && name.chars().all(is_letter))
}

fn with_our_levels(text: &str) -> String {
    let directives = text.split(',').map(str::trim).filter(|directive| !directive.is_empty());
    let directives = directives.map(|directive| {
        let (part, level) = match directive.rsplit_once('=') {
            Some((part, level)) => (format!("{}=", part.trim()), level.trim()),
            None => (String::new(), directive),
        };
        let alias = ALIASES.iter().find(|(alias, _)| alias.eq_ignore_ascii_case(level));
        part + alias.map_or(level, |(_, level)| level)
    });
    directives.collect::<Vec<_>>().join(",")
}

impl Block for LogSection {
    fn check(&self, found: &mut ProblemCollector) {
        if let Err(problem) = filter(&self.level) {
            found.add("log.level", problem);
        }
    }

    fn reloaded(&self) -> &'static [&'static str] {
        &["log.level", "log.slow_ms"]
    }
}

impl Default for LogSection {
    fn default() -> Self {
        Self { level: "info".to_owned(), format: LogFormat::default(), slow_ms: Some(100) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_level_is_understood_under_its_other_names() {
        for (text, expected) in [
            ("warning", "warn"),
            ("WARN", "WARN"),
            (" Notice ", "info"),
            ("verbose", "debug"),
            ("warning, peer_ring=verbose", "warn,peer_ring=debug"),
            ("info,kube,", "info,kube"),
            ("peer_ring", "peer_ring"),
            ("peer_ring::links", "peer_ring::links"),
        ] {
            assert_eq!(filter(text).as_deref(), Ok(expected), "{text}");
        }
    }

    #[test]
    fn a_word_that_would_silence_the_log_is_refused() {
        for text in ["loud", "", " ", "peer_ring=loud", "$LEVEL", "a:1,b:1", ","] {
            let said = filter(text).unwrap_err();
            assert!(said.contains("warn,peer_ring=debug"), "{said}");
        }
    }
}

//! Characters that make a file of YAML wrong, although it looks right.

/// Characters that are invisible or look like a space, but are significant in YAML.
const UNSEEN: [(char, &str); 7] = [
    ('\u{a0}', "a no-break space"),
    ('\u{2007}', "a figure space"),
    ('\u{202f}', "a narrow no-break space"),
    ('\u{3000}', "an ideographic space"),
    ('\u{200b}', "a zero-width space"),
    ('\u{feff}', "a byte-order mark"),
    ('\u{2028}', "a line separator"),
];

/// Reports the first such character outside a comment.
#[must_use]
pub fn unseen(text: &str) -> Option<String> {
    text.split('\n').zip(1..).find_map(|(line, number)| {
        let line = line.split('#').next().unwrap_or_default();
        let (_, name) = UNSEEN.iter().find(|(unseen, _)| line.contains(*unseen))?;
        Some(format!(
            "line {number} has {name}, which is not whitespace in YAML: use a plain space"
        ))
    })
}

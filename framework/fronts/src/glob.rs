//! The patterns of `SCAN MATCH`, `CONFIG GET` and `PSUBSCRIBE`: Redis's globs.
//!
//! `*` matches any bytes, and `?` any single byte. `[abc]` and `[a-z]` match a listed byte, and
//! `[^a]` an unlisted one. A backslash escapes the next byte. For any pattern, matching takes at
//! worst time proportional to the pattern length times the text length. Redis's recursive matcher
//! has no such bound. That is still too long for a long pattern, so what matches a client's pattern counts its comparisons.

use peer_ring_core::work::STEPS_MAX;

/// So many comparisons are a [step](peer_ring_core::work).
#[doc(hidden)]
pub const COMPARISONS_A_STEP: u64 = 6;
/// What a front may compare at once for keys or topics, and for the names of its commands or settings.
#[doc(hidden)]
pub const COMPARISONS_MAX: u64 = STEPS_MAX * COMPARISONS_A_STEP / 2;
#[doc(hidden)]
pub const NAME_COMPARISONS_MAX: u64 = 1 << 20;

/// A pattern takes more comparisons than were left.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("matching this pattern is too much work: shorten what follows each *")]
pub struct TooCostly;

/// Whether all of `text` matches `pattern`.
#[must_use]
pub fn matches(pattern: &[u8], text: &[u8]) -> bool {
    matches_within(pattern, text, &mut { u64::MAX }) == Ok(true)
}

/// Keeps those of `all` whose `text` matches, and takes the comparisons from `left`.
#[doc(hidden)]
pub fn matching<T>(
    pattern: &[u8],
    all: impl IntoIterator<Item = T>,
    text: impl Fn(&T) -> &[u8],
    left: &mut u64,
) -> Result<Vec<T>, TooCostly> {
    let kept = |it| Ok(matches_within(pattern, text(&it), left)?.then_some(it));
    all.into_iter().map(kept).filter_map(Result::transpose).collect()
}

/// As [`matches`], and takes the comparisons from `left`.
#[doc(hidden)]
pub fn matches_within(pattern: &[u8], text: &[u8], left: &mut u64) -> Result<bool, TooCostly> {
    let mut spend = |comparisons: usize| {
        *left = left.saturating_sub(comparisons as u64);
        if *left > 0 { Ok(()) } else { Err(TooCostly) }
    };
    let (mut at, mut seen) = (0, 0);
    // The backtracking point: the pattern position after the last star, and the end of its match.
    let mut star: Option<(usize, usize)> = None;
    loop {
        if pattern.get(at) == Some(&b'*') {
            at += 1;
            if at == pattern.len() {
                return Ok(true);
            }
            spend(1)?;
            star = Some((at, seen));
            continue;
        }
        match (pattern.get(at), text.get(seen)) {
            (None, None) => return Ok(true),
            (Some(_), Some(byte)) => {
                let (fits, next) = one(&pattern[at..], *byte);
                spend(next)?;
                if fits {
                    at += next;
                    seen += 1;
                    continue;
                }
            }
            (None, Some(_)) | (Some(_), None) => {}
        }
        match star {
            Some((behind, reached)) if reached < text.len() => {
                star = Some((behind, reached + 1));
                (at, seen) = (behind, reached + 1);
            }
            Some(_) | None => return Ok(false),
        }
    }
}

/// Whether the first item of `pattern` matches `byte`, and the item's length in bytes.
fn one(pattern: &[u8], byte: u8) -> (bool, usize) {
    match pattern {
        [b'?', ..] => (true, 1),
        [b'\\', escaped, ..] => (*escaped == byte, 2),
        [b'[', list @ ..] => {
            let (fits, bytes) = one_of(list, byte);
            (fits, bytes + 1)
        }
        [literal, ..] => (*literal == byte, 1),
        [] => (false, 0),
    }
}

/// Whether `byte` is in the list, and the list's length. The list ends at `]` or with the pattern.
fn one_of(list: &[u8], byte: u8) -> (bool, usize) {
    let is_negated = list.first() == Some(&b'^');
    let mut at = usize::from(is_negated);
    let mut is_listed = false;
    loop {
        match &list[at..] {
            [] => break,
            [b']', ..] => {
                at += 1;
                break;
            }
            [b'\\', escaped, ..] => {
                is_listed |= *escaped == byte;
                at += 2;
            }
            [one, b'-', other, ..] => {
                let (low, high) = (one.min(other), one.max(other));
                is_listed |= (low..=high).contains(&&byte);
                at += 3;
            }
            [literal, ..] => {
                is_listed |= *literal == byte;
                at += 1;
            }
        }
    }
    (is_listed != is_negated, at)
}

/// How all that matches `pattern` begins, and whether nothing else matches.
#[doc(hidden)]
pub fn literal_start(mut pattern: &[u8]) -> (Vec<u8>, bool) {
    let mut literal = Vec::new();
    loop {
        match pattern {
            [] | [b'*' | b'?' | b'[', ..] => return (literal, pattern.is_empty()),
            [b'\\', byte, rest @ ..] | [byte, rest @ ..] => {
                literal.push(*byte);
                pattern = rest;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn matches_what_redis_matches() {
        let cases: [(&str, &str, bool); 22] = [
            ("*", "", true),
            ("*", "anything", true),
            ("", "", true),
            ("", "a", false),
            ("h?llo", "hello", true),
            ("h?llo", "hllo", false),
            ("h*llo", "heeeello", true),
            ("h*llo", "heeeellx", false),
            ("h[ae]llo", "hallo", true),
            ("h[ae]llo", "hillo", false),
            ("h[^e]llo", "hallo", true),
            ("h[^e]llo", "hello", false),
            ("h[a-b]llo", "hbllo", true),
            ("h[b-a]llo", "hallo", true),
            ("\\*", "*", true),
            ("\\*", "a", false),
            ("a[\\]]b", "a]b", true),
            ("*a*b*c*", "xxaxxbxxcxx", true),
            ("*a*b*c*", "xxaxxcxxbxx", false),
            ("user:*", "user:1", true),
            ("[a", "a", true),
            ("a\\", "a\\", true),
        ];
        for (pattern, text, wanted) in cases {
            assert_eq!(matches(pattern.as_bytes(), text.as_bytes()), wanted, "{pattern} {text}");
        }
    }

    #[test]
    fn many_stars_do_not_take_for_ever() {
        let pattern = b"*a".repeat(200);
        let text = b"a".repeat(10_000);
        assert!(matches(&pattern, &text));
        assert!(!matches(&[&pattern[..], b"b"].concat(), &text));
    }

    #[test]
    fn a_pattern_is_charged_what_it_takes_and_not_its_worst_case() {
        let pattern = [&b"*"[..], &b"a".repeat(1_000), b"b"].concat();
        let within = |text: &[u8]| matches_within(&pattern, &text.repeat(100_000), &mut 200_000);
        assert_eq!([within(b"c"), within(b"a")], [Ok(false), Err(TooCostly)]);
        let long_list = [&b"*["[..], &b"a".repeat(1_000), b"]"].concat();
        assert_eq!(matches_within(&long_list, &[0; 1_000], &mut 200_000), Err(TooCostly));
    }

    #[test]
    fn the_texts_of_a_list_share_the_comparisons() {
        let mut left = 10;
        assert_eq!(matching(b"abc", [b"abc"; 2], |it| *it, &mut left).map(|it| it.len()), Ok(2));
        assert_eq!(left, 4);
        assert_eq!(matching(b"abc", [b"abc"; 2], |it| *it, &mut left), Err(TooCostly));
    }

    /// A simple, slow reference implementation.
    fn by_the_book(pattern: &[u8], text: &[u8]) -> bool {
        match (pattern, text) {
            ([], []) => true,
            ([], _) => false,
            ([b'*', rest @ ..], _) => (0..=text.len()).any(|skip| by_the_book(rest, &text[skip..])),
            (_, []) => false,
            (_, [byte, rest @ ..]) => {
                let (fits, bytes) = one(pattern, *byte);
                fits && by_the_book(&pattern[bytes..], rest)
            }
        }
    }

    proptest! {
        #[test]
        fn says_what_the_definition_says(pattern in "[ab*?\\[\\]^\\\\-]{0,8}", text in "[ab]{0,8}") {
            let (pattern, text) = (pattern.as_bytes(), text.as_bytes());
            prop_assert_eq!(matches(pattern, text), by_the_book(pattern, text));
        }
    }
}

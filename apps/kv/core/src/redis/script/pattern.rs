//! What a Lua pattern will cost.
//!
//! Lua's matcher cannot be interrupted, and may take for ever. So this one goes the same way first, and counts. It decides
//! nothing else: the results and the errors are Lua's own.
//!
//! The steps for plain bytes avoid iterators and closures, which double their time in a build without optimisation.

/// A match costs so many comparisons besides its own.
const MATCH_COMPARISONS: u64 = 16;

/// How a function of Lua searches.
pub(super) struct Search {
    /// Where it begins in the text.
    pub start: usize,
    /// Whether a leading `^` ties the match to that place.
    pub has_anchors: bool,
    pub matches_max: u64,
    /// What it reads for each match.
    pub replacement_bytes: u64,
}

impl Search {
    /// The comparisons of this search, or `max` if they are more.
    pub fn comparisons(&self, text: &[u8], pattern: &[u8], max: u64) -> u64 {
        let mut trial = Trial::new(text, max);
        _ = self.run(&mut trial, pattern, |_, _| ());
        max - trial.left
    }

    fn run(
        &self,
        trial: &mut Trial<'_>,
        pattern: &[u8],
        mut found: impl FnMut(usize, usize),
    ) -> Result<(), Ended> {
        let pattern = pattern.split(|byte| *byte == 0).next().unwrap_or_default();
        let anchored = pattern.strip_prefix(b"^").filter(|_| self.has_anchors);
        let (mut at, mut matches) = (self.start.min(trial.text.len()), 0);
        while at <= trial.text.len() && matches < self.matches_max {
            let end = trial.follow(at, anchored.unwrap_or(pattern))?;
            if let Some(end) = end {
                trial.captures.clear();
                trial.spend(MATCH_COMPARISONS + self.replacement_bytes)?;
                matches += 1;
                found(at, end);
            }
            if anchored.is_some() {
                break;
            }
            at = end.unwrap_or(0).max(at + 1);
        }
        Ok(())
    }
}

/// No comparison is left, or the pattern is malformed here, and Lua will raise an error.
struct Ended;

/// Where a match ends, if there is one.
type Found = Result<Option<usize>, Ended>;

struct Trial<'t> {
    text: &'t [u8],
    left: u64,
    captures: Vec<Capture>,
}

#[derive(Clone, Copy)]
enum Capture {
    Open(usize),
    Closed(usize, usize),
    Position,
}

impl<'t> Trial<'t> {
    fn new(text: &'t [u8], left: u64) -> Self {
        Self { text, left, captures: Vec::new() }
    }

    fn spend(&mut self, comparisons: u64) -> Result<(), Ended> {
        self.left = self.left.saturating_sub(comparisons);
        if self.left > 0 { Ok(()) } else { Err(Ended) }
    }

    /// Matches all of `pattern` at one place. Without a match, the captures are as they were.
    fn follow(&mut self, mut at: usize, mut pattern: &[u8]) -> Found {
        loop {
            self.spend(1)?;
            let next;
            (next, pattern) = match pattern {
                [] => return Ok(Some(at)),
                [b'$'] => return Ok((at == self.text.len()).then_some(at)),
                [b'(', b')', rest @ ..] => return self.open(Capture::Position, at, rest),
                [b'(', rest @ ..] => return self.open(Capture::Open(at), at, rest),
                [b')', rest @ ..] => return self.close(at, rest),
                [b'%', b'b', open, close, rest @ ..] => (self.balanced(at, *open, *close)?, rest),
                [b'%', b'f', b'[', ..] => {
                    let (set, rest) = split_class(&pattern[2..])?;
                    self.spend(2 * set.len() as u64)?;
                    let is_in = |at: usize| has(set, self.text.get(at).copied().unwrap_or(0));
                    ((!is_in(at.wrapping_sub(1)) && is_in(at)).then_some(at), rest)
                }
                [b'%', b'b' | b'f', ..] => return Err(Ended),
                [b'%', digit @ b'0'..=b'9', rest @ ..] => (self.repeated(at, *digit)?, rest),
                _ => match split_class(pattern)? {
                    (class, [times @ (b'?' | b'*' | b'+' | b'-'), rest @ ..]) => {
                        return self.several(at, (class, *times), rest);
                    }
                    (class, rest) => (self.takes(at, class)?.then_some(at + 1), rest),
                },
            };
            let Some(next) = next else { return Ok(None) };
            at = next;
        }
    }

    fn takes(&mut self, at: usize, class: &[u8]) -> Result<bool, Ended> {
        self.spend(class.len() as u64)?;
        Ok(at < self.text.len() && has(class, self.text[at]))
    }

    fn several(&mut self, at: usize, (class, times): (&[u8], u8), rest: &[u8]) -> Found {
        let mut end = at;
        if times == b'-' {
            loop {
                match self.follow(end, rest)? {
                    None if self.takes(end, class)? => end += 1,
                    found => return Ok(found),
                }
            }
        }
        while (times != b'?' || end == at) && self.takes(end, class)? {
            end += 1;
        }
        let (first, mut after) = (at + usize::from(times == b'+'), end + 1);
        while after > first {
            after -= 1;
            if let found @ Some(_) = self.follow(after, rest)? {
                return Ok(found);
            }
        }
        Ok(None)
    }

    fn open(&mut self, capture: Capture, at: usize, rest: &[u8]) -> Found {
        self.captures.push(capture);
        let found = self.follow(at, rest)?;
        self.captures.pop_if(|_| found.is_none());
        Ok(found)
    }

    fn close(&mut self, at: usize, rest: &[u8]) -> Found {
        let open = |(index, capture): (usize, &Capture)| match capture {
            Capture::Open(start) => Some((index, *start)),
            Capture::Closed(..) | Capture::Position => None,
        };
        let (index, start) = self.captures.iter().enumerate().rev().find_map(open).ok_or(Ended)?;
        self.spend(self.captures.len() as u64)?;
        self.captures[index] = Capture::Closed(start, at);
        let found = self.follow(at, rest)?;
        if found.is_none() {
            self.captures[index] = Capture::Open(start);
        }
        Ok(found)
    }

    /// `%bxy`.
    fn balanced(&mut self, at: usize, open: u8, close: u8) -> Found {
        let Some(inner) = self.text[at..].strip_prefix(&[open]) else { return Ok(None) };
        let mut depth = 1_usize;
        let last = inner.iter().position(|byte| {
            depth = if *byte == close { depth - 1 } else { depth + usize::from(*byte == open) };
            depth == 0
        });
        self.spend(last.unwrap_or(inner.len()) as u64)?;
        Ok(last.map(|last| at + last + 2))
    }

    /// `%1` to `%9`.
    fn repeated(&mut self, at: usize, digit: u8) -> Found {
        let earlier = match self.captures.get(usize::from(digit.wrapping_sub(b'1'))) {
            Some(Capture::Closed(start, end)) => &self.text[*start..*end],
            Some(Capture::Position) => return Ok(None),
            Some(Capture::Open(_)) | None => return Err(Ended),
        };
        self.spend(earlier.len() as u64 / 8)?;
        Ok(self.text[at..].starts_with(earlier).then_some(at + earlier.len()))
    }
}

/// Splits off the first item, which stands for one byte.
fn split_class(pattern: &[u8]) -> Result<(&[u8], &[u8]), Ended> {
    if let [first, rest @ ..] = pattern
        && !matches!(first, b'%' | b'[')
    {
        return Ok((std::slice::from_ref(first), rest));
    }
    let width = |at: usize| pattern.get(at).map(|byte| 1 + usize::from(*byte == b'%')).ok_or(Ended);
    let mut end = width(0)?;
    if pattern[0] == b'[' {
        end += usize::from(pattern.get(1) == Some(&b'^'));
        // A `]` that comes first is a member.
        end += width(end)?;
        while pattern.get(end) != Some(&b']') {
            end += width(end)?;
        }
        end += 1;
    }
    pattern.split_at_checked(end).ok_or(Ended)
}

fn has(class: &[u8], byte: u8) -> bool {
    match class {
        [b'.'] => true,
        [b'%', letter] => is_of_kind(*letter, byte),
        [b'[', b'^', members @ .., b']'] => !is_among(members, byte),
        [b'[', members @ .., b']'] => is_among(members, byte),
        [only] => *only == byte,
        _ => false,
    }
}

fn is_among(mut members: &[u8], byte: u8) -> bool {
    loop {
        let is_it;
        (is_it, members) = match members {
            [] => return false,
            [b'%', letter, rest @ ..] => (is_of_kind(*letter, byte), rest),
            // After a range that ends in an escape, another one may take the closing bracket.
            [b'%'] => return byte == b']',
            [low, b'-', high, rest @ ..] => ((*low..=*high).contains(&byte), rest),
            [member, rest @ ..] => (*member == byte, rest),
        };
        if is_it {
            return true;
        }
    }
}

fn is_of_kind(letter: u8, byte: u8) -> bool {
    let is_of_lower = match letter.to_ascii_lowercase() {
        b'a' => byte.is_ascii_alphabetic(),
        b'c' => byte.is_ascii_control(),
        b'd' => byte.is_ascii_digit(),
        b'l' => byte.is_ascii_lowercase(),
        b'p' => byte.is_ascii_punctuation(),
        b's' => matches!(byte, b' ' | b'\t'..=b'\r'),
        b'u' => byte.is_ascii_uppercase(),
        b'w' => byte.is_ascii_alphanumeric(),
        b'x' => byte.is_ascii_hexdigit(),
        b'z' => byte == 0,
        _ => return letter == byte,
    };
    is_of_lower == letter.is_ascii_lowercase()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    const FIND: Search =
        Search { start: 0, has_anchors: true, matches_max: 1, replacement_bytes: 0 };

    #[test]
    fn a_pattern_costs_what_it_takes_and_not_its_worst_case() {
        let text = format!("  a:{}:c  ", "b ".repeat(10_000));
        let cost =
            |pattern: &str| FIND.comparisons(text.as_bytes(), pattern.as_bytes(), 10_000_000);
        assert!(cost("^%s*(.-)%s*$") < 400_000 && cost("(.*):(.*):(.*)") < 400_000);
        assert_eq!(cost("(.*):(.*):(.*):"), 10_000_000);
    }

    #[test]
    fn it_finds_the_matches_that_lua_finds() {
        let items = r"[ab%.]|%[adsSwpz1b2f]|%b\(\)|%f\[%w\]|\[\^?[\]ab%\-]{1,4}\]|[()^$*+?\-\x00]";
        let patterns = prop::string::string_regex(&format!("({items}){{0,7}}")).unwrap();
        let lua = mlua::Lua::new();
        let source = "local text, pattern = ... \
            local from, to = text:find(pattern) return from, to, (select(2, text:gsub(pattern, '')))";
        let find = lua.load(source).into_function().unwrap();
        let config =
            ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::with_cases(5_000) };
        proptest!(config, |(pattern in patterns, text in r"[ab1 ()\]%\-\x00]{0,8}")| {
            let (search, mut found) = (Search { matches_max: u64::MAX, ..FIND }, Vec::new());
            let mut trial = Trial::new(text.as_bytes(), u64::MAX);
            let ours = search.run(&mut trial, pattern.as_bytes(), |from, to| found.push((from + 1, to)));
            // `find` takes a pattern without special characters as plain text.
            let is_plain = !pattern.split('\0').next().unwrap().contains(|it| "^$*+?.([%-".contains(it));
            if let Ok((from, to, count)) = find.call::<(Option<usize>, Option<usize>, usize)>((&*text, &*pattern)) {
                prop_assert!(ours.is_ok());
                prop_assert_eq!(found.len(), count);
                prop_assert!(is_plain || found.first().copied() == from.zip(to));
            }
        });
    }
}

//! Golden bytes: what nodes of different releases send each other keeps its meaning.
//!
//! Postcard names no variant and no field: it goes by position. So a file pins one sample of every variant of every
//! enum that a type contains. A line has the bytes, and what they mean. Lines are only ever added:
//! `UPDATE_GOLDEN=1` appends the samples of new variants, and never repairs a line that has changed its meaning.

mod samples;

use std::collections::BTreeSet;
use std::fmt::Debug;
use std::path::Path;

use serde::Serialize;
use serde::de::DeserializeOwned;

/// Ends each failure.
const ADVICE: &str = "See \"Keep what is released\" in CONTRIBUTING.md.";

/// Checks the postcard encoding of `T` against `file`.
///
/// # Panics
/// If a line now means something else, or a variant has no line.
#[track_caller]
pub fn check<T: Serialize + DeserializeOwned + Debug>(file: impl AsRef<Path>) {
    let file = file.as_ref();
    let pinned = std::fs::read_to_string(file).unwrap_or_default();
    let changed: String = pinned.lines().filter_map(changed::<T>).collect();
    assert!(changed.is_empty(), "released bytes have changed their meaning:\n{changed}{ADVICE}");
    let lines = samples::of::<T>().into_iter().map(|sample| line(&sample) + "\n");
    let missing: String = lines.filter(|line| !pinned.contains(line)).collect();
    if std::env::var_os("UPDATE_GOLDEN").is_some() {
        std::fs::write(file, pinned + &missing).unwrap();
    } else {
        let file = file.display();
        assert!(missing.is_empty(), "{file} lacks these; UPDATE_GOLDEN=1 adds them:\n{missing}");
    }
}

/// Checks that every line of `file` is still `offered`. `UPDATE_GOLDEN=1` adds what is new, for a release.
///
/// # Panics
/// If a line is gone.
#[track_caller]
pub fn check_offered(file: impl AsRef<Path>, offered: &BTreeSet<String>) {
    let released = std::fs::read_to_string(&file).unwrap();
    let gone: Vec<_> = released.lines().filter(|line| !offered.contains(*line)).collect();
    assert!(gone.is_empty(), "a release has offered these, and they are gone: {gone:#?}\n{ADVICE}");
    if std::env::var_os("UPDATE_GOLDEN").is_some() {
        std::fs::write(file, offered.iter().map(|line| format!("{line}\n")).collect::<String>())
            .unwrap();
    }
}

/// Bytes in hexadecimal.
pub fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

fn line<T: Serialize + Debug>(value: &T) -> String {
    format!("{} {value:?}", hex(&postcard::to_vec(value).unwrap()))
}

/// What has become of a line, unless its bytes still decode to its value, and that encodes to its bytes.
fn changed<T: Serialize + DeserializeOwned + Debug>(pinned: &str) -> Option<String> {
    let digits = pinned.split(' ').next().unwrap();
    let byte = |at| u8::from_str_radix(&digits[at..at + 2], 16).unwrap();
    let bytes: Vec<_> = (0..digits.len()).step_by(2).map(byte).collect();
    let now = postcard::from_bytes::<T>(&bytes).map_or_else(|it| it.to_string(), |it| line(&it));
    // A line can be thousands of characters long. Only the place of the first difference is shown.
    let same = pinned.chars().zip(now.chars()).take_while(|(was, now)| was == now).count();
    let part =
        |line: &str| line.chars().skip(same.saturating_sub(60)).take(120).collect::<String>();
    (now != pinned).then(|| format!("was: {}\nnow: {}\n", part(pinned), part(&now)))
}

#[cfg(test)]
mod tests {
    use serde::Deserialize;

    use super::*;

    #[derive(Debug, Serialize, Deserialize)]
    enum Outer {
        Nothing,
        Many(Vec<Option<Inner>>, Box<Outer>),
    }

    #[derive(Debug, Serialize, Deserialize)]
    enum Inner {
        Add(i64),
        Subtract(i64),
        Move { from: String, to: String },
    }

    #[test]
    fn every_variant_of_every_enum_inside_gets_a_sample() {
        let samples: Vec<_> = samples::of::<Outer>().iter().map(line).collect();
        assert_eq!(
            samples,
            [
                "00 Nothing",
                "01010100810100 Many([Some(Add(-65))], Nothing)",
                "01010101810100 Many([Some(Subtract(-65))], Nothing)",
                r#"010101020162016300 Many([Some(Move { from: "b", to: "c" })], Nothing)"#,
            ]
        );
        assert_eq!(samples.iter().find_map(|line| changed::<Outer>(line)), None);
    }

    #[test]
    fn swapped_variants_and_fields_are_noticed() {
        #[derive(Debug, Serialize, Deserialize)]
        enum Swapped {
            Subtract(i64),
            Add(i64),
            Move { to: String, from: String },
        }
        let lines: Vec<_> = samples::of::<Inner>().iter().map(line).collect();
        assert_eq!(lines.iter().filter_map(|line| changed::<Swapped>(line)).count(), 3);
    }

    #[test]
    #[should_panic = "they are gone"]
    fn what_is_no_longer_offered_is_noticed() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, "kept\nremoved\n").unwrap();
        check_offered(&file, &["kept".to_owned(), "new".to_owned()].into());
    }

    #[test]
    #[should_panic = "lacks these"]
    fn a_variant_without_a_line_is_noticed() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, "00 Nothing\n").unwrap();
        check::<Outer>(&file);
    }
}

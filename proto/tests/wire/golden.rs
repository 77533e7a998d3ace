//! The wire as it was released, in `golden/`: one file per kind, one sample per line.
//!
//! Version 1's samples are in `golden/` itself. Samples that differ in a later version are in a
//! directory named after that version. A change that breaks a sample breaks compatibility with
//! running nodes. For a new kind or sample, run with `UPDATE_GOLDEN=1` and review the diff.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::path::PathBuf;
use std::sync::LazyLock;
use std::{env, fs};

use bytes::Bytes;
use peer_ring_proto::{Frame, RawFrame, WireLimits, WireVersion, decode, encode, encoded_len};

use crate::samples::{self, Sample};
use crate::{changes, shapes};

/// Samples of one kind, each a label and its bytes.
type Samples = Vec<(String, Bytes)>;

/// The directory of a version's samples.
fn directory(version: WireVersion) -> PathBuf {
    let golden = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("golden");
    match version {
        WireVersion::V1 => golden,
        WireVersion::V2 => golden.join("v2"),
        WireVersion::V3 => golden.join("v3"),
        WireVersion::V4 => golden.join("v4"),
        WireVersion::V5 => golden.join("v5"),
        WireVersion::V6 => golden.join("v6"),
    }
}

fn messages(version: WireVersion) -> Vec<Sample> {
    match version {
        WireVersion::V1 => samples::messages(),
        WireVersion::V2 => samples::since_version_2(),
        WireVersion::V3 => samples::since_version_3(),
        WireVersion::V4 => changes::since_version_4(),
        WireVersion::V5 => shapes::since_version_5(),
        WireVersion::V6 => shapes::since_version_6(),
    }
}

fn encoded(version: WireVersion) -> BTreeMap<&'static str, Samples> {
    let mut files = BTreeMap::<_, Samples>::new();
    for (word, message) in messages(version) {
        let bytes = encode(&message, version);
        assert_eq!(bytes.len(), encoded_len(&message, version));
        files.entry(samples::kind(&message)).or_default().push((word.into(), bytes));
    }
    for (kind, word, frame) in samples::frames() {
        let RawFrame(bytes) = frame.encode(version);
        files.entry(kind).or_default().push((word.into(), bytes));
    }
    files
}

fn to_text(samples: &Samples) -> String {
    let mut text = String::new();
    for (word, bytes) in samples {
        let hex: String = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
        writeln!(text, "{word} {hex}").unwrap();
    }
    text
}

fn from_text(text: &str) -> Samples {
    let byte = |at: &[u8]| u8::from_str_radix(std::str::from_utf8(at).unwrap(), 16).unwrap();
    let line = |line: &str| {
        let (word, hex) = line.split_once(' ').unwrap();
        (word.to_owned(), hex.as_bytes().chunks(2).map(byte).collect())
    };
    text.lines().map(line).collect()
}

/// A file in its own directory, for data other than messages and frames. Updated from `samples` on
/// request.
pub fn file(name: &str, samples: &[(&str, Bytes)]) -> Samples {
    let file = directory(WireVersion::V1).join(name).join("v1.hex");
    if env::var_os("UPDATE_GOLDEN").is_some() {
        let samples = samples.iter().map(|(word, bytes)| ((*word).to_owned(), bytes.clone()));
        fs::write(&file, to_text(&samples.collect())).unwrap();
    }
    from_text(&fs::read_to_string(file).unwrap())
}

/// The files of a version, after bringing them up to date if that is asked for.
fn golden(version: WireVersion) -> BTreeMap<String, Samples> {
    if env::var_os("UPDATE_GOLDEN").is_some() {
        for (kind, samples) in encoded(version) {
            let file = directory(version).join(kind).with_extension("hex");
            fs::write(file, to_text(&samples)).unwrap();
        }
    }
    let files = fs::read_dir(directory(version)).unwrap().map(|file| file.unwrap().path());
    let files = files.filter(|path| path.extension().is_some_and(|extension| extension == "hex"));
    let kind = |path: &PathBuf| path.file_stem().unwrap().to_str().unwrap().to_owned();
    files.map(|path| (kind(&path), from_text(&fs::read_to_string(&path).unwrap()))).collect()
}

/// What was released, by version.
static GOLDEN: LazyLock<BTreeMap<WireVersion, BTreeMap<String, Samples>>> =
    LazyLock::new(|| WireVersion::ALL.map(|version| (version, golden(version))).into());

#[test]
fn every_kind_is_encoded_as_it_was_released() {
    for (version, golden) in &*GOLDEN {
        let encoded = encoded(*version);
        assert!(golden.keys().eq(encoded.keys()), "one file per kind, and no others");
        for (kind, samples) in encoded {
            assert_eq!(to_text(&samples), to_text(&golden[kind]), "{kind} in version {version}");
        }
    }
}

#[test]
fn what_was_released_is_decoded_as_it_was_meant() {
    let limits = WireLimits::default();
    for (version, golden) in &*GOLDEN {
        let bytes = |kind: &str, word: &str| {
            let sample = golden[kind].iter().find(|(w, _)| w == word);
            sample.unwrap_or_else(|| panic!("no {word} in {kind}")).1.clone()
        };
        for (word, message) in messages(*version) {
            let kind = samples::kind(&message);
            assert_eq!(decode(bytes(kind, word), &limits), Ok(message), "{kind} {word}");
        }
        for (kind, word, frame) in samples::frames() {
            let read = Frame::decode(RawFrame(bytes(kind, word)), *version, &limits);
            assert_eq!(read, Ok(frame), "{kind} {word} in version {version}");
        }
    }
}

#[test]
fn what_an_older_version_says_in_full_is_the_same_in_a_newer_one() {
    for (word, message) in samples::messages() {
        let [oldest, others @ ..] = WireVersion::ALL.map(|version| encode(&message, version));
        assert!(others.iter().all(|other| *other == oldest), "{word}");
    }
    for (word, message) in samples::since_version_2() {
        let [old, new] = [WireVersion::V2, WireVersion::V3].map(|it| encode(&message, it));
        assert_eq!(old, new, "{word}");
    }
    for (word, message) in samples::since_version_3() {
        assert_eq!(encode(&message, WireVersion::V3), encode(&message, WireVersion::V4), "{word}");
    }
}

#[test]
fn what_version_3_says_reaches_older_nodes_in_their_words() {
    let limits = WireLimits::default();
    let said = |word, version| {
        let (_, message) =
            samples::since_version_3().into_iter().find(|(it, _)| *it == word).unwrap();
        decode(encode(&message, version), &limits).unwrap()
    };
    let older = |kind, word| {
        let is_it = |(it, message): &Sample| *it == word && samples::kind(message) == kind;
        samples::messages().into_iter().find(is_it).unwrap().1
    };
    for version in [WireVersion::V1, WireVersion::V2] {
        assert_eq!(said("up_to", version), older("forward", "read"));
        assert_eq!(said("marks", version), older("copied", "same"));
        assert_eq!(said("keys", version), older("compared", "other"));
        assert_eq!(said("out_of_memory", version), older("refused", "overloaded"));
        assert_eq!(said("time", version), older("alive", "alive"));
        assert_eq!(said("panicked", version), older("refused", "bad_command"));
        assert_eq!(said("unreadable_record", version), older("refused", "bad_command"));
    }
}

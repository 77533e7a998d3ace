//! Feeds the parser that `PARSER` names. Checksums are put right first, or no input would get past them.

#![no_main]

use std::sync::LazyLock;

use bytes::{Bytes, BytesMut};
use peer_ring_fronts::glob;
use peer_ring_fronts::resp::request::{Limits, RequestParser};
use peer_ring_kv::backup::file::BackupReader;
use peer_ring_limiter::rules::Rules;
use peer_ring_proto::{Frame, RawFrame, WireLimits, WireVersion};
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

// These parsers are private to their crates.
#[allow(unused)]
#[path = "../../framework/storage/src"]
mod storage {
    pub mod format;
    pub mod log;
}
#[allow(unused)]
#[path = "../../apps/kv/core/src/head/page.rs"]
mod page;
use storage::{format, log};

static PARSER: LazyLock<fn(&[u8])> = LazyLock::new(|| match std::env::var("PARSER").as_deref() {
    Ok("resp") => resp,
    Ok("wire") => wire,
    Ok("log") => log_file,
    Ok("backup") => backup,
    Ok("pages") => pages,
    Ok("globs") => globs,
    Ok("rules") => rules,
    other => panic!("there is no parser {other:?}"),
});

libfuzzer_sys::fuzz_target!(|input: &[u8]| PARSER(input));

/// The requests do not depend on how their bytes arrive.
fn resp(input: &[u8]) {
    let limits = Limits {
        arguments_max: 20,
        bulk_bytes_max: 200,
        inline_bytes_max: 300,
        request_bytes_max: 600,
    };
    let read = |piece_bytes: usize| {
        let (mut parser, mut buffer, mut requests) =
            (RequestParser::new(limits), BytesMut::new(), Vec::new());
        for piece in input.chunks(piece_bytes.max(1)) {
            buffer.extend_from_slice(piece);
            while let Some(next) = parser.next(&mut buffer).transpose() {
                let Ok(request) = next else { return (requests, true) };
                requests.push(Vec::from_iter(request.iter().map(<[u8]>::to_vec)));
            }
        }
        (requests, false)
    };
    assert_eq!(read(input.len()), read(1 + input.len() % 7));
}

/// The first byte is the version. What was decoded can be sent on.
fn wire(input: &[u8]) {
    let Some((first, frame)) = input.split_first() else { return };
    let (version, limits) =
        (WireVersion::ALL[usize::from(*first) % WireVersion::ALL.len()], WireLimits::default());
    let _ = peer_ring_proto::decode(Bytes::copy_from_slice(frame), &limits);
    let mut frame = frame.to_vec();
    if let Some((covered, [_, checksum @ ..])) =
        frame.split_last_chunk_mut::<9>().filter(|_| version.has_checksums())
    {
        *checksum = xxh3_64(covered).to_le_bytes();
    }
    if let Ok(decoded) = Frame::decode(RawFrame(frame.into()), version, &limits) {
        let _ = decoded.encode(WireVersion::NEWEST);
    }
}

/// As a file, and as the content of its only frame.
fn log_file(input: &[u8]) {
    let header = [input.len() as u64, xxh3_64_with_seed(input, 1), 1].map(u64::to_le_bytes);
    for file in [input, &[&[2], header.as_flattened(), input].concat()] {
        let take = |_, entry: log::LogEntry<'_>| {
            let _ = (
                format::decode_record(entry.key, entry.value),
                format::decode_place(entry.key, entry.value),
            );
        };
        log::read(file, 0, take).expect("a slice can be read");
        log::has_frame_after(file, 0);
    }
}

fn backup(input: &[u8]) {
    let _ = peer_ring_kv::backup::Page::decode(Bytes::copy_from_slice(input));
    let (mut file, mut checksum) = (input.to_vec(), 0);
    let mut rest = file.get_mut("peer-ring backup\n".len() + 4..).unwrap_or_default();
    while let Some((head, more)) = rest.split_first_chunk_mut::<9>() {
        let length = u32::from_be_bytes([head[1], head[2], head[3], head[4]]);
        head[5..].copy_from_slice(&(!length).to_be_bytes());
        let Some((payload, more)) = more.split_at_mut_checked(length as usize) else { break };
        let Some((said, more)) = more.split_first_chunk_mut() else { break };
        checksum = xxh3_64_with_seed(payload, checksum ^ u64::from(head[0]));
        (*said, rest) = (checksum.to_be_bytes(), more);
    }
    if let Ok((_, mut reader)) = BackupReader::open(&file[..]) {
        while let Ok(Some(_)) = reader.any_block() {}
    }
}

/// A key, a newline, and a page. In a sorted leaf, the search finds what a walk finds.
fn pages(input: &[u8]) {
    let (key, bytes) = two(input);
    let mut page = page::Page::from(bytes.to_vec());
    let _ = (page.weight(), page.entry_above(key).map(|it| it.child()), page.is_full(1, 1));
    let (at, found) = page.search(key);
    if page.is_well_formed()
        && page.height() == 0
        && page.entries().is_sorted_by(|a, b| a.key < b.key)
    {
        let next = page.entries().find(|it| it.key >= key);
        assert_eq!(at, next.as_ref().map_or(page.end(), |it| it.span.start));
        assert_eq!(found.is_some(), next.is_some_and(|it| it.key == key));
        let span = found.map_or(at..at, |it| it.span);
        let newest = page.replace(span, key, b"value");
        let (count, pieces) = (page.weight().count, page.split(newest));
        assert_eq!(pieces.iter().chain([&page]).map(|it| it.weight().count).sum::<u64>(), count);
    }
}

/// A pattern, a newline, and a text. The index of patterns relies on their literal starts.
fn globs(input: &[u8]) {
    let (pattern, text) = two(input);
    let (is_match, (start, is_all)) = (glob::matches(pattern, text), glob::literal_start(pattern));
    assert!(!is_match || text.starts_with(&start));
    assert!(!is_all || is_match == (text == start));
    assert!(glob::matches_within(pattern, text, &mut 50).ok().is_none_or(|it| it == is_match));
}

fn rules(input: &[u8]) {
    if let Ok(Ok(rules)) = str::from_utf8(input).map(Rules::parse) {
        rules.find("shop", [("user", "ann"), ("path", "/checkout/ä")]);
    }
}

fn two(input: &[u8]) -> (&[u8], &[u8]) {
    let at = input.iter().position(|it| *it == b'\n').unwrap_or(0);
    (&input[..at], input.get(at + 1..).unwrap_or_default())
}

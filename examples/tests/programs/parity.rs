//! Each program's page lists every claim about its original, with tests that exist.

use std::collections::BTreeSet;
use std::path::Path;

/// The names of the functions in the Rust files below `folder`.
fn functions(folder: &Path, names: &mut BTreeSet<String>) {
    for path in folder.read_dir().unwrap().map(|entry| entry.unwrap().path()) {
        if path.is_dir() {
            functions(&path, names);
        } else if path.extension().is_some_and(|it| it == "rs") {
            let text = std::fs::read_to_string(path).unwrap();
            names.extend(
                text.split("fn ").filter_map(|rest| Some(rest.split_once('(')?.0.to_owned())),
            );
        }
    }
}

#[test]
fn all_sixty_one_claims_name_their_tests() {
    let (here, mut known) = (Path::new(env!("CARGO_MANIFEST_DIR")), BTreeSet::new());
    for folder in ["examples", "framework", "discovery", "apps", "sim"] {
        functions(&here.join("..").join(folder), &mut known);
    }
    let pages = [
        ("peer_ring_http", 15),
        ("causal_kv", 13),
        ("dnd", 9),
        ("caspaxos_http", 12),
        ("leaderless_kv", 12),
    ];
    for (program, claims) in pages {
        let page = std::fs::read_to_string(here.join(program).join("README.md")).unwrap();
        for number in 1..=claims {
            let row = page.lines().find(|line| line.starts_with(&format!("| P{number} |")));
            let tests =
                row.unwrap_or_else(|| panic!("{program} P{number}")).rsplit('|').nth(1).unwrap();
            let tests: Vec<_> = tests.split('`').skip(1).step_by(2).collect();
            assert!(
                !tests.is_empty() && tests.iter().all(|it| known.contains(*it)),
                "{program} P{number}: {tests:?}"
            );
        }
    }
}

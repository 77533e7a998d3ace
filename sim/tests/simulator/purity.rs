//! The pure crates and the simulator build without a runtime, so their actors cannot use one.

use std::collections::BTreeSet;
use std::process::Command;

/// Crates that would give an actor a clock, a socket, a thread or a random source. (`rand` without
/// `getrandom` uses only the seeds it is given.)
const FORBIDDEN: [&str; 11] = [
    "actix",
    "actix-rt",
    "axum",
    "crossbeam-channel",
    "futures-executor",
    "getrandom",
    "hyper",
    "mio",
    "socket2",
    "tokio",
    "tonic",
];

/// All dependencies of `package` according to cargo, except dev and build dependencies.
fn dependencies(package: &str) -> BTreeSet<String> {
    let cargo = std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into());
    let manifest = concat!(env!("CARGO_MANIFEST_DIR"), "/../Cargo.toml");
    let tree = Command::new(cargo)
        .args(["tree", "--offline", "--locked", "--edges", "normal", "--prefix", "none"])
        .args(["--format", "{p}", "--package", package, "--manifest-path", manifest])
        .output()
        .unwrap();
    assert!(tree.status.success(), "{}", String::from_utf8_lossy(&tree.stderr));
    let lines = String::from_utf8(tree.stdout).unwrap();
    lines.lines().filter_map(|line| line.split(' ').next().map(str::to_owned)).collect()
}

#[test]
fn the_pure_crates_and_the_simulator_depend_on_no_runtime() {
    let pure = [
        "peer-ring-core",
        "peer-ring-proto",
        "peer-ring-discovery-core",
        "peer-ring-entities-core",
        "peer-ring-kv-core",
        "peer-ring-sim",
    ];
    for package in pure {
        let dependencies = dependencies(package);
        assert!(dependencies.contains(package), "{dependencies:?}");
        let found: Vec<_> = FORBIDDEN.iter().filter(|name| dependencies.contains(**name)).collect();
        assert!(found.is_empty(), "{package} depends on {found:?}");
    }
}

#[test]
fn this_test_would_see_a_runtime() {
    let dependencies = dependencies("peer-ring");
    assert!(dependencies.contains("actix") && dependencies.contains("tokio"));
}

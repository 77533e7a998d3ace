//! The examples do what the README and the first pages of the manual say.

use std::path::Path;
use std::process::Command;

const PLAIN_APP: &str = include_str!("../../../docs/apps.md");
const FIRST_SIMULATION: &str = include_str!("../../../docs/first-simulation.md");

#[test]
fn the_plain_app_runs_as_it_is_shown() {
    let (_, program) = include_str!("../../first_app.rs").split_once("\n\n").unwrap();
    assert!(
        PLAIN_APP.contains(&format!("```rust\n{program}```")),
        "the page shows another program"
    );
    assert!(PLAIN_APP.contains("prints 1, 2 and 3"));
    let example = Command::new(env!("CARGO_BIN_EXE_first_app")).output().unwrap();
    assert!(example.status.success(), "{}", String::from_utf8_lossy(&example.stderr));
    assert_eq!(String::from_utf8_lossy(&example.stdout), "1\n2\n3\n");
}

#[test]
fn the_examples_of_the_first_pages_print_what_those_say() {
    let programs = Path::new(env!("CARGO_BIN_EXE_first_app")).parent().unwrap();
    let folder = tempfile::tempdir().unwrap();
    for page in [PLAIN_APP, FIRST_SIMULATION] {
        let commands: Vec<_> = page.lines().filter(|line| line.starts_with("cargo ")).collect();
        assert!(!commands.is_empty());
        for command in commands {
            let rest = command.strip_prefix("cargo run -p peer-ring-examples --bin ").unwrap();
            let (name, printed) = rest.split_once("# prints: ").unwrap();
            let mut example = Command::new(programs.join(name.trim()));
            let output = example.current_dir(folder.path()).output().unwrap();
            let said = String::from_utf8_lossy(&output.stdout);
            assert!(output.status.success() && said.contains(printed), "{command}: {output:?}");
        }
    }
}

#[test]
fn each_leader_of_the_election_has_a_higher_token() {
    let example = Command::new(env!("CARGO_BIN_EXE_locks")).output().unwrap();
    let said = String::from_utf8_lossy(&example.stdout);
    let tokens: Vec<_> = said.lines().filter_map(|line| line.rsplit(' ').next()).collect();
    assert_eq!(tokens, ["1", "2", "3"], "{said}{}", String::from_utf8_lossy(&example.stderr));
}

#[test]
fn every_job_is_done_although_workers_are_killed() {
    let example = Command::new(env!("CARGO_BIN_EXE_job_queue")).output().unwrap();
    let said = String::from_utf8_lossy(&example.stdout);
    assert!(said.starts_with("200 of 200 orders done, in order: true\n"), "{example:?}");
    assert!(said.ends_with("dead after 20 deliveries: no number\n"), "{said}");
}

#[actix_rt::test]
async fn the_client_takes_its_order_once() {
    let mut config = peer_ring::Config::new("n1").unwrap();
    config.listen = "127.0.0.1:0".parse().unwrap();
    let node = peer_ring::Node::builder()
        .config(config)
        .app(peer_ring_kv::Kv::default())
        .start()
        .await
        .unwrap();
    node.ready().await;
    let arguments = ["peer-ring", &node.listens_at().to_string(), "3"];
    let example = Command::new(env!("CARGO_BIN_EXE_client")).args(arguments).output().unwrap();
    assert_eq!(
        String::from_utf8_lossy(&example.stdout),
        "orders: 1\norders: 1\n3 keys are written and read\n",
        "{example:?}"
    );
}

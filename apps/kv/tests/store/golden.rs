//! Nodes of different releases read each other's commands and replies.

use peer_ring_core::backup;
use peer_ring_kv::{Command, Reply};
use peer_ring_testkit::golden;

#[test]
fn commands_and_replies_keep_their_bytes() {
    golden::check::<Command>("tests/golden/commands.txt");
    golden::check::<Reply>("tests/golden/replies.txt");
}

#[test]
fn those_of_backups_do_too() {
    golden::check::<backup::Command>("tests/golden/backup-commands.txt");
    golden::check::<backup::Reply>("tests/golden/backup-replies.txt");
}

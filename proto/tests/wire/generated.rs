//! Checks that `src/generated` matches `proto/peer/v1/peer.proto`, so that no build has to generate
//! it.
//!
//! After a change of the `.proto` file: `UPDATE_GENERATED=1 cargo test -p peer-ring-proto --test wire generated`.

#![allow(clippy::disallowed_methods, reason = "a test asks its environment")]

use std::path::Path;
use std::{env, fs};

const FILE: &str = "proto/peer/v1/peer.proto";
const PACKAGE: &str = ".peer_ring.peer.v1";
/// The name under which both parts are generated.
const GENERATED: &str = "peer_ring.peer.v1.rs";

#[test]
fn the_generated_files_are_those_of_the_proto_file() {
    let (here, out) =
        (Path::new(env!("CARGO_MANIFEST_DIR")), Path::new(env!("CARGO_TARGET_TMPDIR")));
    let files = protox::compile([here.join(FILE)], [here.join("proto")]).unwrap();
    // The messages. Large parts that are seldom sent are boxed, so that a message stays small.
    tonic_prost_build::configure()
        .build_client(false)
        .build_server(false)
        .bytes(PACKAGE)
        .boxed(format!("{PACKAGE}.Message.body.node_status"))
        .boxed(format!("{PACKAGE}.Message.body.voted"))
        .boxed(format!("{PACKAGE}.Compare.pull"))
        .boxed(format!("{PACKAGE}.Forward.change"))
        .boxed(format!("{PACKAGE}.Propose.previous"))
        .out_dir(out)
        .compile_fds(files.clone())
        .unwrap();
    compare(&out.join(GENERATED), &here.join("src/generated/messages.rs"));
    // The service. It carries a frame as bytes, which our own code checks before it decodes them.
    tonic_prost_build::configure()
        .extern_path(PACKAGE, "crate::wire")
        .extern_path(format!("{PACKAGE}.Frame"), "crate::frame::RawFrame")
        .codec_path("crate::grpc::RawCodec")
        .out_dir(out)
        .compile_fds(files)
        .unwrap();
    compare(&out.join(GENERATED), &here.join("src/generated/service.rs"));
}

fn compare(generated: &Path, kept: &Path) {
    if env::var_os("UPDATE_GENERATED").is_some() {
        fs::copy(generated, kept).unwrap();
    }
    let is_same = fs::read(generated).unwrap() == fs::read(kept).unwrap();
    assert!(is_same, "{} is out of date: run this test with UPDATE_GENERATED=1", kept.display());
}

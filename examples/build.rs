//! Generates the gRPC code of `leaderless_kv`, and the descriptors that its reflection serves.

use prost::Message;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let files = ["leaderless_kv/api.proto", "leaderless_kv/more.proto"];
    files.iter().for_each(|file| println!("cargo::rerun-if-changed={file}"));
    let descriptors = protox::compile(files, ["leaderless_kv"])?;
    let out = std::path::PathBuf::from(std::env::var("OUT_DIR")?);
    std::fs::write(out.join("api.descriptors"), descriptors.encode_to_vec())?;
    Ok(tonic_prost_build::configure().bytes(".api").compile_fds(descriptors)?)
}

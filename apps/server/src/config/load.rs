//! Loads a configuration from a file, environment overrides, and the host name.

use std::borrow::Cow;
use std::path::{Path, PathBuf};

use anyhow::{Context, anyhow, bail};
use serde_json::Value;

use super::discovery::DiscoverySection;
use super::{ListenSection, NodeConfig, check, environment, yaml};

/// The largest file that is read.
const FILE_BYTES_MAX: u64 = 1024 * 1024;

/// The parts of a process's environment that affect its configuration.
#[derive(Clone, Debug, Default)]
pub struct ProcessEnvironment {
    /// The environment's variables.
    pub variables: Vec<(String, String)>,
    /// The host's name.
    pub host: Option<String>,
}

impl ProcessEnvironment {
    /// Reads the surroundings of this process.
    ///
    /// # Errors
    /// When one of our variables is not UTF-8.
    pub fn of_this_process() -> anyhow::Result<Self> {
        let mut variables = Vec::new();
        for (name, text) in std::env::vars_os() {
            let Ok(name) = name.into_string() else { continue };
            if name.starts_with(environment::PREFIX) {
                let text = text.into_string().map_err(|_| anyhow!("{name}: is not UTF-8"))?;
                variables.push((name, text));
            }
        }
        let host = std::fs::read_to_string("/proc/sys/kernel/hostname").ok();
        let host = host.or_else(|| std::env::var("HOSTNAME").ok());
        Ok(Self { variables, host: host.map(|host| host.trim().to_owned()) })
    }
}

/// The configuration file: the `given` one, or that of the variable. An empty variable counts as unset.
pub fn file(given: Option<&Path>) -> Option<PathBuf> {
    let named = || std::env::var_os("PEER_RING_CONFIG").filter(|name| !name.is_empty());
    given.map(Path::to_owned).or_else(|| named().map(PathBuf::from))
}

/// Loads the file, if any, and applies the environment on top. The result is validated and has all
/// derived values filled in.
///
/// # Errors
/// The problem, with its field, line or variable.
pub fn load(
    defaults: &NodeConfig,
    file: Option<&Path>,
    surroundings: &ProcessEnvironment,
) -> anyhow::Result<NodeConfig> {
    load_with(defaults, file, surroundings, |_| Ok(()))
}

/// As [`load`], with what a command line says on top.
///
/// # Errors
/// As [`load`], or that of `amend`.
pub fn load_with(
    defaults: &NodeConfig,
    file: Option<&Path>,
    surroundings: &ProcessEnvironment,
    amend: impl FnOnce(&mut NodeConfig) -> anyhow::Result<()>,
) -> anyhow::Result<NodeConfig> {
    let config = match file {
        Some(file) => read(defaults, file)?,
        None => defaults.clone(),
    };
    let mut config = environment::overlay(config, &surroundings.variables)?;
    amend(&mut config)?;
    let config = settle(config, surroundings);
    let source = || match file {
        Some(file) => format!("{} and the environment", file.display()),
        None => "the environment".to_owned(),
    };
    check::check(&config).with_context(source)?;
    Ok(config)
}

/// The content of a valid file as it is written, without defaults.
pub fn as_written(file: Option<&Path>) -> Value {
    // A pipe cannot be read twice.
    let text = file.filter(|file| file.is_file()).and_then(|file| text_of(file).ok());
    text.and_then(|text| serde_saphyr::from_str(&text).ok()).unwrap_or_default()
}

fn text_of(file: &Path) -> anyhow::Result<String> {
    let name = file.display();
    let length = std::fs::metadata(file).with_context(|| format!("cannot read {name}"))?.len();
    if length > FILE_BYTES_MAX {
        bail!("{name}: a configuration of {length} bytes is larger than {FILE_BYTES_MAX}");
    }
    let bytes = std::fs::read(file).with_context(|| format!("cannot read {name}"))?;
    Ok(decode(&bytes).map_err(|problem| anyhow!("{name}: {problem}"))?.into_owned())
}

/// Parses a file, and neither completes nor checks it.
pub fn read(defaults: &NodeConfig, file: &Path) -> anyhow::Result<NodeConfig> {
    let (name, text) = (file.display(), text_of(file)?);
    yaml::parse(defaults, &text).map_err(|error| match error.snippet.as_str() {
        "" => anyhow!("{name}: {error}"),
        snippet => anyhow!("{name}: {error}\n{snippet}"),
    })
}

/// Decodes a file as UTF-8, or in the encoding given by its byte-order mark.
fn decode(bytes: &[u8]) -> Result<Cow<'_, str>, String> {
    let (text, encoding, is_damaged) = encoding_rs::UTF_8.decode(bytes);
    if !is_damaged {
        return Ok(text);
    }
    let before = text.split(char::REPLACEMENT_CHARACTER).next().unwrap_or_default();
    let line = before.matches('\n').count() + 1;
    Err(format!("line {line}: is not {}: save the file as UTF-8", encoding.name()))
}

/// Fills in what depends on other fields or on the host.
pub fn settle(mut config: NodeConfig, surroundings: &ProcessEnvironment) -> NodeConfig {
    if config.node.name.is_none() {
        config.node.name.clone_from(&surroundings.host);
    }
    // Only a static list implies the expected number of nodes.
    let listed = config.discovery.as_ref().map(DiscoverySection::listed);
    if let (None, Some(Some(_)) | None) = (config.ring.bootstrap_expect, listed) {
        let count = listed.flatten().unwrap_or_default().len();
        config.ring.bootstrap_expect = Some(count.max(1));
    }
    if !config.parts.has_redis && config.listen.resp == ListenSection::default().resp {
        config.listen.resp = None;
    }
    config.parts.constraints.clone().iter().for_each(|it| it.settle(&mut config));
    config.fronts.limits = config.fronts.limits.with_room();
    config
}

#[cfg(test)]
#[path = "load/tests.rs"]
mod tests;

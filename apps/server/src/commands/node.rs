//! `peer-ring node`: runs one node from its configuration.

use std::path::PathBuf;

use clap::Args;

use crate::config::{machine, yaml};
use crate::exit::{CommandFailure, Exit, OrExit, complain, say};
use crate::server::Server;
use crate::startup::Configured;
use crate::{logging, serving};

/// Runs one node from its configuration.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Environment variables override the file. A field's variable is PEER_RING_ plus its path in upper
case, joined by _: PEER_RING_REQUESTS_TIMEOUT_MS sets requests.timeout_ms. Text is trimmed, and
taken literally unless it is in quotes. null unsets a field. So does an empty value, except that
it is refused where the file sets a secret, or a field of data, tls or users. The rest is YAML.

SIGHUP reloads the file, as `peer-ring config reload` does. Certificates and users need no signal.

Examples:
  peer-ring node --config node.yml
  PEER_RING_LISTEN_PEERS=0.0.0.0:7601 peer-ring node --config node.yml --check
  PEER_RING_NODE_NAME=n1 \\
    PEER_RING_DISCOVERY_STATIC_MEMBERS='[{name: n1, address: 127.0.0.1:7601}]' peer-ring node
  peer-ring node --config node.yml --print-config")]
pub struct NodeArgs {
    /// The configuration file, also settable with PEER_RING_CONFIG. Without a file, the node uses
    /// the defaults and environment variables.
    #[arg(long, value_name = "FILE")]
    pub config: Option<PathBuf>,
    /// Only validate the configuration, and check its addresses and files on this machine. A
    /// port in use is only a warning, because this node may already be running.
    #[arg(long, conflicts_with = "print_config")]
    pub check: bool,
    /// Print the effective configuration as YAML that can be loaded again. If it contains secrets,
    /// loadable output requires --with-secrets.
    #[arg(long)]
    pub print_config: bool,
    /// Also print the secrets (the swim keys, and those of apps).
    #[arg(long, requires = "print_config")]
    pub with_secrets: bool,
}

/// Runs a node until it is told to stop.
///
/// # Errors
/// The configuration is invalid, or the node cannot start or stops unexpectedly.
pub fn node(server: &Server, options: &NodeArgs) -> Result<Exit, CommandFailure> {
    let configured = Configured::load(server, options.config.as_deref())?;
    if options.print_config {
        let print = if options.with_secrets { yaml::print_whole } else { yaml::print };
        say(print(&configured.given).trim_end());
        return Ok(Exit::Ok);
    }
    logging::filter(&configured.given.log).or_exit(Exit::Config)?;
    let fitted = configured.fit()?;
    let config = &fitted.loaded.config;
    if options.check {
        let of_files = config.load_security().or_exit(Exit::Config)?.doubts(config);
        config.check_files().or_exit(Exit::Config)?;
        drop(server.builder(config).or_exit(Exit::Config)?);
        say("the configuration is valid");
        // The node itself reports when it cannot record.
        for doubt in fitted.doubts.iter().chain(&of_files).chain(&machine::doubts(config)) {
            complain(format_args!("warning: {doubt}"));
        }
        return Ok(Exit::Ok);
    }
    logging::start(&config.log).or_exit(Exit::Config)?;
    serving::run(server, fitted.into_launch()?, |_| {})
}

#[cfg(test)]
mod tests {
    use peer_ring::{App, Key, Plan, Records};

    use super::*;

    #[derive(Clone)]
    struct Shop;

    impl App for Shop {
        const NAME: &'static str = "shop";
        type Command = String;
        type Reply = ();

        fn key(name: &String) -> Key {
            Key::from(name)
        }

        fn plan(&self, _: &String) -> Plan {
            Plan::change(3)
        }

        fn handle(&mut self, _: &mut Records<'_>, _: String) {}
    }

    #[test]
    fn a_check_refuses_a_namespace_that_is_named_like_another_app() {
        let address = peer_ring_testkit::ports::free_address();
        let is_valid = |namespaces: &str| {
            let server = Server::new().store().app(Shop).variables(&[
                ("PEER_RING_NODE_NAME", "n1"),
                ("PEER_RING_LISTEN", &format!("{{peers: '{address}', http: null, resp: null}}")),
                (
                    "PEER_RING_DISCOVERY",
                    &format!("static: {{members: [{{name: n1, address: '{address}'}}]}}"),
                ),
                ("PEER_RING_NAMESPACES", namespaces),
            ]);
            let check =
                NodeArgs { config: None, check: true, print_config: false, with_secrets: false };
            node(&server, &check).is_ok()
        };
        assert!(is_valid("{carts: {}}") && !is_valid("{shop: {}}"));
    }
}

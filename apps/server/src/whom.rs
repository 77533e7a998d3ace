//! Selects the node that a command queries, and interprets the response.

use anyhow::{Context, anyhow};
use clap::Args;
use peer_ring::admin::api::ErrorBody;
use serde::de::DeserializeOwned;

use crate::access::AccessArgs;
use crate::address;
use crate::exit::{CommandFailure, Exit, OrExit};
use crate::http::{AskError, NodeAnswer, NodeClient};

/// The node to query.
#[derive(Clone, Debug, Args)]
pub struct NodeAddressArgs {
    /// The node's HTTP address.
    #[arg(long, value_name = "HOST:PORT", value_parser = address::of_node, default_value = "127.0.0.1:7501")]
    pub address: String,
    #[command(flatten)]
    access: AccessArgs,
}

/// The node to query, and the output format.
#[derive(Clone, Debug, Args)]
pub struct NodeQueryArgs {
    #[command(flatten)]
    pub whom: NodeAddressArgs,
    /// Print JSON.
    #[arg(long)]
    pub json: bool,
}

impl NodeAddressArgs {
    /// A client of the node.
    pub fn client(&self) -> NodeClient<'_> {
        NodeClient { address: &self.address, access: &self.access }
    }

    /// Sends a GET for `path` and returns the response body.
    ///
    /// # Errors
    /// The node does not respond, or rejects the request.
    pub async fn get(&self, path: &str) -> Result<String, CommandFailure> {
        let answer = self.client().get(path).await;
        self.body(path, answer)
    }

    /// Sends a POST to `path` and returns the response body.
    ///
    /// # Errors
    /// The node does not respond, or rejects the request.
    pub async fn post(&self, path: &str, body: &str) -> Result<String, CommandFailure> {
        self.order("POST", path, body).await
    }

    /// As [`NodeAddressArgs::post`], with any method.
    ///
    /// # Errors
    /// The node does not respond, or rejects the request.
    pub async fn order(
        &self,
        method: &str,
        path: &str,
        body: &str,
    ) -> Result<String, CommandFailure> {
        let answer = self.client().order(method, path, body).await;
        self.body(path, answer)
    }

    /// The body of a successful response to a request for `path`.
    ///
    /// # Errors
    /// There is no response, or it is an error.
    pub fn body(
        &self,
        path: &str,
        answer: Result<NodeAnswer, AskError>,
    ) -> Result<String, CommandFailure> {
        let NodeAnswer { status, body } = answer.map_err(AskError::into_failure)?;
        if (200..300).contains(&status) {
            return Ok(body);
        }
        // A node sends a structured error. Any other response is shown verbatim.
        let cause = match serde_json::from_str::<ErrorBody>(&body) {
            Ok(ErrorBody { error }) if error.code == "unknown_route" => {
                anyhow!(
                    "{}: {} may run an earlier release, or lack the store",
                    error.message,
                    self.address
                )
            }
            Ok(ErrorBody { error }) => anyhow!("{}", error.message),
            Err(_) => anyhow!("{}{path}: {status}: {body}", self.address),
        };
        Err(cause).or_exit(Exit::Failed)
    }
}

/// Parses a node's response.
///
/// # Errors
/// The body is not a valid response of a node.
pub fn read<T: DeserializeOwned>(body: &str) -> anyhow::Result<T> {
    serde_json::from_str(body).context("the response is not from a peer-ring node")
}

/// A runtime for a command that only sends requests.
///
/// # Errors
/// The runtime cannot be created.
pub fn runtime() -> std::io::Result<tokio::runtime::Runtime> {
    tokio::runtime::Builder::new_current_thread().enable_all().build()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn said(status: u16, body: &str) -> String {
        let whom = NodeAddressArgs { address: "h:1".to_owned(), access: AccessArgs::default() };
        let answer = NodeAnswer { status, body: body.to_owned() };
        format!("{:#}", whom.body("/v1/x", Ok(answer)).unwrap_err().cause)
    }

    #[test]
    fn a_refusal_is_said_in_the_nodes_words() {
        let body = r#"{"error": {"code": "busy", "message": "a change is under way"}}"#;
        assert_eq!(said(409, body), "a change is under way");
        let body = r#"{"error": {"code": "unknown_route", "message": "no route"}}"#;
        assert_eq!(said(404, body), "no route: h:1 may run an earlier release, or lack the store");
        assert_eq!(said(502, "<html>"), "h:1/v1/x: 502: <html>");
    }
}

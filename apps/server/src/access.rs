//! How a command gets into a node: TLS, a user and a password.

use std::convert::Infallible;
use std::fmt;

use anyhow::anyhow;
use base64::prelude::{BASE64_STANDARD, Engine};
use clap::Args;
use peer_ring::security::{ClientTls, DEFAULT_USER, Stream, TlsProblem};
use tokio::net::TcpStream;

/// The variables of these options. A node ignores them, so a container can set them for both.
pub const VARIABLES: [&str; 4] = [
    "PEER_RING_CLIENT_AUTHORITY",
    "PEER_RING_CLIENT_USER",
    "PEER_RING_CLIENT_PASSWORD",
    "PEER_RING_CLIENT_PASSWORD_FILE",
];

/// What a node with TLS or users asks for.
#[derive(Clone, Debug, Default, Args)]
pub struct AccessArgs {
    /// Use TLS, and trust the certificates in this file.
    #[arg(long, value_name = "FILE", env = VARIABLES[0], value_parser = trusting, help_heading = "Access")]
    authority: Option<ClientTls>,
    /// The user to log in as, if not `default`.
    #[arg(long, value_name = "NAME", env = VARIABLES[1], help_heading = "Access")]
    user: Option<String>,
    /// The user's password. Prefer a file, or the variable PEER_RING_CLIENT_PASSWORD: other users of
    /// this machine can see options.
    #[arg(long, value_parser = given, help_heading = "Access")]
    password: Option<Password>,
    /// A file that holds the password.
    #[arg(long, value_name = "FILE", env = VARIABLES[3], value_parser = read, help_heading = "Access")]
    password_file: Option<Password>,
}

#[derive(Clone)]
struct Password(String);

impl AccessArgs {
    /// The user and its password, if either is given.
    pub fn login(&self) -> Option<(&str, String)> {
        // In this order, an option always takes precedence over a variable.
        let password = self.password.clone().or_else(|| self.password_file.clone()).map(|it| it.0);
        let password = password.or_else(|| std::env::var(VARIABLES[2]).ok());
        let user = self.user.as_deref().or(password.as_ref().and(Some(DEFAULT_USER)))?;
        Some((user, password.unwrap_or_default()))
    }

    /// The line of an HTTP request that logs in; empty without a login.
    pub fn header(&self) -> String {
        let encoded =
            |(user, password): (&str, String)| BASE64_STANDARD.encode(format!("{user}:{password}"));
        let line = |pair| format!("Authorization: Basic {pair}\r\n");
        self.login().map(encoded).map(line).unwrap_or_default()
    }

    /// Starts TLS on a connection to `address`, if an authority is given.
    ///
    /// # Errors
    /// The handshake fails.
    pub async fn secure(&self, address: &str, tcp: TcpStream) -> anyhow::Result<Stream> {
        let Some(tls) = &self.authority else { return Ok(tcp.into()) };
        let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
        tls.connect(host, tcp).await.map_err(|problem| match problem {
            TlsProblem::NotTls => anyhow!("{address}: {problem}, or has too many clients"),
            _ => anyhow!("{address}: {problem}"),
        })
    }
}

fn trusting(file: &str) -> Result<ClientTls, String> {
    ClientTls::trusting(file.as_ref()).map_err(|error| error.problem)
}

fn given(text: &str) -> Result<Password, Infallible> {
    Ok(Password(text.to_owned()))
}

fn read(file: &str) -> std::io::Result<Password> {
    Ok(Password(std::fs::read_to_string(file)?.trim_end_matches(['\r', '\n']).to_owned()))
}

impl fmt::Debug for Password {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Password").finish_non_exhaustive()
    }
}

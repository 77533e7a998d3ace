//! TLS and users. The configuration only names their files, so it holds no secret.

use std::path::PathBuf;

use anyhow::Context;
use peer_ring::security::{CertificateFiles, EVERY_NAMESPACE, FrontTls, PeerTls, Users};
use peer_ring_fronts::FrontSecurity;
use serde::{Deserialize, Serialize};

use super::NodeConfig;
use super::problem::ConfigProblem;

/// Certificates, and the ports that use them.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct TlsSection {
    /// Mutual TLS between nodes.
    pub peers: TlsMode,
    /// TLS for Redis clients.
    pub resp: TlsMode,
    /// TLS for HTTP clients and operators.
    pub http: TlsMode,
    /// The node's certificate.
    pub certificate: Option<PathBuf>,
    /// Its key.
    pub key: Option<PathBuf>,
    /// The authorities of the peers' certificates.
    pub authority: Option<PathBuf>,
    /// The certificate that clients see, if it is another one.
    pub front_certificate: Option<PathBuf>,
    /// Its key.
    pub front_key: Option<PathBuf>,
}

/// Whether a port speaks TLS.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum TlsMode {
    /// Never.
    #[default]
    Disabled,
    /// If the other end does.
    Optional,
    /// Always.
    Required,
}

/// Who may use the node.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct UsersSection {
    /// The users, their password hashes and their rights. If unset, everybody has every right.
    pub file: Option<PathBuf>,
}

/// What the files say, now and whenever they change.
pub struct LoadedSecurity {
    /// For the node's links.
    pub peers: Option<PeerTls>,
    /// For its fronts.
    pub fronts: FrontSecurity,
}

impl TlsSection {
    /// The files that are missing, or that nothing uses.
    pub fn problems(&self) -> Vec<ConfigProblem> {
        let for_peers = self.peers != TlsMode::Disabled;
        let has_own = self.front_certificate.is_some() || self.front_key.is_some();
        let for_nodes = for_peers || (self.is_for_clients() && !has_own);
        let (any, fronts) = ("tls.peers, tls.resp or tls.http", "tls.resp or tls.http");
        let files = [
            ("certificate", &self.certificate, for_nodes, any),
            ("key", &self.key, for_nodes, any),
            ("authority", &self.authority, for_peers, "tls.peers"),
            (
                "front_certificate",
                &self.front_certificate,
                has_own && self.is_for_clients(),
                fronts,
            ),
            ("front_key", &self.front_key, has_own && self.is_for_clients(), fronts),
        ];
        let problem = |(field, file, is_needed, modes): (&str, &Option<PathBuf>, bool, &str)| {
            let problem = match (file.is_some(), is_needed) {
                (false, true) => format!("is missing: {modes} needs it; see `peer-ring certs`"),
                (true, false) => format!("is not used: set {modes} to required"),
                _ => return None,
            };
            Some(ConfigProblem { field: format!("tls.{field}"), problem })
        };
        files.into_iter().filter_map(problem).collect()
    }

    fn is_for_clients(&self) -> bool {
        [self.resp, self.http] != [TlsMode::Disabled; 2]
    }

    fn for_peers(&self, cluster: &str) -> anyhow::Result<Option<PeerTls>> {
        let Some((own, authority)) =
            pair(&self.certificate, &self.key).zip(self.authority.as_ref())
        else {
            return Ok(None);
        };
        Ok(self.peers.apply(PeerTls::watch(&own, authority, cluster)?, PeerTls::optional))
    }

    fn for_clients(&self) -> anyhow::Result<Option<FrontTls>> {
        let own = pair(&self.front_certificate, &self.front_key);
        let own = own.or_else(|| pair(&self.certificate, &self.key));
        Ok(own.filter(|_| self.is_for_clients()).as_ref().map(FrontTls::watch).transpose()?)
    }
}

impl TlsMode {
    fn apply<T>(self, required: T, make_optional: fn(T) -> T) -> Option<T> {
        match self {
            Self::Disabled => None,
            Self::Optional => Some(make_optional(required)),
            Self::Required => Some(required),
        }
    }
}

impl NodeConfig {
    /// Reads the certificates and the users of a validated configuration.
    ///
    /// # Errors
    /// A file is unreadable or invalid.
    pub fn load_security(&self) -> anyhow::Result<LoadedSecurity> {
        let front = self.tls.for_clients().context("tls")?;
        let [redis_tls, http_tls] = [self.tls.resp, self.tls.http]
            .map(|mode| front.clone().and_then(|tls| mode.apply(tls, FrontTls::optional)));
        let users = self.users.file.as_deref().map(Users::watch).transpose();
        let users = users.context("users.file")?.unwrap_or_else(Users::unrestricted);
        let operate_listen = self.listen.operate.map(|address| address.to_string());
        let fronts = FrontSecurity { redis_tls, http_tls, users, operate_listen };
        Ok(LoadedSecurity { peers: self.tls.for_peers(&self.cluster).context("tls")?, fronts })
    }
}

impl LoadedSecurity {
    /// Warns of a certificate that peers will refuse, and of grants on namespaces that do not exist.
    pub fn doubts(&self, config: &NodeConfig) -> Vec<ConfigProblem> {
        let doubt = |field: &str, problem| ConfigProblem { field: field.to_owned(), problem };
        let flaw = self.peers.as_ref().and_then(PeerTls::flaw);
        let flaw =
            flaw.map(|it| doubt("tls.certificate", format!("peers will refuse this node: {it}")));
        let mut found = Vec::from_iter(flaw);
        let exists = |name: &str| name == EVERY_NAMESPACE || config.has_rights_in(name);
        for user in self.fronts.users.current().iter() {
            for grant in user.grants().iter().filter(|it| !exists(it.scope().0)) {
                let problem = format!(
                    "{} has {grant}, but there is no such namespace in this file",
                    user.name()
                );
                found.push(doubt("users.file", problem));
            }
        }
        found
    }
}

/// Warns if strangers can bypass the users by acting as a node.
pub fn doubts(config: &NodeConfig) -> Option<ConfigProblem> {
    let is_meant_to_be_shut = config.users.file.is_some() || config.tls.peers == TlsMode::Optional;
    let is_open = config.tls.peers != TlsMode::Required && !config.listen.peers.ip().is_loopback();
    (is_meant_to_be_shut && is_open).then(|| ConfigProblem {
        field: "tls.peers".to_owned(),
        problem: "is not required: whoever reaches listen.peers can act as a node".to_owned(),
    })
}

fn pair(certificate: &Option<PathBuf>, key: &Option<PathBuf>) -> Option<CertificateFiles> {
    Some(CertificateFiles { certificate: certificate.clone()?, key: key.clone()? })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture;

    fn wrong_fields(tls: &str) -> Vec<String> {
        let config: NodeConfig = fixture::parse(&format!("tls: {{{tls}}}")).unwrap();
        config.tls.problems().into_iter().map(|it| it.field).collect()
    }

    #[test]
    fn tls_is_never_off_for_want_of_a_file_or_of_a_mode() {
        assert_eq!(
            wrong_fields("peers: required"),
            ["tls.certificate", "tls.key", "tls.authority"]
        );
        assert_eq!(wrong_fields("http: optional, certificate: a"), ["tls.key"]);
        assert_eq!(wrong_fields("resp: required, front_key: a"), ["tls.front_certificate"]);
        assert_eq!(wrong_fields("certificate: a, key: b"), ["tls.certificate", "tls.key"]);
        assert_eq!(
            wrong_fields("resp: required, certificate: a, key: b, authority: c"),
            ["tls.authority"]
        );
        assert!(wrong_fields("resp: required, front_certificate: a, front_key: b").is_empty());
    }

    #[test]
    fn users_beside_an_open_port_for_peers_are_warned_of() {
        let doubt = |more: &str| {
            let text = format!("listen: {{peers: '0.0.0.0:7601'}}\n{more}");
            doubts(&fixture::parse(&text).unwrap()).is_some()
        };
        assert!(doubt("users: {file: a}") && doubt("tls: {peers: optional}"));
        assert!(!doubt("") && !doubt("users: {file: a}\ntls: {peers: required}"));
    }
}

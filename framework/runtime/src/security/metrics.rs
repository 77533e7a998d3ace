//! Wrong passwords, and troubles with certificates and users that show only at the next restart, as metrics.

use std::fmt;

use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, NoLabelSet};
use prometheus_client::metrics::MetricType;

use super::{FrontTls, PeerTls, Users, Watched};

/// Exports `certificate_expires_at_seconds` if there is a certificate, `security_files_invalid` if there is any file, and
/// `logins_refused_total` and `logins_delayed_total` if there are users. Add it with [`Handle::register`](crate::Handle::register).
#[derive(Debug)]
pub struct SecurityMetrics {
    /// The TLS of the node's links.
    pub peers: Option<PeerTls>,
    /// The TLS of its fronts.
    pub front: Option<FrontTls>,
    /// Its users.
    pub users: Watched<Users>,
}

impl Collector for SecurityMetrics {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let Self { peers, front, users } = self;
        let expiries =
            peers.iter().map(PeerTls::expires_s).chain(front.iter().map(FrontTls::expires_s));
        let stale = [
            peers.as_ref().map(PeerTls::is_stale),
            front.as_ref().map(FrontTls::is_stale),
            users.current().has_file().then(|| users.is_stale()),
        ];
        let is_stale = stale.into_iter().flatten().max().map(u64::from);
        for (name, help, value) in [
            ("certificate_expires_at_seconds", "When a certificate expires first", expiries.min()),
            ("security_files_invalid", "1 if certificates or users failed to reload", is_stale),
        ] {
            let Some(value) = value else { continue };
            let mut metric = encoder.encode_descriptor(name, help, None, MetricType::Gauge)?;
            metric.encode_gauge(&i64::try_from(value).unwrap_or(i64::MAX))?;
        }
        let users = users.current();
        let named = [
            ("logins_refused", "Wrong users, passwords and tokens"),
            ("logins_delayed", "Logins that have waited for the wrong ones of their address"),
        ];
        for ((name, help), count) in named.into_iter().zip(users.logins().counts()) {
            if users.has_file() {
                let mut metric =
                    encoder.encode_descriptor(name, help, None, MetricType::Counter)?;
                metric.encode_counter::<NoLabelSet, _, u64>(&count, None)?;
            }
        }
        Ok(())
    }
}

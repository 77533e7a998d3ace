//! `peer-ring status`: the status of running nodes, a line each.

use std::collections::BTreeSet;
use std::time::{Duration, UNIX_EPOCH};

use anyhow::anyhow;
use clap::Args;
use futures::future::join_all;
use peer_ring::Wall;
use peer_ring::admin::api::RingReport;
use serde::Serialize;
use serde_json::Value;

use crate::access::AccessArgs;
use crate::address;
use crate::exit::{CommandFailure, Exit, complain, say};
use crate::http::{AskError, NodeAnswer, NodeClient};
use crate::table::{Alignment, TextTable, thousands};
use crate::utc::Utc;
use crate::whom::read;

/// The timeout of the liveness check. The check needs no work, so a node that takes longer is hung.
const LIFE_WITHIN: Duration = Duration::from_secs(2);

/// How long before its expiry a certificate is warned of.
const EXPIRY_WARNING: Duration = Duration::from_secs(14 * 24 * 3_600);

/// Shows the status of running nodes.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Examples:
  peer-ring status --address 127.0.0.1:7501
  peer-ring status --address 127.0.0.1:7501,127.0.0.1:7502,127.0.0.1:7503
  peer-ring status --json
  peer-ring status --alive    # for supervisors that restart dead nodes, such as Docker
  peer-ring status --check    # for monitoring: fails also if a partition has no majority

Exits with 0 if all nodes are ready, 69 if a node does not respond, 1 if a node is not ready. With
--alive, a node passes even if it is not ready yet or cannot accept more clients.")]
pub struct StatusArgs {
    /// HTTP addresses of the nodes, separated by commas.
    #[arg(long, value_name = "HOST:PORT", value_parser = address::of_node, default_value = "127.0.0.1:7501", value_delimiter = ',')]
    address: Vec<String>,
    /// Print JSON.
    #[arg(long)]
    json: bool,
    /// Only check that the nodes are alive.
    #[arg(long, conflicts_with = "json")]
    alive: bool,
    /// Exit with 1 also if a node reaches no majority of the owners of some partition.
    #[arg(long, conflicts_with = "alive")]
    check: bool,
    #[command(flatten)]
    access: AccessArgs,
}

/// The status of one node.
#[derive(Clone, Debug, Serialize)]
struct StatusRow {
    address: String,
    is_ready: bool,
    /// Why it is not ready.
    reason: Option<String>,
    /// Why the ring cannot change, and the command that resolves it.
    stuck: Option<String>,
    cluster: String,
    epoch: u64,
    fingerprint: String,
    /// The number of members that the node can reach, including itself.
    alive: usize,
    members: usize,
    records: u64,
    records_bytes: u64,
    requests_inflight: u64,
    replicas_pending: u64,
    /// Copies of partitions on members that do not answer it.
    copies_missing: u64,
    /// Members that were down while tombstones filled the memory, and are not back.
    members_lapsed: u64,
    /// Partitions of whose owners it reaches no majority.
    partitions_without_majority: u64,
    /// Partitions whose owners may be missing writes that this node acknowledged.
    partitions_under_replicated: u64,
    /// Partitions whose records were lost while the node was down.
    partitions_lost: u64,
    /// Partitions for which only a minority of the owners still had records at that time.
    partitions_in_doubt: u64,
    /// Partitions with hash tags that may be torn.
    partitions_suspect: u64,
    /// The Unix time in seconds at which a certificate of the node expires first.
    certificate_expires_at: Option<u64>,
    /// Whether a file of certificates or users failed to reload.
    has_invalid_files: bool,
    /// Whether it has no users, and listens beyond loopback.
    is_open_to_all: bool,
    /// Whether its ring lacks the feature level of its release.
    is_unfinalized: bool,
    /// The wire protocol versions in use with peers, oldest first.
    wire: Vec<u64>,
}

/// Queries and prints the status of nodes.
///
/// # Errors
/// The process cannot send requests at all.
pub fn status(options: &StatusArgs) -> Result<Exit, CommandFailure> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let nodes =
        options.address.iter().map(|address| NodeClient { address, access: &options.access });
    if options.alive {
        for node in nodes {
            runtime.block_on(life(node))?;
            say(format_args!("{} lives", node.address));
        }
        return Ok(Exit::Ok);
    }
    let (mut found, mut silent, mut exit) = (Vec::new(), Vec::new(), Exit::Ok);
    let answers = runtime.block_on(join_all(nodes.map(ask)));
    for (address, answer) in options.address.iter().zip(answers) {
        match answer {
            Ok(status)
                if status.is_ready
                    && !(options.check && status.partitions_without_majority > 0) =>
            {
                found.push(status)
            }
            Ok(status) => {
                found.push(status);
                exit = worse(exit, Exit::Failed);
            }
            Err(failure) => {
                complain(format_args!("{:#}", failure.cause));
                silent.push(address.as_str());
                exit = worse(exit, failure.exit);
            }
        }
    }
    if options.json {
        say(serde_json::to_string_pretty(&found)?);
    } else if !found.is_empty() {
        say(table(&found, &silent).trim_end());
        found.iter().flat_map(StatusRow::warnings).for_each(say);
        for stuck in found.iter().filter_map(|it| it.stuck.as_ref()).collect::<BTreeSet<_>>() {
            say(format_args!("stuck: {stuck}"));
        }
    }
    Ok(exit)
}

/// A node that does not answer is worse than one that is not ready.
fn worse(one: Exit, other: Exit) -> Exit {
    if one.code() >= other.code() { one } else { other }
}

/// Fails if the node is not alive.
async fn life(node: NodeClient<'_>) -> Result<(), CommandFailure> {
    let health = match node.get_within("/healthz", LIFE_WITHIN).await {
        // A node at its connection limit refuses even the handshake.
        Err(AskError::Refused(_)) => return Ok(()),
        health => health.map_err(AskError::into_failure)?,
    };
    if lives(&health) {
        return Ok(());
    }
    Err(anyhow!("{}/healthz: {}: {}", node.address, health.status, health.body).into())
}

/// Whether this response shows a live node. A node that rejects the request is alive. A node that
/// has hit a bug is not.
fn lives(health: &NodeAnswer) -> bool {
    let refuses =
        || serde_json::from_str::<Value>(&health.body).is_ok_and(|it| it["error"].is_object());
    health.status == 200 || refuses()
}

async fn ask(node: NodeClient<'_>) -> Result<StatusRow, CommandFailure> {
    let get = async |path| node.get(path).await.map_err(AskError::into_failure);
    life(node).await?;
    let readiness = get("/readyz").await?;
    let ring = get("/v1/ring").await?;
    let metrics = get("/metrics").await?;
    let reason = reason(&readiness.body);
    // A node without a ring responds with an error.
    let ring: Option<RingReport> = if ring.status == 200 { Some(read(&ring.body)?) } else { None };
    let members = ring.as_ref().map_or(&[][..], |ring| &ring.members);
    let count = |name| metric(&metrics.body, name);
    let stuck = ring.as_ref().and_then(|ring| ring.stuck.clone());
    Ok(StatusRow {
        address: node.address.to_owned(),
        is_ready: readiness.status == 200,
        // This reason is printed once, below the table.
        reason: reason.filter(|reason| !stuck.as_ref().is_some_and(|stuck| stuck.contains(reason))),
        stuck,
        alive: members.iter().filter(|member| member.state == "alive").count(),
        members: members.len(),
        cluster: ring.as_ref().map(|ring| ring.cluster.clone()).unwrap_or_default(),
        epoch: ring.as_ref().map_or(0, |ring| ring.epoch),
        fingerprint: ring.map(|ring| ring.fingerprint).unwrap_or_default(),
        records: count("peer_ring_records"),
        records_bytes: count("peer_ring_records_bytes"),
        requests_inflight: count("peer_ring_requests_inflight"),
        replicas_pending: count("peer_ring_replicas_pending"),
        copies_missing: count("peer_ring_copies_missing"),
        members_lapsed: count("peer_ring_members_lapsed"),
        partitions_without_majority: count("peer_ring_partitions_without_majority"),
        partitions_under_replicated: count("peer_ring_partitions_under_replicated"),
        partitions_lost: count("peer_ring_partitions_lost"),
        partitions_in_doubt: count("peer_ring_partitions_in_doubt"),
        partitions_suspect: count("peer_ring_partitions_suspect"),
        certificate_expires_at: Some(count("peer_ring_certificate_expires_at_seconds"))
            .filter(|at| *at > 0),
        is_unfinalized: count("peer_ring_upgrade_unfinalized") > 0,
        is_open_to_all: count("peer_ring_ports_without_users") > 0,
        has_invalid_files: count("peer_ring_security_files_invalid") > 0,
        wire: values(&metrics.body, "peer_ring_link_wire_version"),
    })
}

impl StatusRow {
    /// Warnings about the records and the files, one per line.
    fn warnings(&self) -> Vec<String> {
        let Self { address, partitions_under_replicated: under, partitions_lost: lost, .. } = self;
        let partitions =
            |count| format!("{} partition{}", thousands(count), if count == 1 { "" } else { "s" });
        let mut lines = Vec::new();
        if *under > 0 {
            lines.push(format!(
                "under-replicated: {}, according to {address}: an owner may lack \
                 writes that were acknowledged without it",
                partitions(*under)
            ));
        }
        if *lost > 0 {
            lines.push(format!(
                "lost: the data in {} of {address}, if there was any: no owner has a record \
                 of them left",
                partitions(*lost)
            ));
        }
        if self.partitions_in_doubt > 0 {
            lines.push(format!(
                "in doubt: {} of {address}: a majority of the owners had lost all or the last of \
                 their records; writes that the others had missed are lost, if there were any",
                partitions(self.partitions_in_doubt)
            ));
        }
        if self.partitions_suspect > 0 {
            lines.push(format!(
                "suspect: {}, according to {address}: keys may be torn; `peer-ring check` names them",
                partitions(self.partitions_suspect)
            ));
        }
        if self.copies_missing > 0 {
            let count = thousands(self.copies_missing);
            lines.push(format!(
                "missing copies: {count}, according to {address}: their members do not answer"
            ));
        }
        if self.members_lapsed > 0 {
            lines.push(format!(
                "lapsed: {} of {} members, according to {address}: start or replace those that are down; until then, only agreed namespaces and entities free their tombstones",
                self.members_lapsed, self.members
            ));
        }
        if self.partitions_without_majority > 0 {
            let count = partitions(self.partitions_without_majority);
            lines.push(format!("no majority: {count}, according to {address}"));
        }
        let soon = (UNIX_EPOCH.elapsed().unwrap_or_default() + EXPIRY_WARNING).as_secs();
        if let Some(at) = self.certificate_expires_at.filter(|at| *at < soon) {
            let at = Utc(Wall(at * 1_000));
            lines.push(format!("certificate: renew that of {address}, which is valid until {at}"));
        }
        if self.is_unfinalized {
            lines.push(format!(
                "upgrade: not final at {address}; once no rollback is wanted, run `peer-ring ring finalize`"
            ));
        }
        if self.is_open_to_all {
            lines.push(format!(
                "no users: {address} listens beyond loopback, and gives everybody every right; set users.file"
            ));
        }
        if self.has_invalid_files {
            lines.push(format!(
                "invalid file: {address} cannot reload its certificates or users, and may not \
                 work after a restart; its log says why"
            ));
        }
        lines
    }
}

fn reason(readiness: &str) -> Option<String> {
    let body: Value = serde_json::from_str(readiness).ok()?;
    Some(body["reason"].as_str()?.to_owned())
}

/// The value of a metric without labels, or zero if it is absent.
fn metric(text: &str, name: &str) -> u64 {
    let value = |line: &str| line.strip_prefix(name)?.strip_prefix(' ')?.trim().parse().ok();
    text.lines().find_map(value).unwrap_or(0)
}

/// The different values of a metric with labels, in order.
fn values(text: &str, name: &str) -> Vec<u64> {
    let value = |line: &str| {
        let (_, value) = line.strip_prefix(name)?.strip_prefix('{')?.rsplit_once(' ')?;
        value.parse().ok()
    };
    let found: BTreeSet<_> = text.lines().filter_map(value).collect();
    found.into_iter().collect()
}

/// "2", or "1 and 2" while a cluster is upgraded; "-" without a peer.
fn wire(versions: &[u64]) -> String {
    if versions.is_empty() {
        return "-".to_owned();
    }
    versions.iter().map(u64::to_string).collect::<Vec<_>>().join(" and ")
}

/// One row per node, with unresponsive nodes last.
fn table(found: &[StatusRow], silent: &[&str]) -> String {
    let mut table = TextTable::new([
        ("ADDRESS", Alignment::Left),
        ("CLUSTER", Alignment::Left),
        ("RING", Alignment::Left),
        ("ALIVE", Alignment::Right),
        ("RECORDS", Alignment::Right),
        ("BYTES", Alignment::Right),
        ("IN FLIGHT", Alignment::Right),
        ("WIRE", Alignment::Left),
        ("READY", Alignment::Left),
    ]);
    for status in found {
        let StatusRow { address, cluster, epoch, fingerprint, .. } = status;
        table.row([
            address.clone(),
            cluster.clone(),
            format!("{epoch} ({fingerprint})"),
            format!("{} of {}", status.alive, status.members),
            thousands(status.records),
            thousands(status.records_bytes),
            thousands(status.requests_inflight),
            wire(&status.wire),
            match (&status.reason, status.is_ready) {
                (_, true) => "yes".to_owned(),
                (Some(reason), false) => format!("no: {reason}"),
                (None, false) => "no".to_owned(),
            },
        ]);
    }
    for address in silent {
        table.row([address, "-", "-", "-", "-", "-", "-", "-", "no answer"].map(str::to_owned));
    }
    table.to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_metric_is_found_by_its_whole_name() {
        let text =
            "# TYPE peer_ring_records gauge\npeer_ring_records_bytes 9\npeer_ring_records 3\n";
        assert_eq!(metric(text, "peer_ring_records"), 3);
        assert_eq!(metric(text, "peer_ring_records_bytes"), 9);
        assert_eq!(metric(text, "peer_ring"), 0);
    }

    #[test]
    fn a_node_that_refuses_a_question_lives_and_one_that_met_a_bug_does_not() {
        let lives = |status, body: &str| lives(&NodeAnswer { status, body: body.to_owned() });
        assert!(lives(200, r#"{"healthy": true}"#));
        assert!(lives(503, r#"{"error": {"code": "too_many_connections"}}"#));
        assert!(!lives(503, r#"{"healthy": false, "reason": "a shard panicked"}"#));
        assert!(!lives(404, "<html>"), "that is no node");
    }

    #[test]
    fn the_versions_spoken_with_all_peers_are_found() {
        let text = "\
peer_ring_link_wire_version{peer=\"n2\",lane=\"foreground\"} 2
peer_ring_link_wire_version{peer=\"n2\",lane=\"background\"} 2
peer_ring_link_wire_version{peer=\"n3\",lane=\"foreground\"} 1
";
        assert_eq!(values(text, "peer_ring_link_wire_version"), [1, 2]);
        assert_eq!(wire(&values("", "peer_ring_link_wire_version")), "-");
    }

    #[test]
    fn a_node_that_is_not_ready_says_why() {
        let status = StatusRow {
            address: "h:1".to_owned(),
            is_ready: false,
            stuck: None,
            is_open_to_all: false,
            reason: reason(r#"{"ready": false, "reason": "12 replicas are being filled"}"#),
            cluster: "dev".to_owned(),
            epoch: 1,
            fingerprint: "0f".to_owned(),
            alive: 2,
            members: 3,
            records: 1_234,
            records_bytes: 5,
            requests_inflight: 0,
            replicas_pending: 12,
            copies_missing: 256,
            members_lapsed: 1,
            partitions_without_majority: 0,
            partitions_under_replicated: 3,
            partitions_lost: 1_024,
            partitions_in_doubt: 7,
            partitions_suspect: 1,
            certificate_expires_at: None,
            is_unfinalized: false,
            has_invalid_files: false,
            wire: vec![1, 2],
        };
        let expected = "\
ADDRESS  CLUSTER  RING     ALIVE  RECORDS  BYTES  IN FLIGHT  WIRE     READY
h:1      dev      1 (0f)  2 of 3    1,234      5          0  1 and 2  no: 12 replicas are being filled
h:2      -        -            -        -      -          -  -        no answer
";
        let warnings = status.warnings();
        assert!(
            warnings[0].starts_with("under-replicated: 3 partitions, according to h:1: "),
            "{warnings:?}"
        );
        assert!(
            warnings[1].starts_with("lost: the data in 1,024 partitions of h:1"),
            "{warnings:?}"
        );
        assert!(warnings[2].starts_with("in doubt: 7 partitions of h:1"), "{warnings:?}");
        assert!(warnings[3].starts_with("suspect: 1 partition, according to h:1"), "{warnings:?}");
        assert!(warnings[4].starts_with("missing copies: 256, according to h:1"), "{warnings:?}");
        assert!(
            warnings[5].starts_with("lapsed: 1 of 3 members, according to h:1"),
            "{warnings:?}"
        );
        assert_eq!(table(&[status], &["h:2"]), expected);
    }
}

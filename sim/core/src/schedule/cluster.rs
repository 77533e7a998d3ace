//! Reads and writes the schedule lines about membership changes.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::time::Duration;

use peer_ring_core::handoff::transfer;
use peer_ring_core::reconfiguration::policy;
use peer_ring_core::storage::Durability;

use crate::schedule::span::Span;
use crate::schedule::words::{Words, Wrong};
use crate::topology::NodeIndex;
use crate::world::cluster::{self, Cluster, Discovery};
use crate::world::source::Source;

/// `NODE ...`: the nodes that join later, if at all.
pub(super) fn spares(mut words: Words<'_>) -> Result<BTreeSet<NodeIndex>, Wrong> {
    words.nodes(|_| false).map(|nodes| nodes.into_iter().collect())
}

/// `NAME ...`: the namespaces that are agreed.
pub(super) fn agreed(mut words: Words<'_>) -> Result<BTreeSet<String>, Wrong> {
    let mut names = BTreeSet::new();
    while names.is_empty() || words.peek().is_some() {
        names.insert(words.word("a namespace")?.to_owned());
    }
    Ok(names)
}

/// `[by SOURCE] within SPAN`: how nodes find each other.
pub(super) fn discovery(mut words: Words<'_>) -> Result<Discovery, Wrong> {
    let source = match words.is_next("by") {
        true => source(&mut words)?,
        false => Source::default(),
    };
    words.the("within")?;
    let within = words.span()?;
    words.end()?;
    Ok(Discovery { source, within })
}

fn source(words: &mut Words<'_>) -> Result<Source, Wrong> {
    let name = words.word("a source of discovery")?;
    name.parse().map_err(|_| Wrong(format!("'{name}' is no source of discovery")))
}

/// `SPAN to SPAN`.
pub(super) fn range(words: &mut Words<'_>) -> Result<RangeInclusive<Duration>, Wrong> {
    let least = words.span()?;
    words.the("to")?;
    let most = words.span()?;
    if least <= most { Ok(least..=most) } else { Err(Wrong("the range is empty".to_owned())) }
}

/// `settles in SPAN patience SPAN evicts after SPAN`, or `evicts never`.
pub(super) fn policy(mut words: Words<'_>) -> Result<policy::Settings, Wrong> {
    words.the("settles")?;
    words.the("in")?;
    let settle_delay = words.span()?;
    words.the("patience")?;
    let patience = words.span()?;
    words.the("evicts")?;
    let evict_after = match words.is_next("never") {
        true => None,
        false => {
            words.the("after")?;
            Some(words.span()?)
        }
    };
    words.end()?;
    Ok(policy::Settings { settle_delay, patience, evict_after, ..policy::Settings::default() })
}

/// `N pages N B/s`.
pub(super) fn transfers(mut words: Words<'_>) -> Result<transfer::Settings, Wrong> {
    let pages_max = words.number("a number of pages")?;
    words.the("pages")?;
    let bytes_per_second = words.number("a number of bytes a second")?;
    words.the("B/s")?;
    words.end()?;
    if pages_max == 0 || bytes_per_second == 0 {
        return Err(Wrong("nothing would ever be moved".to_owned()));
    }
    Ok(transfer::Settings { pages_max, bytes_per_second, ..cluster::transfers() })
}

/// `every SPAN grace SPAN`.
pub(super) fn exchange(mut words: Words<'_>) -> Result<(Duration, Duration), Wrong> {
    words.the("every")?;
    let every = words.span()?;
    words.the("grace")?;
    let grace = words.span()?;
    words.end()?;
    Ok((every, grace))
}

/// `written` or `synced`.
pub(super) fn records(mut words: Words<'_>) -> Result<Durability, Wrong> {
    let durability = match words.word("written or synced")? {
        "written" => Durability::Written,
        "synced" => Durability::Synced,
        other => return Err(Wrong(format!("records are written or synced, not {other:?}"))),
    };
    words.end()?;
    Ok(durability)
}

/// `N B`.
pub(super) fn cache(mut words: Words<'_>) -> Result<u64, Wrong> {
    let bytes = words.number("a number of bytes")?;
    words.the("B")?;
    words.end()?;
    Ok(bytes)
}

/// Writes these lines for a cluster, omitting defaults.
pub(super) fn write(cluster: &Cluster) -> Vec<String> {
    let mut lines = Vec::new();
    if !cluster.spares.is_empty() {
        let names: Vec<_> = cluster.spares.iter().map(NodeIndex::to_string).collect();
        lines.push(format!("spares {}", names.join(" ")));
    }
    if !cluster.agreed.is_empty() {
        lines.push(format!("agreed {}", Vec::from_iter(cluster.agreed.iter().cloned()).join(" ")));
    }
    if cluster.discovery != Discovery::default() {
        let Discovery { source, within } = &cluster.discovery;
        let by = match source {
            Source::Static => String::new(),
            other => format!("by {other} "),
        };
        lines.push(format!("discovery {by}within {}", Span(*within)));
    }
    if let Some(disk) = &cluster.disk {
        lines.push(format!("disks {} to {}", Span(*disk.start()), Span(*disk.end())));
    }
    match cluster.records {
        Some(Durability::Written) => lines.push("records written".to_owned()),
        Some(Durability::Synced) => lines.push("records synced".to_owned()),
        None => {}
    }
    lines.extend(cluster.cache_bytes_max.map(|bytes| format!("cache {bytes} B")));
    if !cluster.threads_apart.is_zero() {
        lines.push(format!("threads apart {}", Span(cluster.threads_apart)));
    }
    if !cluster.gathers_for.is_zero() {
        lines.push(format!("gathers for {}", Span(cluster.gathers_for)));
    }
    let policy::Settings { settle_delay, patience, evict_after, .. } = cluster.policy;
    let usual = policy::Settings::default();
    if (settle_delay, patience, evict_after)
        != (usual.settle_delay, usual.patience, usual.evict_after)
    {
        let evicts = match evict_after {
            Some(span) => format!("after {}", Span(span)),
            None => "never".to_owned(),
        };
        let (settles, patience) = (Span(settle_delay), Span(patience));
        lines.push(format!("steward settles in {settles} patience {patience} evicts {evicts}"));
    }
    let transfer::Settings { pages_max, bytes_per_second, exchange_every, tombstone_grace, .. } =
        cluster.transfers;
    let usual = cluster::transfers();
    if (pages_max, bytes_per_second) != (usual.pages_max, usual.bytes_per_second) {
        lines.push(format!("transfers {pages_max} pages {bytes_per_second} B/s"));
    }
    if !exchange_every.is_zero() {
        lines.push(format!(
            "exchange every {} grace {}",
            Span(exchange_every),
            Span(tombstone_grace)
        ));
    }
    lines
}

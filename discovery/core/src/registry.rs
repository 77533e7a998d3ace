//! The logic of discovery through a registry: tracks the nodes and maintains this node's entry.
//!
//! A registry is a list of entries, each tied to a lease. Two registries are supported:
//!
//! | | etcd | ZooKeeper |
//! |---|---|---|
//! | an entry | a key under a prefix | an ephemeral znode below a path |
//! | its lease | a lease | a session |
//!
//! On each connection the node watches, lists, and only then handles its lease and its own entry. A
//! registry that rejects writes, for lack of space or permission, can thus still be read. A broken
//! connection does not change the reported facts. The next connection watches and lists again, and
//! the differences are reported.

use std::collections::BTreeMap;

use peer_ring_core::actor::Outbox;
use peer_ring_core::id::NodeName;
use peer_ring_core::membership::{Fact, Sighting};
use peer_ring_core::planted;

use crate::announcement::{self, InvalidEntries};
use crate::said::ReportedNodes;

/// Events from a registry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum In {
    /// A connection is open. No state of the previous connection remains.
    Connected,
    /// A lease was granted.
    Granted {
        /// Its number.
        lease: i64,
    },
    /// This node's entry was written with the current lease.
    Announced,
    /// The lease ran out, or was revoked.
    LeaseLost,
    /// All entries.
    Listed {
        /// The revision of the listing.
        revision: i64,
        /// The entries, by name.
        entries: BTreeMap<String, Entry>,
    },
    /// The changes from the watch, in order.
    Changed(Vec<Change>),
}

/// The actions to perform.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Out {
    /// Report this fact to the node.
    Say(Fact),
    /// Warn the operator.
    Warn(String),
    /// Send this request to the registry.
    Ask(RegistryRequest),
}

/// A request to a registry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RegistryRequest {
    /// Watch all changes from now on.
    Watch,
    /// List all entries.
    List,
    /// Grant a lease.
    Grant,
    /// Keep this lease alive from now on.
    KeepAlive {
        /// The lease.
        lease: i64,
    },
    /// Write this node's entry with this lease, replacing any existing entry.
    Announce {
        /// The lease.
        lease: i64,
    },
}

/// An entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The value, or why this node cannot read it.
    pub value: Result<Vec<u8>, String>,
    /// The entry's lease; zero for none.
    pub lease: i64,
}

/// A change to an entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Change {
    /// The revision of the change. `None` if the entry was read after the change; such a read is
    /// never older than a listing.
    pub revision: Option<i64>,
    /// The entry's name.
    pub name: String,
    /// The new entry; `None` if it was deleted.
    pub entry: Option<Entry>,
}

/// This node's view of the entries.
#[derive(Debug)]
pub struct Registry {
    own: NodeName,
    lease: Option<i64>,
    /// Whether this node's entry was written with the current lease.
    is_announced: bool,
    /// The revision of the last listing.
    listed: i64,
    said: ReportedNodes,
}

impl Registry {
    /// An empty view for the node `own`.
    #[must_use]
    pub fn new(own: NodeName) -> Self {
        Self { own, lease: None, is_announced: false, listed: 0, said: ReportedNodes::default() }
    }

    /// The lease to release at shutdown.
    #[must_use]
    pub fn lease(&self) -> Option<i64> {
        self.lease
    }

    /// Handles an event and emits the resulting facts and requests.
    pub fn handle(&mut self, input: In, out: &mut Outbox<Out>) {
        match input {
            In::Connected => self.connected(out),
            In::Granted { lease } => {
                self.lease = Some(lease);
                ask(RegistryRequest::KeepAlive { lease }, out);
                if !self.is_announced {
                    ask(RegistryRequest::Announce { lease }, out);
                }
            }
            In::Announced => self.is_announced = true,
            // Several requests may report the same lost lease.
            In::LeaseLost => {
                let had_lease = self.lease.take().is_some();
                if planted!("lease-not-renewed", had_lease, false) {
                    self.is_announced = planted!("not-registered-again", false, true);
                    ask(RegistryRequest::Grant, out);
                }
            }
            In::Listed { revision, entries } => self.listed(revision, entries, out),
            In::Changed(changes) => {
                let mut unread = InvalidEntries::default();
                for change in changes {
                    self.changed(change, &mut unread, out);
                }
                warn(unread, out);
            }
        }
    }

    fn connected(&self, out: &mut Outbox<Out>) {
        if planted!("watch-not-set-again", true, !self.is_announced) {
            ask(RegistryRequest::Watch, out);
        }
        ask(RegistryRequest::List, out);
        match self.lease {
            None => ask(RegistryRequest::Grant, out),
            Some(lease) => {
                ask(RegistryRequest::KeepAlive { lease }, out);
                if !self.is_announced {
                    ask(RegistryRequest::Announce { lease }, out);
                }
            }
        }
    }

    fn listed(&mut self, revision: i64, entries: BTreeMap<String, Entry>, out: &mut Outbox<Out>) {
        self.listed = planted!("watch-one-late", revision, revision + 1);
        let mut unread = InvalidEntries::default();
        let nodes = entries.iter().filter_map(|(name, entry)| {
            let node = self.read(name, entry, &mut unread, out)?;
            Some((node.name.clone(), node))
        });
        let nodes = nodes.collect();
        warn(unread, out);
        for fact in self.said.all(nodes) {
            out.push(Out::Say(fact));
        }
        if !entries.contains_key(self.own.as_str()) {
            self.announce_again(out);
        }
    }

    fn changed(&mut self, change: Change, unread: &mut InvalidEntries, out: &mut Outbox<Out>) {
        if change.revision.is_some_and(|at| at <= self.listed) {
            return;
        }
        let Change { name, entry, .. } = change;
        let fact = match &entry {
            Some(entry) => {
                self.read(&name, entry, unread, out).and_then(|node| self.said.seen(node))
            }
            // An invalid name was never reported.
            None => NodeName::new(&name).ok().and_then(|name| self.said.lost(&name)),
        };
        if let Some(fact) = fact {
            out.push(Out::Say(fact));
        }
        if entry.is_none() && name == self.own.as_str() {
            self.announce_again(out);
        }
    }

    /// Rewrites this node's entry, which was deleted while its lease was still valid.
    fn announce_again(&mut self, out: &mut Outbox<Out>) {
        if let (Some(lease), true) = (self.lease, std::mem::take(&mut self.is_announced)) {
            ask(RegistryRequest::Announce { lease }, out);
        }
    }

    /// Decodes an entry. Returns the previously reported sighting in two cases. One is an
    /// unreadable entry, because a node of a later release still exists. The other is a node that
    /// uses this node's name, because this node knows its own address.
    fn read(
        &self,
        name: &str,
        entry: &Entry,
        unread: &mut InvalidEntries,
        out: &mut Outbox<Out>,
    ) -> Option<Sighting> {
        let value = entry.value.as_deref().map_err(String::clone);
        match value.and_then(|value| announcement::read(name, value)) {
            Ok(node) if node.name == self.own && self.lease != Some(entry.lease) => {
                // Until this node has announced itself, the entry is a leftover of its previous
                // run.
                if self.is_announced {
                    let warning = format!(
                        "another node announces itself as {}, at {}: two nodes must not share a \
                         name",
                        node.name, node.address
                    );
                    out.push(Out::Warn(warning));
                }
                self.said.get(&self.own).cloned()
            }
            Ok(node) => Some(node),
            Err(problem) => {
                unread.note(name, problem);
                let name = NodeName::new(name).ok()?;
                self.said.get(&name).cloned()
            }
        }
    }
}

fn ask(question: RegistryRequest, out: &mut Outbox<Out>) {
    out.push(Out::Ask(question));
}

fn warn(unread: InvalidEntries, out: &mut Outbox<Out>) {
    if let Some(warning) = unread.warning() {
        out.push(Out::Warn(warning));
    }
}

#[cfg(test)]
mod tests;

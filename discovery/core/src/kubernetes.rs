//! The logic of Kubernetes discovery: tracks the nodes and chooses the next request.
//!
//! The source lists the objects, then watches from the listing's version. When a watch ends, it
//! resumes from the last version received, including bookmarks. If that version has expired or a
//! request has failed, the source lists again, because an API server restored from a backup does
//! not know the versions that it issued earlier.

use std::collections::BTreeMap;

use peer_ring_core::actor::Outbox;
use peer_ring_core::id::NodeName;
use peer_ring_core::membership::{Fact, Sighting};
use peer_ring_core::planted;

use crate::said::ReportedNodes;

/// Events from Kubernetes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum In {
    /// An attempt starts, for the first time or after a failure.
    Started,
    /// A complete listing.
    Listed {
        /// The version of the listing.
        version: String,
        /// The slices, or pods.
        objects: Vec<Object>,
    },
    /// A slice or pod is new or has changed.
    Applied(Object),
    /// A slice or pod is gone.
    Removed {
        /// Its name.
        key: String,
        /// The version of the removal.
        version: String,
    },
    /// Nothing has changed up to this version.
    Bookmark {
        /// The version.
        version: String,
    },
    /// The watch ended, cleanly or not.
    Ended,
    /// The watch's starting version has expired.
    Gone,
}

/// Requests to Kubernetes and reports to the node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Out {
    /// Report this fact.
    Say(Fact),
    /// List everything.
    List,
    /// Watch from this version on.
    Watch {
        /// The last version that is known.
        version: String,
    },
    /// Warn the operator.
    Warn(String),
}

/// A slice or a pod, and the nodes that it describes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Object {
    /// Its name.
    pub key: String,
    /// Its version.
    pub version: String,
    /// Its nodes.
    pub nodes: Vec<Candidate>,
}

/// A node as described by one object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Candidate {
    /// The node.
    pub sighting: Sighting,
    /// The precedence when several objects describe the same node. The lowest rank wins.
    pub rank: Rank,
}

/// The precedence of candidates: non-terminating pods before terminating ones, then IPv4 before
/// IPv6.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Rank {
    /// Whether the pod is terminating.
    pub is_terminating: bool,
    /// Whether the address is IPv6.
    pub is_ipv6: bool,
}

/// This node's view of the pods.
#[derive(Debug)]
pub struct PodView {
    own: NodeName,
    objects: BTreeMap<String, Vec<Candidate>>,
    /// `None` until the first listing.
    version: Option<String>,
    said: ReportedNodes,
}

impl PodView {
    /// An empty view for the node `own`.
    #[must_use]
    pub fn new(own: NodeName) -> Self {
        Self { own, objects: BTreeMap::new(), version: None, said: ReportedNodes::default() }
    }

    /// Handles an event and emits the resulting facts and requests.
    pub fn handle(&mut self, input: In, out: &mut Outbox<Out>) {
        match input {
            In::Started | In::Gone => {
                planted!("gone-goes-on", self.version = None, {});
                self.go_on(out);
            }
            In::Ended => {
                self.look_for_own(out);
                self.go_on(out);
            }
            In::Listed { version, objects } => {
                let pair = |object: Object| (object.key, object.nodes);
                self.objects = objects.into_iter().map(pair).collect();
                self.version = Some(version);
                self.say(out);
                self.go_on(out);
            }
            In::Applied(Object { key, version, nodes }) => {
                if planted!("moved-is-lost") {
                    self.take_out(&key);
                }
                self.objects.insert(key, nodes);
                self.version = Some(version);
                self.say(out);
            }
            In::Removed { key, version } => {
                self.objects.remove(&key);
                self.version = Some(version);
                self.say(out);
            }
            In::Bookmark { version } => self.version = Some(version),
        }
    }

    /// Removes an object's nodes from all other objects. Used by a planted bug.
    fn take_out(&mut self, key: &str) {
        let had = self.objects.get(key).cloned().unwrap_or_default();
        let has_it = |it: &Candidate| had.iter().any(|was| was.sighting.name == it.sighting.name);
        self.objects.values_mut().for_each(|nodes| nodes.retain(|it| !has_it(it)));
    }

    fn go_on(&self, out: &mut Outbox<Out>) {
        out.push(match &self.version {
            Some(version) => Out::Watch { version: version.clone() },
            None => Out::List,
        });
    }

    fn say(&mut self, out: &mut Outbox<Out>) {
        let mut best: BTreeMap<NodeName, &Candidate> = BTreeMap::new();
        for candidate in self.objects.values().flatten() {
            let known = best.entry(candidate.sighting.name.clone()).or_insert(candidate);
            if candidate.rank < known.rank {
                *known = candidate;
            }
        }
        let nodes = best.into_iter().map(|(name, it)| (name, &it.sighting)).collect();
        for fact in self.said.all(nodes) {
            out.push(Out::Say(fact));
        }
    }

    /// Warns if this node is still not listed after a full watch. At startup, Kubernetes may not
    /// know the pod's address yet.
    fn look_for_own(&self, out: &mut Outbox<Out>) {
        let all: Vec<_> = self.objects.values().flatten().map(|it| &it.sighting.name).collect();
        if all.contains(&&self.own) {
            return;
        }
        let what = if all.is_empty() {
            "no pod is found: check the namespace, the service or selector, and the port name"
        } else {
            "this node is not among the pods: its name must equal its pod's name, and the \
             service's selector must match that pod"
        };
        out.push(Out::Warn(format!("{}: {what}", self.own)));
    }
}

#[cfg(test)]
mod tests;

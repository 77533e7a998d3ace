//! The pods and their assignment to slices.

use std::collections::BTreeMap;
use std::time::Duration;

use super::KubernetesEvent;
use super::server::Slice;
use crate::topology::NodeIndex;
use crate::world::discovery::DiscoveryEvent;
use crate::world::discovery::room::SourceContext;
use crate::world::random::Stream;

/// The maximum number of pods per slice. It is small, so that there are several slices.
const SLICE_MAX: usize = 3;

/// A pod's entry in a slice.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Endpoint {
    /// The pod's node.
    pub node: NodeIndex,
    /// Identifies the pod by the node start for which it was created.
    pub pod: u32,
    pub is_ready: bool,
}

/// A slice that is to be written, or deleted.
pub(super) type Write = (String, Option<Vec<Endpoint>>);

/// The pods, and the controller that assigns them to slices.
pub(super) struct Controller {
    pods: BTreeMap<NodeIndex, Endpoint>,
    /// How many slices there ever were.
    slices: u32,
    draws: Stream,
}

impl Controller {
    pub fn new(seed: u64) -> Self {
        let draws = Stream::new(seed, "kubernetes controller", &[]);
        Self { pods: BTreeMap::new(), slices: 0, draws }
    }

    /// A node starts: in the pod that it had, or in a new one.
    pub fn start(&mut self, room: &mut SourceContext<'_>, node: NodeIndex) {
        let start = room.starts(node);
        let new = Endpoint { node, pod: start, is_ready: true };
        let mut draws = room.stream("kubernetes pod comes", &[node.0.into(), start.into()]);
        let is_kept = draws.below(4) > 0;
        let pod = self.pods.entry(node).or_insert(new);
        *pod = if is_kept { Endpoint { is_ready: true, ..*pod } } else { new };
        self.hurry(room);
    }

    /// A node is down. Its pod is deleted if the stop was planned, and sometimes otherwise.
    pub fn stop(&mut self, room: &mut SourceContext<'_>, node: NodeIndex, said_goodbye: bool) {
        let numbers = [node.0.into(), room.starts(node).into()];
        let is_taken = room.stream("kubernetes pod goes", &numbers).below(3) == 0;
        if said_goodbye || is_taken {
            self.pods.remove(&node);
        } else if let Some(pod) = self.pods.get_mut(&node) {
            pod.is_ready = false;
        }
        self.hurry(room);
    }

    /// Schedules a reconciliation soon.
    pub fn hurry(&mut self, room: &mut SourceContext<'_>) {
        let after = self.draws.span(&(Duration::ZERO..=room.within / 2));
        room.at_backend(after, DiscoveryEvent::Kubernetes(KubernetesEvent::Reconcile));
    }

    /// The ordered writes that bring the slices up to date.
    ///
    /// A new pod goes into any slice with room. Pods are occasionally moved, since their placement
    /// is not guaranteed.
    pub fn reconcile(&mut self, slices: &BTreeMap<String, Slice>) -> Vec<Write> {
        let mut missing = self.pods.clone();
        let mut wanted = BTreeMap::new();
        for (key, slice) in slices {
            let stays = |was: &Endpoint| {
                let is = missing.get(&was.node).is_some_and(|is| is.pod == was.pod);
                if is { missing.remove(&was.node) } else { None }
            };
            let pods: Vec<_> = slice.endpoints.iter().filter_map(stays).collect();
            wanted.insert(key.clone(), pods);
        }
        if missing.is_empty() && self.draws.below(2) == 0 {
            missing.extend(self.uproot(&mut wanted).map(|pod| (pod.node, pod)));
        }
        for pod in missing.into_values() {
            let key = self.room_in(&wanted);
            wanted.entry(key).or_default().push(pod);
        }
        self.writes(slices, wanted)
    }

    /// Takes some pod out of its slice.
    fn uproot(&mut self, wanted: &mut BTreeMap<String, Vec<Endpoint>>) -> Option<Endpoint> {
        let mut lists: Vec<_> = wanted.values_mut().filter(|pods| !pods.is_empty()).collect();
        let at = self.draws.index(lists.len().max(1));
        lists.get_mut(at)?.pop()
    }

    /// A slice that has room, or else a new one.
    fn room_in(&mut self, wanted: &BTreeMap<String, Vec<Endpoint>>) -> String {
        let has_room = |pods: &Vec<_>| !pods.is_empty() && pods.len() < SLICE_MAX;
        let mut keys: Vec<_> = wanted.iter().filter(|it| has_room(it.1)).map(|it| it.0).collect();
        let new = format!("peers-{}", self.slices);
        if keys.is_empty() || self.draws.below(4) == 0 {
            keys = vec![&new];
            self.slices += 1;
        }
        self.draws.pick(&keys).to_string()
    }

    /// What differs: first the new slices, then those that change, in any order, then those that are
    /// empty.
    fn writes(
        &mut self,
        slices: &BTreeMap<String, Slice>,
        wanted: BTreeMap<String, Vec<Endpoint>>,
    ) -> Vec<Write> {
        let (mut new, mut changed, mut empty) = (Vec::new(), Vec::new(), Vec::new());
        for (key, pods) in wanted {
            match slices.get(&key) {
                Some(_) if pods.is_empty() => empty.push((key, None)),
                Some(slice) if slice.endpoints == pods => {}
                Some(_) => changed.push((key, Some(pods))),
                None => new.push((key, Some(pods))),
            }
        }
        self.draws.shuffle(&mut changed);
        new.into_iter().chain(changed).chain(empty).collect()
    }
}

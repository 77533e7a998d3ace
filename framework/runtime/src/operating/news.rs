//! Logs one line for each change to the ring or its members.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use peer_ring_core::app::Apps;
use peer_ring_core::id::{Epoch, Seat};
use peer_ring_core::key::Partitions;
use peer_ring_core::ring::{Definition, Definitions, Member, Reason, Ring, Strategy};
use peer_ring_core::view::{PeerState, View};
use tokio::time::{MissedTickBehavior, interval};

use crate::handle::HandleState;

/// How often member health is checked. A member is logged as down after two consecutive checks, so
/// that a reconnect is not reported.
const LOOK_EVERY: Duration = Duration::from_millis(500);

/// The state already logged, and the result of the last check.
#[derive(Debug, Default)]
struct ChangeLogger {
    epoch: Epoch,
    agreed: Option<BTreeSet<String>>,
    /// Whether the ring that the configuration was compared with had namespaces.
    compared: Option<bool>,
    defined_at: Epoch,
    /// The configured namespaces that the cluster has with the same definition.
    alike: BTreeSet<String>,
    /// Members logged as down.
    down: BTreeSet<Seat>,
    /// Members that were down at the last check.
    seen_down: BTreeSet<Seat>,
}

impl HandleState {
    /// Logs new rings and members that go down or return, for as long as the future is polled.
    pub(crate) async fn say_what_is_new(&self, partitions: Partitions) -> Infallible {
        let (mut view, mut news) = (self.view.clone(), ChangeLogger::default());
        let mut apps = self.configured_apps();
        let configured = apps.definitions();
        let mut compared_at = None;
        let mut looks = interval(LOOK_EVERY);
        looks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            let is_look = tokio::select! {
                biased;
                changed = view.changed() => match changed {
                    Ok(()) => false,
                    // The node has stopped, so there is nothing more to log.
                    Err(_) => pending().await,
                },
                _ = looks.tick() => true,
            };
            let view = view.borrow_and_update().clone();
            if let Some(line) = news.ring(&view) {
                tracing::info!("{line}");
            }
            // A sidecar is meant to take everything from the ring.
            if !self.is_sidecar {
                for line in news.ignored(&view, partitions, &configured) {
                    tracing::warn!("{line}");
                }
            }
            news.define(&view, &mut apps);
            let defined_at = view.ring.as_ref().map(|ring| ring.defined_at());
            if std::mem::replace(&mut compared_at, defined_at) != defined_at
                && let Some((name, app)) = apps.shared_namespace()
            {
                tracing::warn!(
                    "the store's namespace {name} has the name of one of the app {app}, and decides its consistency; rename one of them"
                );
            }
            for note in news.consistencies(&view, &apps).into_iter().filter(|_| !self.is_sidecar) {
                note.map_or_else(|it| tracing::warn!("{it}"), |it| tracing::info!("{it}"));
            }
            if is_look {
                for line in news.members(self.name.seat(), &view) {
                    tracing::info!("{line}");
                }
            }
        }
    }
}

impl ChangeLogger {
    /// The log line for the ring, if it is new.
    fn ring(&mut self, view: &View) -> Option<String> {
        let ring = view.ring.as_ref().filter(|ring| ring.epoch() > self.epoch)?;
        self.epoch = ring.epoch();
        let names: Vec<_> = ring.members().iter().map(|member| member.name.as_str()).collect();
        let still_moves = ring.is_moving() && ring.reason() != Reason::Moving;
        let moves = if still_moves { "; partitions move" } else { "" };
        let (epoch, reason) = (ring.epoch(), ring.reason().in_words());
        Some(format!("ring {epoch}: {reason}; members: {}{moves}", names.join(", ")))
    }

    /// At the first ring, and the first with namespaces, a warning for each part of the configuration that the cluster overrules.
    fn ignored(
        &mut self,
        view: &View,
        partitions: Partitions,
        configured: &Definitions,
    ) -> Vec<String> {
        let is_new = |ring: &&Arc<Ring>| self.compared != Some(ring.definitions().is_some());
        let Some(ring) = view.ring.as_ref().filter(is_new) else {
            return Vec::new();
        };
        let is_first = self.compared.replace(ring.definitions().is_some()).is_none();
        let (ours, theirs) = (partitions.count(), ring.partitions().count());
        let mut lines = Vec::from_iter((is_first && ours != theirs).then(|| format!(
            "ring.partitions is {ours}, and is ignored: the cluster has {theirs}; `peer-ring ring apply --partitions` changes that"
        )));
        let Some(defined) = ring.definitions() else {
            let is_added = ring.awaits(configured);
            let logged = configured.iter().filter(|(_, it)| it.is_logged() && !is_added);
            lines.extend(logged.map(|(name, _)| format!(
                "namespaces.{name}.history_ms is ignored: the cluster was founded without it; `peer-ring namespace set {name} --history TIME` changes that"
            )));
            return lines;
        };
        for (name, ours) in ring.adopted(configured) {
            let (wanted, most) = (configured[&name].n, ours.n);
            lines.extend((wanted > most && ring.strategy() != Strategy::Full).then(|| format!(
                "namespaces.{name}.n is {wanted}, and is lowered to the cluster's {most} replicas; raise those with `peer-ring ring apply --replicas`, and then n with `peer-ring namespace set`"
            )));
            let is_alike = |theirs: &Definition| {
                let ours = Definition { logged_since: theirs.logged_since, ..ours.clone() };
                *theirs == ours && theirs.is_logged() == configured[&name].is_logged()
            };
            let (how, command) = match defined.get(&name) {
                Some(theirs) if is_alike(theirs) => {
                    self.alike.insert(name);
                    continue;
                }
                Some(_) => ("has other settings for it", "set"),
                None => ("has no such namespace", "create"),
            };
            lines.push(format!(
                "namespaces.{name} is ignored: the cluster {how}; see `peer-ring namespace {command}`"
            ));
        }
        lines
    }

    fn define(&mut self, view: &View, apps: &mut Apps) {
        if let Some(ring) = view.ring.as_ref().filter(|it| it.defined_at() != self.defined_at) {
            self.defined_at = ring.defined_at();
            ring.definitions().into_iter().for_each(|all| apps.define(all));
        }
    }

    /// A log line for each namespace whose consistency has changed, or at first differs from the one that
    /// `apps` would found it with. An error is a warning.
    fn consistencies(&mut self, view: &View, apps: &Apps) -> Vec<Result<String, String>> {
        let agreed = view.ring.as_ref().map(|ring| ring.agreed());
        let Some(agreed) = agreed.filter(|agreed| Some(*agreed) != self.agreed.as_ref()) else {
            return Vec::new();
        };
        let (before, why) = match self.agreed.replace(agreed.clone()) {
            Some(before) => (before, ""),
            None => (
                apps.agreed_namespaces(),
                ", whatever the configuration says; `peer-ring namespace set` changes it",
            ),
        };
        // A namespace that is new, gone, or changed in other ways has its line in the ring's.
        let is_told = |name: &&String| {
            if view.ring.as_ref().is_some_and(|ring| ring.is_unchosen(name)) {
                return false;
            }
            let ring = view.ring.as_ref().filter(|ring| ring.definitions().is_some());
            ring.is_none_or(|ring| match why.is_empty() {
                true => ring.reason() == Reason::Consistency,
                false => self.alike.contains(*name) || stays_unagreed(ring, name),
            })
        };
        let changed = before.symmetric_difference(agreed).filter(is_told).map(|name| {
            let consistency = if agreed.contains(name) { "agreed" } else { "quorum" };
            Ok(format!("the consistency of {name} is {consistency}{why}"))
        });
        let unfit = agreed.iter().filter_map(|name| {
            let why = apps.check_agreed(name).err()?;
            if why == peer_ring_core::app::no_such_namespace(name) {
                return Some(Err(format!(
                    "{name} is agreed, but this node has no such app or namespace: give all nodes the same"
                )));
            }
            Some(Err(format!(
                "{name} is agreed, but this node does not serve it so: {why}. Mend the \
                 configuration, or run `peer-ring namespace set {name} --consistency quorum`"
            )))
        });
        changed.chain(unfit).collect()
    }

    /// A log line for each member that has gone down or returned.
    fn members(&mut self, here: Seat, view: &View) -> Vec<String> {
        let is_down = |seat: &Seat| *seat != here && view.health.state(*seat) == PeerState::Down;
        let members = view.ring.as_ref().map(|ring| ring.members()).unwrap_or_default();
        let down: BTreeSet<_> = members.iter().map(Member::seat).filter(is_down).collect();
        let mut lines = Vec::new();
        for member in members {
            let (name, seat) = (&member.name, member.seat());
            if self.seen_down.contains(&seat) && down.contains(&seat) && self.down.insert(seat) {
                lines.push(format!("{name} is down"));
            } else if !down.contains(&seat) && self.down.remove(&seat) {
                lines.push(format!("{name} is back"));
            }
        }
        self.down.retain(|seat| down.contains(seat));
        self.seen_down = down;
        lines
    }
}

/// Whether `name` is the namespace of an app, and will not become agreed by itself.
fn stays_unagreed(ring: &Ring, name: &str) -> bool {
    let is_defined = ring.definitions().is_some_and(|all| all.contains_key(name));
    !is_defined && !ring.agreed().contains(name) && !ring.is_unchosen(name)
}

#[cfg(test)]
mod tests {
    use peer_ring_core::actor::Wall;
    use peer_ring_core::id::{AppId, NodeName};
    use peer_ring_core::ring::{Blueprint, FEATURE_LEVEL, Lineage, Ring};
    use peer_ring_core::view::{Health, PeerHealth};

    use super::*;

    fn member(name: &str) -> Member {
        Member::new(NodeName::new(name).unwrap())
    }

    /// What n1 sees of a cluster of two, whose other member is in this state.
    fn view(state: PeerState) -> View {
        let blueprint = Blueprint {
            epoch: Epoch(1),
            strategy: Strategy::default(),
            partitions: Partitions::new(8).unwrap(),
            replicas: 2,
            members: vec![member("n1"), member("n2")],
        };
        let health = Health::new(vec![PeerHealth { seat: member("n2").seat(), state, id: None }]);
        let ring = Ring::build(blueprint, None).unwrap();
        View { ring: Some(Arc::new(ring)), health: Arc::new(health) }
    }

    #[test]
    fn each_ring_is_said_once_with_its_members() {
        let (mut news, mut view) = (ChangeLogger::default(), view(PeerState::Alive));
        assert_eq!(news.ring(&View::default()), None);
        assert_eq!(news.ring(&view).unwrap(), "ring 1: founded; members: n1, n2");
        assert_eq!(news.ring(&view), None);
        let members = ["n1", "n2", "n3"].map(member).to_vec();
        view.ring = view.ring.map(|ring| Arc::new(ring.begin(Wall(0), members).unwrap()));
        let line = news.ring(&view).unwrap();
        assert_eq!(line, "ring 2: partitions move; members: n1, n2, n3");
    }

    #[test]
    fn a_history_that_the_cluster_was_founded_without_is_said_once_to_be_ignored() {
        let (app, settings) = (AppId(1), Default::default());
        let plain = Definition { app, n: 2, r: None, w: None, settings, logged_since: Epoch::NONE };
        let logged = Definition { logged_since: Definition::FROM_NOW, ..plain.clone() };
        let configured = [("plain".to_owned(), plain), ("orders".to_owned(), logged)].into();
        let (mut news, view) = (ChangeLogger::default(), view(PeerState::Alive));
        let mut lines = || news.ignored(&view, Partitions::new(16).unwrap(), &configured);
        let mut first = lines();
        assert!(first.remove(0).starts_with("ring.partitions is 16"));
        assert!(
            matches!(&first[..], [it] if it.starts_with("namespaces.orders.history_ms is ignored"))
        );
        assert!(lines().is_empty());
    }

    #[test]
    fn the_history_of_an_added_store_is_not_said_to_be_ignored() {
        let (app, settings, logged_since) = (AppId(1), Default::default(), Definition::FROM_NOW);
        let logged = Definition { app, n: 2, r: None, w: None, settings, logged_since };
        let (configured, mut view) =
            ([("orders".to_owned(), logged)].into(), view(PeerState::Alive));
        let mut lineage = Lineage::default();
        lineage.level = FEATURE_LEVEL;
        view.ring = view.ring.map(|it| Arc::new(Ring::clone(&it).with_lineage(lineage).unwrap()));
        let partitions = Partitions::new(8).unwrap();
        assert_eq!(ChangeLogger::default().ignored(&view, partitions, &configured), [""; 0]);
    }

    #[test]
    fn more_replicas_than_the_ring_has_are_said_to_be_lowered() {
        let (app, settings, logged_since) = (AppId(1), Default::default(), Epoch::NONE);
        let two = Definition { app, n: 2, r: None, w: None, settings, logged_since };
        let three = Definition { n: 3, w: 3.try_into().ok(), ..two.clone() };
        let configured = [("two".to_owned(), two), ("three".to_owned(), three)].into();
        let mut view = view(PeerState::Alive);
        view.ring = view.ring.map(|it| Arc::new(Ring::clone(&it).founded_as(&configured)));
        let lines =
            ChangeLogger::default().ignored(&view, Partitions::new(8).unwrap(), &configured);
        let start = "namespaces.three.n is 3, and is lowered to the cluster's 2 replicas";
        assert!(matches!(&lines[..], [it] if it.starts_with(start)), "{lines:?}");
    }

    #[test]
    fn a_member_that_stays_down_is_said_to_be_once_and_so_is_its_return() {
        let here = member("n1").seat();
        let mut news = ChangeLogger::default();
        let mut look = |state| news.members(here, &view(state));
        assert!(look(PeerState::Down).is_empty(), "it may be back at once");
        assert!(look(PeerState::Alive).is_empty());
        assert!(look(PeerState::Down).is_empty());
        assert_eq!(look(PeerState::Down), ["n2 is down"]);
        assert!(look(PeerState::Down).is_empty());
        assert_eq!(look(PeerState::Alive), ["n2 is back"]);
        assert!(look(PeerState::Alive).is_empty());
    }
}

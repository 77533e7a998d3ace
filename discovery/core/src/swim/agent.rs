//! The pure half: datagrams and time in; datagrams, facts and orders out.
//!
//! foca decides which nodes are up. The [`Envelope`] rejects unauthenticated datagrams, [`Join`]
//! joins the cluster, and the [`Roster`] reports changes.

use std::net::SocketAddr;
use std::time::Duration;

use foca::{
    AccumulatingRuntime, Error, Foca, Member, NoCustomBroadcast, OwnedNotification, PostcardCodec,
    State, Timer,
};
use peer_ring_core::actor::{Actor, Instant, Now, Outbox};
use peer_ring_core::id::Seat;
use peer_ring_core::membership::{Fact, Sighting};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::envelope::{Body, DropReason, Dropped, Envelope};
use super::identity::GossipIdentity;
use super::join::Join;
use super::key::Keyring;
use super::message::{In, Out};
use super::renewal::Renewal;
use super::replay::ReplayGuard;
use super::roster::Roster;
use super::seeds::AwaitedSeeds;
use super::settings::Settings;
use super::timers::Timers;
use crate::BadSetting;

/// How many nodes are asked in each round of catching up.
const ASKED_A_ROUND: usize = 5;

/// How many times a leaving node sends its goodbye.
const GOODBYES: u8 = 4;

type Protocol = Foca<GossipIdentity, PostcardCodec, StdRng, NoCustomBroadcast>;

/// One node's part in the gossip.
pub struct Agent {
    settings: Settings,
    foca: Protocol,
    effects: AccumulatingRuntime<GossipIdentity>,
    timers: Timers,
    envelope: Envelope,
    roster: Roster,
    renewal: Renewal,
    rng: StdRng,
    /// How many nodes foca's settings are for.
    sized_for: usize,
    dropped: Dropped,
    phase: AgentPhase,
    /// Set while the agent does not settle for want of seeds.
    awaited: Option<AwaitedSeeds>,
}

/// An agent waits for its first wake, takes part, and leaves.
enum AgentPhase {
    New,
    In(Join),
    Leaving { goodbyes: u8, at: Instant },
    Left,
}

impl Agent {
    /// Creates the agent of a node that receives gossip at `gossip`. `start` must be higher than at
    /// any earlier start; the wall clock is suitable. All randomness derives from `seed`.
    ///
    /// # Errors
    /// [`BadSetting`] when the settings are invalid.
    pub fn new(
        settings: Settings,
        own: Sighting,
        gossip: SocketAddr,
        start: u64,
        seed: u64,
    ) -> Result<Self, BadSetting> {
        settings.check(&own)?;
        let mut rng = StdRng::seed_from_u64(seed);
        let identity = GossipIdentity::new(settings.said_of(own), gossip, start);
        let heard = ReplayGuard::new(Duration::from_millis(settings.clock_skew_max_ms));
        let keys = Keyring::new(&settings.keys()?);
        let forget_after = Duration::from_millis(settings.forget_after_ms);
        Ok(Self {
            envelope: Envelope::new(keys, heard, rng.random(), settings.datagram_bytes_max),
            roster: Roster::new(identity.seat(), forget_after),
            foca: Foca::new(
                identity,
                settings.config(1),
                StdRng::seed_from_u64(rng.random()),
                PostcardCodec,
            ),
            settings,
            effects: AccumulatingRuntime::new(),
            timers: Timers::default(),
            renewal: Renewal::default(),
            rng,
            sized_for: 1,
            dropped: Dropped::default(),
            phase: AgentPhase::New,
            awaited: None,
        })
    }

    /// Makes the agent settle only when a majority of its seeds is up, if it has any. Its node founds no cluster before.
    pub fn await_seeds(&mut self) {
        self.awaited = (!self.settings.seeds.is_empty()).then(AwaitedSeeds::default);
    }

    /// Whether it still [awaits seeds](Agent::await_seeds).
    #[must_use]
    pub fn awaits_seeds(&self) -> bool {
        self.awaited.is_some()
    }

    /// Notes how many seeds have names without an address, for the next [`In::Seeds`].
    pub fn note_unresolved(&mut self, seeds: usize) {
        self.awaited.iter_mut().for_each(|it| it.unresolved = seeds);
    }

    /// The numbers of dropped datagrams, by reason.
    #[must_use]
    pub fn dropped(&self) -> Dropped {
        self.dropped
    }

    /// The other nodes that are up.
    pub fn members(&self) -> impl Iterator<Item = &GossipIdentity> {
        self.foca.iter_members().map(Member::id)
    }

    /// Whether no other node is up.
    #[must_use]
    pub fn is_alone(&self) -> bool {
        self.foca.num_members() == 0
    }

    /// Whether this node was declared dead again soon after renewing its identity. This happens
    /// repeatedly when another node has the same name.
    #[must_use]
    pub fn is_contested(&self) -> bool {
        self.renewal.is_quarrel()
    }

    /// This node's current identity.
    #[must_use]
    pub fn identity(&self) -> &GossipIdentity {
        self.foca.identity()
    }

    fn datagram(&mut self, now: Now, from: SocketAddr, bytes: &[u8], out: &mut Outbox<Out>) {
        let heard = match self.envelope.unwrap(now.wall, bytes) {
            // Two dead nodes would notify each other of their deaths forever.
            Ok(Body::Packet(_)) if self.renewal.is_dead() => Ok(()),
            Ok(Body::Packet(packet)) => self.packet(packet),
            Ok(Body::Who(seat)) => {
                self.answer(now, from, seat, out);
                Ok(())
            }
            Ok(Body::Here { start, identity }) => self.seed_is(start, identity),
            Err(why) => Err(why),
        };
        if let Err(why) = heard {
            self.dropped.count(why);
        }
    }

    fn packet(&mut self, packet: &[u8]) -> Result<(), DropReason> {
        self.foca.handle_data(packet, &mut self.effects).map_err(|error| match error {
            Error::Decode(_) | Error::MalformedPacket | Error::DataTooBig => DropReason::Malformed,
            _ => DropReason::Refused,
        })
    }

    fn answer(&mut self, now: Now, to: SocketAddr, seat: Seat, out: &mut Outbox<Out>) {
        let start = self.start_known_of(seat);
        let here = Body::Here { start, identity: self.foca.identity().clone() };
        out.push(Out::Send { to, bytes: self.envelope.wrap(now.wall, &here) });
    }

    /// Handles a seed's response: its identity, and the start that it knows for this node.
    fn seed_is(&mut self, start: u64, seed: GossipIdentity) -> Result<(), DropReason> {
        // Amid a quarrel, other nodes are asked too.
        if let Some(awaited) = self.awaited.as_mut().filter(|_| !self.renewal.is_quarrel()) {
            awaited.answered.insert(seed.seat());
        }
        let own = self.foca.identity();
        if seed.seat() == own.seat() {
            return Err(DropReason::Refused);
        }
        // This node's clock went back while it was away.
        if start > own.start() {
            self.become_later_than(start);
        }
        self.foca.announce(seed, &mut self.effects).map_err(|_| DropReason::Refused)
    }

    fn ask(&mut self, now: Now, seeds: &[SocketAddr], out: &mut Outbox<Out>) {
        self.awaited.iter_mut().for_each(|it| it.addresses = Some(seeds.to_vec()));
        let own = self.foca.identity().gossip();
        let is_member = |at: &SocketAddr| self.members().any(|member| member.gossip() == *at);
        let strangers: Vec<_> =
            seeds.iter().copied().filter(|seed| *seed != own && !is_member(seed)).collect();
        self.ask_who(now, &strangers, out);
    }

    /// Asks each address for its identity and for the start that it knows for this node.
    fn ask_who(&mut self, now: Now, places: &[SocketAddr], out: &mut Outbox<Out>) {
        let who = Body::Who(self.foca.identity().seat());
        for &to in places {
            out.push(Out::Send { to, bytes: self.envelope.wrap(now.wall, &who) });
        }
    }

    fn moved(&mut self, gossip: SocketAddr) {
        if gossip != self.foca.identity().gossip() {
            self.become_identity(self.foca.identity().moved(gossip));
        }
    }

    /// Takes a new start, higher than `start` and than all known starts of this node's seat.
    fn become_later_than(&mut self, start: u64) {
        let own = self.foca.identity();
        let latest = self.start_known_of(own.seat()).max(own.start()).max(start);
        self.become_identity(own.started(latest.saturating_add(1)));
    }

    /// Switches to a new identity and notifies some peers.
    fn become_identity(&mut self, identity: GossipIdentity) {
        // The identity differs from the previous one, and fits wherever that one did.
        let _ = self.foca.change_identity(identity, &mut self.effects);
        self.ask_some();
    }

    /// The latest start that foca knows of the node on this seat; zero when it knows of none.
    fn start_known_of(&self, seat: Seat) -> u64 {
        let known = self.foca.iter_membership_state().find(|it| it.id().seat() == seat);
        known.map_or(0, |member| member.id().start())
    }

    fn leave(&mut self, now: Now) {
        if matches!(self.phase, AgentPhase::New | AgentPhase::In(_)) {
            let identity = self.foca.identity().leaving();
            // Both calls notify some peers. Later goodbyes make up for any failure here.
            let _ = self.foca.change_identity(identity, &mut self.effects);
            let _ = self.foca.leave_cluster(&mut self.effects);
            let goodbyes = if self.is_alone() { 0 } else { GOODBYES };
            self.phase = AgentPhase::Leaving { goodbyes, at: now.tick };
        }
    }

    fn say_goodbye(&mut self, now: Now, out: &mut Outbox<Out>) {
        let AgentPhase::Leaving { goodbyes, at } = &mut self.phase else { return };
        if *at > now.tick {
            return;
        }
        if *goodbyes == 0 {
            self.phase = AgentPhase::Left;
            return out.push(Out::Left);
        }
        *goodbyes -= 1;
        *at = now.tick + Duration::from_millis(self.settings.gossip_interval_ms);
        // Each goodbye goes to a new random set of peers.
        let _ = self.foca.gossip(&mut self.effects);
    }

    /// Runs foca's expired timers.
    fn run_timers(&mut self, now: Now, out: &mut Outbox<Out>) {
        let late = self.timers.deadline().map_or(Duration::ZERO, |due| now.tick.since(due));
        if late >= Duration::from_millis(self.settings.probe_interval_ms) {
            self.timers.put_off(late);
        }
        while let Some(timer) = self.timers.pop(now.tick) {
            if self.is_refuted(&timer) {
                continue;
            }
            // The only possible error is a probe interrupted by a change of identity.
            let _ = self.foca.handle_timer(timer, &mut self.effects);
            self.perform(now, out);
        }
    }

    /// Whether this timer ends a suspicion that was refuted. foca 2.0 does not mark the node down
    /// in that case, but still notifies it that it was declared down.
    fn is_refuted(&self, timer: &Timer<GossipIdentity>) -> bool {
        let Timer::ChangeSuspectToDown { member_id, incarnation, .. } = timer else { return false };
        let suspect = Member::new(member_id.clone(), *incarnation, State::Suspect);
        !self.foca.iter_membership_state().any(|member| *member == suspect)
    }

    fn find_way_in(&mut self, now: Now, out: &mut Outbox<Out>) {
        let known = self.foca.num_members();
        let up = || self.foca.iter_members().map(Member::id).chain([self.foca.identity()]);
        self.awaited.take_if(|seeds| seeds.are_among(up()));
        let is_waiting = self.awaited.is_some();
        let AgentPhase::In(join) = &mut self.phase else { return };
        if join.asks(now.tick, known == 0 || is_waiting, self.rng.random_range(0.5..1.0)) {
            out.push(Out::Resolve);
        }
        let catches_up = join.catches_up(now.tick, known);
        if is_waiting {
            join.put_off(now.tick);
        }
        if join.settles(now.tick) {
            out.push(Out::Fact(Fact::Settled));
        }
        if catches_up {
            self.ask_some();
        }
    }

    /// Asks some nodes for their members.
    fn ask_some(&mut self) {
        for asked in self.draw_members() {
            // If this request fails, the next round asks other nodes.
            let _ = self.foca.announce(asked, &mut self.effects);
        }
    }

    /// A few random nodes that are up, possibly with duplicates.
    fn draw_members(&mut self) -> Vec<GossipIdentity> {
        let known: Vec<_> = self.members().cloned().collect();
        let draws = ASKED_A_ROUND.min(known.len());
        (0..draws).map(|_| known[self.rng.random_range(0..known.len())].clone()).collect()
    }

    /// Does what foca asked for.
    fn perform(&mut self, now: Now, out: &mut Outbox<Out>) {
        self.perform_once(now, out);
        if matches!(self.phase, AgentPhase::In(_)) && self.renewal.renews(now.tick) {
            self.become_later_than(0);
            if self.renewal.is_quarrel() {
                let asked: Vec<_> =
                    self.draw_members().iter().map(GossipIdentity::gossip).collect();
                self.ask_who(now, &asked, out);
            }
            self.perform_once(now, out);
        }
    }

    fn perform_once(&mut self, now: Now, out: &mut Outbox<Out>) {
        while let Some((after, timer)) = self.effects.to_schedule() {
            self.timers.set(now.tick + after, timer);
        }
        while let Some((to, packet)) = self.effects.to_send() {
            let bytes = self.envelope.wrap(now.wall, &Body::Packet(&packet));
            out.push(Out::Send { to: to.gossip(), bytes });
        }
        while let Some(notification) = self.effects.to_notify() {
            let news = self.notice(now, notification);
            news.into_iter().for_each(|fact| out.push(Out::Fact(fact)));
        }
        self.fit_config();
    }

    fn notice(
        &mut self,
        now: Now,
        notification: OwnedNotification<GossipIdentity>,
    ) -> Option<Fact> {
        match notification {
            OwnedNotification::MemberUp(identity) => self.roster.up(&identity),
            OwnedNotification::MemberDown(identity) => self.roster.down(now.tick, &identity),
            OwnedNotification::Rename(_, identity) => {
                let is_up = self.members().any(|member| *member == identity);
                self.roster.renamed(&identity, is_up)
            }
            OwnedNotification::Active => {
                self.roster.hears_again(now.tick);
                self.with_join(|join| join.met(now.tick))
            }
            OwnedNotification::Idle => self.with_join(|join| join.parted(now.tick)),
            OwnedNotification::Defunct => {
                self.renewal.died(now.tick);
                None
            }
            // An identity of ours does not renew itself.
            OwnedNotification::Rejoin(_) => None,
        }
    }

    fn with_join(&mut self, act: impl FnOnce(&mut Join)) -> Option<Fact> {
        match &mut self.phase {
            AgentPhase::In(join) => act(join),
            AgentPhase::New | AgentPhase::Leaving { .. } | AgentPhase::Left => {}
        }
        None
    }

    /// The number of retransmissions and the suspicion timeout depend on the cluster's size.
    fn fit_config(&mut self) {
        let nodes = self.foca.num_members() + 1;
        if nodes != self.sized_for {
            self.sized_for = nodes;
            // No immutable setting changes.
            let _ = self.foca.set_config(self.settings.config(nodes));
        }
    }
}

impl Actor for Agent {
    type In = In;
    type Out = Out;

    fn handle(&mut self, now: Now, input: In, out: &mut Outbox<Out>) {
        match (input, &self.phase) {
            (In::Leave, _) => self.leave(now),
            (In::Keys(keys), _) => self.envelope.use_keys(Keyring::new(&keys)),
            (In::Datagram { from, bytes }, AgentPhase::In(_)) => {
                self.datagram(now, from, &bytes, out)
            }
            (In::Seeds(seeds), AgentPhase::In(_)) => self.ask(now, &seeds, out),
            (In::Moved(gossip), AgentPhase::In(_) | AgentPhase::New) => self.moved(gossip),
            // The agent has not started yet, or has left.
            (
                In::Datagram { .. } | In::Seeds(_) | In::Moved(_),
                AgentPhase::New | AgentPhase::Leaving { .. } | AgentPhase::Left,
            ) => {}
        }
        self.perform(now, out);
    }

    fn deadline(&self) -> Option<Instant> {
        match &self.phase {
            AgentPhase::New => Some(Instant::default()),
            AgentPhase::In(join) => {
                let forget_at = self.roster.deadline().filter(|_| !self.is_alone());
                let others = [self.timers.deadline(), forget_at, self.renewal.deadline()];
                others.into_iter().flatten().chain([join.deadline()]).min()
            }
            AgentPhase::Leaving { at, .. } => Some(*at),
            AgentPhase::Left => None,
        }
    }

    fn wake(&mut self, now: Now, out: &mut Outbox<Out>) {
        if matches!(self.phase, AgentPhase::New) {
            self.phase = AgentPhase::In(Join::new(now.tick, &self.settings));
        }
        if matches!(self.phase, AgentPhase::In(_)) {
            self.run_timers(now, out);
            self.find_way_in(now, out);
            // An isolated node forgets no peers, because it may itself be cut off.
            if !self.is_alone() {
                self.roster.forget(now.tick).for_each(|fact| out.push(Out::Fact(fact)));
            }
        }
        self.say_goodbye(now, out);
        self.perform(now, out);
    }
}

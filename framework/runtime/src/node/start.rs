//! Startup: determines the node's identity and starts its actors on their threads.

use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};

use actix::Addr;
use actix_rt::Arbiter;
use peer_ring_core::app::Apps;
use peer_ring_core::id::{ActorId, ClusterId, NodeId, NodeName};
use peer_ring_core::identity::{Identity, PersistedIdentity};
use peer_ring_core::options::Options;
use peer_ring_core::reconfiguration::paxos;
use peer_ring_core::view::View;
use peer_ring_core::wiring::{Control, ControlIn, Shard, ShardIn};
use peer_ring_storage::{DiskWriter, StorageError, StorageStatus, WriteQueue, WriterReport};
use prometheus_client::metrics::counter::Counter;
use rand::RngExt;
use tokio::sync::watch;

use crate::clock::{NodeClock, SharedBounds, wall};
use crate::config::{Config, ConfigError};
use crate::data::previous_run::PreviousRun;
use crate::data::{DataDirectory, DataError, Marker, OpenedDatabase, Persister, Slot, WhenFull};
use crate::flight::Flight;
use crate::host::actor_host::{ActorHost, Inputs};
use crate::host::control_port::{ControlHost, ControlPort, PublishedState};
use crate::host::failed_ticks::FailedTicks;
use crate::host::late::start_late;
use crate::host::shard_port::{Home, ShardHost, ShardPort};
use crate::host::shard_progress::ShardProgress;
use crate::links::{Links, Network};
use crate::node::StartError;
use crate::node::stop::Stopper;
use crate::trace::{Collector, SlowLog, Tap};

/// The capacity of a shard's mailbox, in batches of inputs.
const SHARD_MAILBOX: usize = 4_096;
const CONTROL_MAILBOX: usize = 1_024;

/// A node's identity, its votes, and the directory that persists them.
pub(crate) struct PersistentState {
    who: Identity,
    state: paxos::State,
    directory: Option<DataDirectory>,
    past: PreviousRun,
    /// The node's database, if one is configured, or the reason why it cannot be used.
    stored: Option<Result<OpenedDatabase, String>>,
}

impl PersistentState {
    /// Loads the node's persisted state. Without a data directory, the node starts fresh.
    pub fn recall(config: &Config, when_full: Option<WhenFull>) -> Result<Self, StartError> {
        let fresh = PersistedIdentity { id: draw_id(), vote: draw_id() };
        let directory = config.data.as_deref().map(DataDirectory::open).transpose()?;
        let kept = directory.as_ref().map(DataDirectory::read).transpose()?.flatten();
        if let (Some((who, state)), Some(directory)) = (&kept, &directory)
            && let Some(owner) = owner(state.vote(who.vote), state, &config.name)
        {
            return Err(anothers(directory, &owner, &config.name).into());
        }
        let open = |it: &DataDirectory| {
            OpenedDatabase::open((config, when_full), it.path(), kept.as_ref())
        };
        let stored = directory.as_ref().map(open).transpose().map_err(DataError::from)?;
        let (identity, state) = kept.unzip();
        let is_the_same = matches!(&stored, Some(Ok(stored)) if stored.is_the_same());
        let who = Identity::at_start(identity, is_the_same, fresh);
        let marker = directory.as_ref().map(DataDirectory::marker);
        // A database that is whole takes precedence over the marker.
        let has_found_any = matches!(&stored, Some(Ok(stored)) if stored.has_found_any());
        let had_records = !is_the_same && marker.as_ref().is_some_and(Marker::is_set);
        if had_records && !has_found_any {
            tracing::warn!(
                "this node held records but finds none on its disk: recovering them from its peers"
            );
        }
        let past = PreviousRun { had_records, marker };
        let mut memory = Self { who, state: state.unwrap_or_default(), directory, past, stored };
        if !is_the_same {
            memory.state.ledger.records_written = 0;
        }
        if let Some(directory) = &memory.directory {
            // Detect an unwritable disk now instead of at the first vote.
            directory.write(memory.identity(), &memory.state)?;
        }
        match &mut memory.stored {
            Some(Ok(stored)) => stored.begin(who.id).map_err(DataError::from)?,
            Some(Err(_)) => {}
            None if config.is_sidecar => {}
            None => tracing::info!("records are in memory only: no data directory is given"),
        }
        Ok(memory)
    }

    fn identity(&self) -> PersistedIdentity {
        let Identity { id, vote, .. } = self.who;
        PersistedIdentity { id, vote }
    }
}

/// The node that these votes belong to according to the persisted rings, unless it is `here`.
fn owner(vote: NodeId, state: &paxos::State, here: &NodeName) -> Option<NodeName> {
    let accepted = state.accepted.as_ref().map(|(_, ring)| ring);
    let members = state.ring.iter().chain(accepted).flat_map(|ring| ring.members());
    let mut owners = members.filter(|member| member.vote == vote).map(|member| &member.name);
    let first = owners.next()?;
    (first != here && owners.all(|name| name != here)).then(|| first.clone())
}

fn anothers(directory: &DataDirectory, owner: &NodeName, here: &NodeName) -> ConfigError {
    let directory = directory.path().display();
    let problem = format!(
        "{directory} is the directory of {owner}, and this node is {here}, which must not vote \
         as {owner}: give it a directory of its own, not a copy; if {owner} was renamed to \
         {here}, give it an empty directory, and remove the old name with `peer-ring ring apply \
         --remove {owner}`"
    );
    ConfigError { field: "data", problem }
}

fn draw_id() -> NodeId {
    NodeId(rand::rng().random_range(1..=u64::MAX))
}

/// What a node starts with beside its `Config`.
pub(crate) struct Extras {
    pub options: Options,
    /// Whether its discovery tells when a node is deleted.
    pub hears_of_deletions: bool,
}

/// The running pieces of a node.
pub(crate) struct NodeParts {
    pub id: NodeId,
    pub arbiters: Vec<Arbiter>,
    pub shards: Vec<Addr<ShardHost>>,
    pub control: Addr<ControlHost>,
    pub links: Links,
    pub view: watch::Receiver<Arc<View>>,
    pub left: watch::Receiver<bool>,
    pub all_shards: Arc<ShardProgress>,
    /// The shards' clock.
    pub clock: NodeClock,
    pub stopper: Stopper,
    pub flight: Option<Flight>,
    pub collector: Arc<Collector>,
    pub slow: Arc<SlowLog>,
    pub failed_ticks: Counter,
    pub persister: Option<Persister>,
    /// The storage thread. `None` if records are only in memory.
    pub keeper: Option<DiskWriter>,
    /// The storage status.
    pub records: Option<Arc<StorageStatus>>,
    /// Whether the actors have started. They wait until the records are loaded.
    pub has_begun: watch::Receiver<bool>,
    /// An app that does not tell the positions of its records.
    pub apps: Apps,
    pub past: PreviousRun,
    /// The slot for persisting votes. `None` without a data directory.
    pub votes: Option<Arc<Slot>>,
}

impl NodeParts {
    /// Starts the parts. They are idle until discovery reports something.
    pub fn start(
        config: &Config,
        extras: Extras,
        mut memory: PersistentState,
        apps: Apps,
        carrier: Network,
        listens_at: SocketAddr,
    ) -> Result<Self, DataError> {
        let stopper = Stopper::new();
        let (clock, clocks) = (NodeClock::start(), SharedBounds::default());
        let agreed = clock.within(&clocks);
        let (who, past) = (memory.who, std::mem::take(&mut memory.past));
        let founding = ClusterId(rand::rng().random_range(1..=u64::MAX));
        let mut settings = config.control(who, founding, memory.state.clone(), listens_at, &apps);
        settings.options = extras.options;
        settings.hears_of_deletions = extras.hears_of_deletions;
        let shelves = settings.shelves();
        let (stored, given_up) = match memory.stored.take() {
            Some(Ok(stored)) => (Some(stored), None),
            Some(Err(why)) => (None, Some(why)),
            None => (None, None),
        };
        let durability = stored.as_ref().map(OpenedDatabase::awaited);
        let flight = Flight::begin(config, &settings, who, durability, &apps);
        let arbiters: Vec<_> = (0..config.threads).map(|_| Arbiter::new()).collect();
        stopper.own(arbiters.iter().map(Arbiter::handle).collect());
        let all_shards = Arc::new(ShardProgress::new(config.threads));
        let (places, shards): (Vec<_>, Vec<_>) =
            arbiters.iter().map(|arbiter| start_late::<ShardHost>(&arbiter.handle())).unzip();
        let first = arbiters.first().expect("the configuration was checked");
        let (control_place, control) = start_late::<ControlHost>(&first.handle());
        let known = Arc::new(OnceLock::from(control.clone()));
        let introduction = config.introduction(who, wall(), &apps);
        let (carrier, place) = (Box::new(carrier), Arc::clone(&known));
        let links =
            Links::over(carrier, config, introduction, shards.clone(), place, stopper.clone());
        let ((sender, view), (has_left, left)) =
            (watch::channel(Arc::default()), watch::channel(false));
        let shown = PublishedState { view: sender, has_left, clocks };
        let slot = memory.directory.is_some().then(Arc::<Slot>::default);
        let port =
            ControlPort::new(links.clone(), shards.clone(), shown, slot.clone(), stopper.clone());
        let actor = Control::new(settings);
        let actor = if stored.is_some() { actor.keeping_records() } else { actor };
        let host = ActorHost::new(actor, port, clock, stopper.clone(), CONTROL_MAILBOX)
            .seen_by(flight.as_ref().map(|flight| flight.witness(ActorId::Control)));
        let witness = |index| flight.as_ref().map(|flight| flight.witness(ActorId::Shard(index)));
        let witnesses: Vec<_> = (0..config.threads).map(witness).collect();
        let (begun, has_begun) = watch::channel(false);
        let shard_clock = agreed.clone();
        let (ends, progress) = (stopper.clone(), Arc::clone(&all_shards));
        let cache = config.read_cache.map(|cache| cache.share(config.threads));
        let (seat, homes, routes) = (config.name.seat(), shards.clone(), links.clone());
        let collector = Arc::new(Collector::new(config.name.clone(), &apps, view.clone()));
        let slow = Arc::new(SlowLog::new(Arc::clone(&collector)));
        Arc::clone(&collector).serve(&links, shards.clone());
        let (traces, slow_log) = (Arc::clone(&collector), Arc::clone(&slow));
        let failed = Arc::new(FailedTicks::default());
        let failed_ticks = failed.count.clone();
        let begin = move |actors: Vec<Shard>, desk: Option<WriteQueue>| {
            let with = witnesses.into_iter().zip(places);
            for ((index, shard), (witness, place)) in (0..).zip(actors).zip(with) {
                let (progress, control) = (Arc::clone(&progress), Arc::clone(&known));
                let home = Home {
                    seat,
                    shards: homes.clone(),
                    routing: Arc::clone(routes.routing()),
                    listeners: Arc::clone(routes.listeners()),
                    tap: Tap::new(seat, Arc::clone(&traces), routes.cast_queues()),
                    slow: Arc::clone(&slow_log),
                    failed_ticks: Arc::clone(&failed),
                };
                let port =
                    ShardPort::new(index, progress, control, desk.clone()).at(home).caching(cache);
                let clock = shard_clock.clone();
                let host = ActorHost::new(shard, port, clock, ends.clone(), SHARD_MAILBOX);
                // This fails if the node has stopped meanwhile.
                let _ = place.send(host.seen_by(witness));
            }
            // A node with a persisted ring dials its members as soon as its control actor runs.
            let _ = control_place.send(host);
            begun.send_replace(true);
        };
        let held = past.held();
        let shard = |index| {
            let mut shard = config.shard(who, (durability, shelves), index, apps.clone());
            held.iter()
                .for_each(|(partitions, held)| shard.note_held_before(*partitions, held.clone()));
            shard
        };
        let actors: Vec<_> = (0..config.threads).map(shard).collect();
        let keeper = match stored {
            Some(stored) => {
                let ports = (&shards[..], control.clone(), &stopper);
                Some(keep_records(stored, who, actors, flight.clone(), ports, begin)?)
            }
            None => {
                begin(actors, None);
                if given_up.is_some() {
                    control.do_send(Inputs(vec![ControlIn::Unkept(true)]));
                }
                None
            }
        };
        let votes = slot.clone();
        let disk = keeper.as_ref().map(DiskWriter::shown);
        let persister = slot.map(|slot| keep(slot, memory, disk, control.clone())).transpose()?;
        links.await_discovery();
        let id = who.id;
        Ok(Self {
            id,
            arbiters,
            shards,
            control,
            links,
            view,
            left,
            all_shards,
            clock: agreed,
            stopper,
            flight,
            collector,
            slow,
            failed_ticks,
            persister,
            records: match given_up {
                Some(why) => Some(Arc::new(StorageStatus::given_up_at_once(why))),
                None => keeper.as_ref().map(DiskWriter::shown),
            },
            keeper,
            has_begun,
            past,
            apps,
            votes,
        })
    }
}

/// Starts persisting the slot's states in the node's directory, each with how far the records on `disk` have come.
fn keep(
    slot: Arc<Slot>,
    mut memory: PersistentState,
    disk: Option<Arc<StorageStatus>>,
    control: Addr<ControlHost>,
) -> Result<Persister, DataError> {
    let directory = memory.directory.take().expect("there is a slot when there is a directory");
    let (path, who) = (directory.path().to_owned(), memory.identity());
    let write = move |state: &paxos::State| {
        let mut state = state.clone();
        // Before the feature level, the file has no such count, as in earlier releases.
        let disk =
            disk.as_ref().filter(|_| state.ring.as_ref().is_some_and(|it| it.is_finalized()));
        state.ledger.records_written = disk.map_or(0, |it| it.written());
        directory.write(who, &state)
    };
    let kept = move |number| control.do_send(Inputs(vec![ControlIn::Persisted(number)]));
    Persister::start(slot, write, kept).map_err(|source| DataError::Io { path, source })
}

/// Loads the records into the shards, passes the shards to `begin`, and then persists their writes.
fn keep_records(
    stored: OpenedDatabase,
    who: Identity,
    actors: Vec<Shard>,
    flight: Option<Flight>,
    (shards, control, stopper): (&[Addr<ShardHost>], Addr<ControlHost>, &Stopper),
    begin: impl FnOnce(Vec<Shard>, Option<WriteQueue>) + Send + 'static,
) -> Result<DiskWriter, DataError> {
    let (shards, stopper) = (shards.to_vec(), stopper.clone());
    let path = stored.directory().to_owned();
    let begin = move |read: Result<Vec<Shard>, StorageError>, desk: &WriteQueue| match read {
        Ok(actors) => begin(actors, Some(desk.clone())),
        Err(error) => stopper.fail(DataError::from(error).into()),
    };
    let tell = move |index: u8, input| shards[usize::from(index)].do_send(Inputs(vec![input]));
    let report = move |report| match report {
        WriterReport::Persisted(index, number) => tell(index, ShardIn::Persisted(number)),
        WriterReport::Loaded(index, loaded) => tell(index, ShardIn::Loaded(loaded)),
        WriterReport::Unkept(is_unkept) => {
            control.do_send(Inputs(vec![ControlIn::Unkept(is_unkept)]))
        }
    };
    stored
        .start(who, actors, flight, begin, report)
        .map_err(|source| DataError::Io { path, source })
}

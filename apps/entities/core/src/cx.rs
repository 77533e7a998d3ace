//! What a method knows of its turn, and what it may order.

use std::fmt;

use peer_ring_core::actor::Wall;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_128_with_seed;

use crate::entity::{Entity, Message, Sink};
use crate::error::EntityError;
use crate::id::Id;
use crate::keys::Address;
use crate::records::{LETTER_BYTES_MAX, Letter};

const TIMER_NAME_BYTES_MAX: usize = 128;
const TOPIC_BYTES_MAX: usize = 1_024;

/// A method's context. All that it orders commits together with the new state, or not at all.
pub struct Cx<E> {
    id: Id<E>,
    turn: Turn,
}

/// Something to be done outside the cluster, by a function of the server. `#[derive(Effect)]` names it after its type.
#[diagnostic::on_unimplemented(note = "an effect needs #[derive(Effect, Serialize, Deserialize)]")]
pub trait Effect: Serialize + DeserializeOwned + Send + 'static {
    /// Its name. Pending effects are stored under it.
    const NAME: &'static str;
}

/// The id of one ordered effect. It is the same in each attempt, and is shown as a UUID.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct EffectId(pub(crate) [u8; 16]);

/// A turn, without its entity's type.
#[derive(Default)]
pub(crate) struct Turn {
    pub id: String,
    pub now: Wall,
    pub is_new: bool,
    pub is_client: bool,
    /// Differs between any two turns.
    pub nonce: [u64; 5],
    pub is_deleted: bool,
    pub orders: Vec<Order>,
    /// The first order that was not valid. It fails the turn.
    pub mistake: Option<EntityError>,
}

/// One order of a turn.
pub(crate) enum Order {
    Tell(Address, Letter),
    SetTimer(String, Wall, Letter),
    CancelTimer(String),
    CancelTimers,
    Effect(EffectId, Letter),
    Publish(String, Vec<u8>),
}

/// The sink of [`Cx::tell`].
#[doc(hidden)]
pub struct Tell<'a>(&'a mut Turn, Address);

/// The sink of [`Cx::timer`].
#[doc(hidden)]
pub struct SetTimer<'a>(&'a mut Turn, String, Wall);

impl<E: Entity> Cx<E> {
    pub(crate) fn new(mut turn: Turn) -> Self {
        Self { id: Id::new(std::mem::take(&mut turn.id)), turn }
    }

    pub(crate) fn into_turn(self) -> Turn {
        self.turn
    }

    /// This entity's id.
    #[must_use]
    pub fn id(&self) -> &Id<E> {
        &self.id
    }

    /// The time of this turn. It is never before that of the entity's last change, or that of the timer that fires.
    #[must_use]
    pub fn now(&self) -> Wall {
        self.turn.now
    }

    /// Whether nothing is stored under this id, so that the state is the default.
    #[must_use]
    pub fn is_new(&self) -> bool {
        self.turn.is_new
    }

    /// Sends a message, as in `cx.tell(&to).credit(5)`. It arrives exactly once, and after this entity's earlier messages to
    /// that receiver. Its reply is dropped.
    #[must_use = "call one of the receiver's methods on it"]
    pub fn tell<T: Entity>(&mut self, to: &Id<T>) -> T::Proxy<Tell<'_>> {
        T::proxy(Tell(&mut self.turn, Address::of(to.clone())))
    }

    /// Sets a timer, as in `cx.timer("close", at).close()`. The method runs once, at that time or later. A timer of the
    /// same name is replaced.
    #[must_use = "call the method that the timer is to run on it"]
    pub fn timer(&mut self, name: impl Into<String>, at: Wall) -> E::Proxy<SetTimer<'_>> {
        E::proxy(SetTimer(&mut self.turn, name.into(), at))
    }

    /// Cancels the timer of this name, if there is one.
    pub fn cancel_timer(&mut self, name: impl Into<String>) {
        self.turn.order(Ok(Order::CancelTimer(name.into())));
    }

    /// Has the server's function for `F` run, at least once, after this turn has committed. Effects run in any order.
    pub fn effect<F: Effect>(&mut self, effect: F) -> EffectId {
        let (nonce, number) =
            (self.turn.nonce.map(u64::to_le_bytes), self.turn.orders.len() as u64);
        let id = EffectId(xxh3_128_with_seed(nonce.as_flattened(), number).to_be_bytes());
        self.turn.order(Letter::new(F::NAME, &effect).map(|letter| Order::Effect(id, letter)));
        id
    }

    /// Publishes `message` as JSON, if the server has pub/sub. It may be lost or repeated when a node fails.
    pub fn publish<T: Serialize + ?Sized>(&mut self, topic: impl Into<String>, message: &T) {
        let order = || {
            let topic = topic.into();
            EntityError::check_name("a topic", &topic, TOPIC_BYTES_MAX)?;
            let json = serde_json::to_vec(message)
                .map_err(|why| EntityError::Invalid(format!("{topic} gets no JSON: {why}")))?;
            EntityError::check_size("a published message", json.len(), LETTER_BYTES_MAX)?;
            Ok(Order::Publish(topic, json))
        };
        self.turn.order(order());
    }

    /// Deletes the state when the turn ends, and cancels the timers. Messages and effects are still carried out.
    pub fn delete(&mut self) {
        self.turn.is_deleted = true;
        self.turn.order(Ok(Order::CancelTimers));
    }
}

impl Turn {
    fn order(&mut self, order: Result<Order, EntityError>) {
        match order {
            Ok(order) => self.orders.push(order),
            Err(mistake) => _ = self.mistake.get_or_insert(mistake),
        }
    }
}

impl<E: Entity> Sink<E> for Tell<'_> {
    type Out<M> = ();

    fn send<M: Message>(self, message: M) {
        let Self(turn, to) = self;
        let letter = to.check().and_then(|()| Letter::new(M::NAME, &message));
        turn.order(letter.map(|letter| Order::Tell(to, letter)));
    }
}

impl<E: Entity> Sink<E> for SetTimer<'_> {
    type Out<M> = ();

    fn send<M: Message>(self, message: M) {
        let Self(turn, name, at) = self;
        let letter = EntityError::check_name("a timer's name", &name, TIMER_NAME_BYTES_MAX)
            .and_then(|()| Letter::new(M::NAME, &message));
        turn.order(letter.map(|letter| Order::SetTimer(name, at, letter)));
    }
}

impl fmt::Display for EffectId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let hex = format!("{:032x}", u128::from_be_bytes(self.0));
        write!(f, "{}-{}-{}-{}-{}", &hex[..8], &hex[8..12], &hex[12..16], &hex[16..20], &hex[20..])
    }
}

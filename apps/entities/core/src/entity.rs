//! The traits that `#[entity]` writes, and a call as a value.

use std::marker::PhantomData;

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::codec;
use crate::cx::{Cx, Turn};
use crate::error::EntityError;
use crate::id::{Id, IntoId};
use crate::keys::Address;
use crate::records::Letter;

/// The state of an actor, of which there is one for each [`Id`]. [`entity`](macro@crate::entity) implements it.
#[diagnostic::on_unimplemented(note = "an entity needs #[entity(\"name\")] on an `impl`")]
pub trait Entity: Default + Serialize + DeserializeOwned + 'static {
    /// The type's name. Records are stored under it, so it must never change.
    const NAME: &'static str;
    /// The version of its state; see [`Entities::upgrade`](crate::Entities::upgrade).
    const VERSION: u16 = 1;
    /// A type with the entity's methods, each of which gives its message to `S`.
    type Proxy<S: Sink<Self>>;

    /// Wraps a sink.
    fn proxy<S: Sink<Self>>(sink: S) -> Self::Proxy<S>;

    /// Lists the messages that it handles.
    fn methods(all: &mut Methods<Self>);

    /// Begins a [`Call`], as in `Wallet::at("ann").deposit(5)`.
    fn at(id: impl IntoId<Self>) -> Self::Proxy<Unsent<Self>> {
        Self::proxy(Unsent(id.into_id()))
    }
}

/// The arguments of a method.
pub trait Message: Serialize + DeserializeOwned + 'static {
    /// The method's name. Timers and outboxes hold it.
    const NAME: &'static str;
    /// Whether clients may send it.
    const IS_PUBLIC: bool;
    /// Whether it only reads.
    const IS_READ: bool;
}

/// One method of an entity.
pub trait Handles<M: Message>: Entity {
    /// What the caller gets.
    type Reply: Serialize + DeserializeOwned;

    /// Runs the method. It may run several times, of which one counts, so it must have no effect but through `cx`.
    fn handle(&mut self, cx: &mut Cx<Self>, message: M) -> Self::Reply;

    /// Whether `reply` is an `Err`, which discards the turn. `None` if it is no `Result`.
    fn is_err(_reply: &Self::Reply) -> Option<bool> {
        None
    }
}

/// Where the messages of an [`Entity::Proxy`] go: into a call, an outbox or a timer.
pub trait Sink<E: Entity> {
    /// What the proxy's method returns.
    type Out<M>;

    /// Takes a message.
    fn send<M: Message>(self, message: M) -> Self::Out<M>
    where
        E: Handles<M>;
}

/// The methods of `E`.
pub struct Methods<E>(pub(crate) Vec<Method>, PhantomData<fn(E)>);

/// A method, without its types.
#[derive(Clone, Copy)]
pub(crate) struct Method {
    pub name: &'static str,
    pub is_public: bool,
    pub is_read: bool,
    pub run: Run,
    pub arguments_from_json: fn(&[u8]) -> Result<Vec<u8>, String>,
    pub arguments_to_json: fn(&[u8]) -> Result<String, String>,
    pub reply_to_json: fn(&[u8]) -> Result<JsonReply, String>,
}

/// Runs a method on a stored state, if there is one, with encoded arguments.
type Run = fn(Option<&[u8]>, &[u8], Turn) -> Result<Ran, EntityError>;

/// A reply as JSON. A `Result` is taken apart.
pub(crate) type JsonReply = Result<serde_json::Value, serde_json::Value>;

/// What a method has done.
pub(crate) struct Ran {
    pub reply: Vec<u8>,
    /// The new state and what was sent; `None` after a read or an `Err`.
    pub change: Option<(Vec<u8>, Turn)>,
}

/// A call that is not sent yet. Its reply is that of `M`.
#[must_use = "a call does nothing until it is sent"]
pub struct Call<E, M>(AnyCall, PhantomData<fn() -> (E, M)>);

/// A [`Call`] of any method.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct AnyCall {
    #[doc(hidden)]
    pub to: Address,
    #[doc(hidden)]
    pub letter: Result<Letter, EntityError>,
    #[doc(hidden)]
    pub is_read: bool,
    #[doc(hidden)]
    pub request_id: Option<String>,
}

/// What an effect's function returns: `()`, a [`Call`], or an `Option` of one.
///
/// The call becomes a message from the entity that has ordered the effect. However often the function runs, one is sent.
pub trait EffectResult {
    /// The message, or why it cannot be sent.
    #[doc(hidden)]
    fn into_outcome(self) -> Result<Option<(Address, Letter)>, String>;
}

/// The sink that makes a [`Call`].
pub struct Unsent<E>(Id<E>);

impl<E: Entity> Methods<E> {
    pub(crate) fn of() -> Vec<Method> {
        let mut all = Self(Vec::new(), PhantomData);
        E::methods(&mut all);
        all.0
    }

    /// Adds the method that takes `M`.
    pub fn add<M: Message>(&mut self)
    where
        E: Handles<M>,
    {
        self.0.push(Method {
            name: M::NAME,
            is_public: M::IS_PUBLIC,
            is_read: M::IS_READ,
            run: run::<E, M>,
            arguments_from_json: |json| codec::encode(&codec::from_json::<M>(json)?),
            arguments_to_json: |bytes| {
                serde_json::to_string(&codec::decode::<M>(bytes)?).map_err(|it| it.to_string())
            },
            reply_to_json: |bytes| {
                let Ok(reply) = codec::decode::<E::Reply>(bytes) else {
                    return Ok(foreign_reply(bytes));
                };
                let mut json = serde_json::to_value(&reply).map_err(|it| it.to_string())?;
                Ok(match E::is_err(&reply) {
                    None => Ok(json),
                    Some(false) => Ok(json["Ok"].take()),
                    Some(true) => Err(json["Err"].take()),
                })
            },
        });
    }
}

/// The reply of another release, whose type differs.
fn foreign_reply(bytes: &[u8]) -> JsonReply {
    let mut json = codec::to_json(bytes);
    let only = json.as_object_mut().filter(|it| it.len() == 1).and_then(|it| it.iter_mut().next());
    match only {
        Some((name, value)) if name == "Ok" => Ok(value.take()),
        Some((name, value)) if name == "Err" => Err(value.take()),
        _ => Ok(json),
    }
}

fn run<E: Handles<M>, M: Message>(
    stored: Option<&[u8]>,
    arguments: &[u8],
    turn: Turn,
) -> Result<Ran, EntityError> {
    let (kind, method) = (E::NAME, M::NAME);
    let message = codec::decode_all::<M>(arguments, turn.is_client).map_err(|why| {
        EntityError::BadArguments(format!("the arguments of {kind}.{method}: {why}"))
    })?;
    let unreadable = |why| EntityError::Unreadable(format!("the state of this {kind}: {why}"));
    let decoded = stored.map(codec::decode_state::<E>).transpose().map_err(unreadable)?;
    let (mut state, unknown) = decoded.unwrap_or_default();
    if let Some(name) = unknown.nested.as_ref().filter(|_| !M::IS_READ) {
        return Err(unreadable(format!("this release would lose a field within `{name}`")));
    }
    let mut cx = Cx::new(turn);
    let reply = state.handle(&mut cx, message);
    let unencodable =
        |why| EntityError::Invalid(format!("{kind}.{method} cannot be encoded: {why}"));
    let is_err = peer_ring_core::planted!("entity-err-commits", E::is_err(&reply), None);
    let reply = codec::encode(&reply).map_err(unencodable)?;
    if M::IS_READ || is_err == Some(true) {
        return Ok(Ran { reply, change: None });
    }
    let state = codec::encode(&state).map_err(unencodable)?;
    let state = unknown.carry_over(stored.unwrap_or_default(), state);
    Ok(Ran { reply, change: Some((state, cx.into_turn())) })
}

impl<E: Entity> Sink<E> for Unsent<E> {
    type Out<M> = Call<E, M>;

    fn send<M: Message>(self, message: M) -> Call<E, M> {
        let (to, letter) = (Address::of(self.0), Letter::new(M::NAME, &message));
        Call(AnyCall { to, letter, is_read: M::IS_READ, request_id: None }, PhantomData)
    }
}

impl<E, M> Call<E, M> {
    /// Gives it a request id of 1 to 256 bytes. A repeat with that id changes nothing, and gets the first reply.
    pub fn request_id(mut self, id: impl Into<String>) -> Self {
        self.0.request_id = Some(id.into());
        self
    }
}

impl<E> Unsent<E> {
    #[doc(hidden)]
    #[must_use]
    pub fn new(id: Id<E>) -> Self {
        Self(id)
    }
}

impl<E, M> Clone for Call<E, M> {
    fn clone(&self) -> Self {
        Self(self.0.clone(), PhantomData)
    }
}

impl<E, M> From<Call<E, M>> for AnyCall {
    fn from(call: Call<E, M>) -> Self {
        call.0
    }
}

impl EffectResult for () {
    fn into_outcome(self) -> Result<Option<(Address, Letter)>, String> {
        Ok(None)
    }
}

impl EffectResult for AnyCall {
    fn into_outcome(self) -> Result<Option<(Address, Letter)>, String> {
        let letter = self.to.check().and(self.letter).map_err(|why| why.to_string())?;
        Ok(Some((self.to, letter)))
    }
}

impl<E, M> EffectResult for Call<E, M> {
    fn into_outcome(self) -> Result<Option<(Address, Letter)>, String> {
        self.0.into_outcome()
    }
}

impl<T: EffectResult> EffectResult for Option<T> {
    fn into_outcome(self) -> Result<Option<(Address, Letter)>, String> {
        self.map_or(Ok(None), T::into_outcome)
    }
}

/// With [`NoResult`], tells a `Result` from other types, whatever its alias: method resolution prefers this one.
pub trait IsResult {
    /// See [`Handles::is_err`].
    fn is_err_of_entity(&self) -> Option<bool>;
}

/// See [`IsResult`].
pub trait NoResult {
    /// See [`Handles::is_err`].
    fn is_err_of_entity(&self) -> Option<bool> {
        None
    }
}

impl<T, E> IsResult for Result<T, E> {
    fn is_err_of_entity(&self) -> Option<bool> {
        Some(self.is_err())
    }
}

impl<T> NoResult for &T {}

//! The entity types of one program, by name and version.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use peer_ring_core::id::check_name;

use crate::codec;
use crate::entity::{AnyCall, Entity, JsonReply, Method, Methods};
use crate::error::EntityError;
use crate::keys::Address;
use crate::records::{Letter, StateRecord};

/// An encoded state, if the entity has one.
type StateBytes<'s> = Option<Cow<'s, [u8]>>;

/// The entity types of a program. The server and the simulator take the same value.
#[derive(Clone)]
#[must_use]
pub struct Entities {
    name: &'static str,
    /// The versions of each type, oldest first.
    types: BTreeMap<&'static str, Vec<Version>>,
    pub(crate) replicas: u8,
    pub(crate) receipts_for: Duration,
}

/// One version of an entity type.
#[derive(Clone)]
pub(crate) struct Version {
    pub number: u16,
    methods: Vec<Method>,
    check_state: fn(&[u8]) -> Result<(), String>,
    /// Converts a state of the version before it.
    upgrade: Option<Arc<Upgrade>>,
}

type Upgrade = dyn Fn(&[u8]) -> Result<Vec<u8>, String> + Send + Sync;

impl Entities {
    /// No types yet. `name` is in the HTTP routes and in users' rights. It is not stored.
    pub fn new(name: &'static str) -> Self {
        let receipts_for = Duration::from_secs(24 * 60 * 60);
        Self { name, types: BTreeMap::new(), replicas: 3, receipts_for }
    }

    /// Adds a type.
    ///
    /// # Panics
    /// When there is one of that name already.
    #[track_caller]
    pub fn with<E: Entity>(mut self) -> Self {
        assert!(check_name(E::NAME).is_ok(), "{:?} cannot be the name of an entity type", E::NAME);
        let only = Version::of::<E>(None);
        let is_new = self.types.insert(E::NAME, vec![only]).is_none();
        assert!(is_new, "two entity types are called {}; a later version needs `upgrade`", E::NAME);
        self
    }

    /// Adds a later version of the type `Old`, which has the same name.
    ///
    /// `Old` and its methods serve until every member of the cluster has `New`. From then on each state is converted when it
    /// is next used, and earlier releases cannot read it.
    ///
    /// # Panics
    /// When `Old` is not the last version that was added, or `New` has another name or no higher version.
    #[track_caller]
    pub fn upgrade<Old: Entity, New: Entity>(mut self, convert: fn(Old) -> New) -> Self {
        let (name, old, new) = (Old::NAME, Old::VERSION, New::VERSION);
        assert!(New::NAME == name && new > old, "{} {new} cannot follow {name} {old}", New::NAME);
        let all = self.types.get_mut(name).filter(|all| all[all.len() - 1].number == old);
        let Some(all) = all else {
            panic!("version {old} of {name} is not the last that was added")
        };
        let upgrade = move |bytes: &[u8]| codec::encode(&convert(codec::decode_state(bytes)?.0));
        let upgrade: Arc<Upgrade> = Arc::new(upgrade);
        all.push(Version::of::<New>(Some(upgrade)));
        self
    }

    /// On how many nodes an entity is stored, at most `ring.replicas`. The default is 3. It must never change.
    ///
    /// # Panics
    /// When it is not 1 to 16.
    #[track_caller]
    pub fn replicas(self, replicas: u8) -> Self {
        assert!((1..=16).contains(&replicas), "{replicas} is not 1 to 16 replicas");
        Self { replicas, ..self }
    }

    /// How long the reply to a call with a request id is kept. The default is a day.
    pub fn keep_replies_for(self, receipts_for: Duration) -> Self {
        Self { receipts_for, ..self }
    }

    /// The name that was given to [`Entities::new`].
    #[must_use]
    pub fn name(&self) -> &'static str {
        self.name
    }

    /// The oldest and the newest version of each type.
    #[doc(hidden)]
    pub fn versions(&self) -> impl Iterator<Item = (&'static str, u16, u16)> {
        self.types.iter().map(|(name, all)| (*name, all[0].number, all[all.len() - 1].number))
    }

    fn versions_of(&self, kind: &str) -> Result<&[Version], EntityError> {
        let unknown = || unknown("entity type", kind, self.types.keys().copied());
        self.types.get(kind).map(Vec::as_slice).ok_or_else(unknown)
    }

    /// The version that serves, if all members have the version `agreed`, and the stored state in its form.
    pub(crate) fn serving<'s>(
        &self,
        kind: &str,
        stored: Option<&StateRecord<'s>>,
        agreed: u16,
    ) -> Result<(&Version, StateBytes<'s>), EntityError> {
        let all = self.versions_of(kind)?;
        let agreed = all.iter().rposition(|it| it.number <= agreed).unwrap_or(0);
        let Some(StateRecord { version, state, .. }) = stored else {
            return Ok((&all[agreed], None));
        };
        let unreadable =
            |why| EntityError::Unreadable(format!("this {kind} has version {version}{why}"));
        let from = all.iter().position(|it| it.number == *version);
        let from = from.ok_or_else(|| unreadable(", which this release lacks".to_owned()))?;
        let (to, mut state) = (agreed.max(from), Cow::Borrowed(*state));
        for upgrade in all[from + 1..=to].iter().flat_map(|it| &it.upgrade) {
            state = upgrade(&state).map_err(|why| unreadable(format!(": {why}")))?.into();
        }
        Ok((&all[to], Some(state)))
    }

    fn serving_method(
        &self,
        to: &Address,
        name: &str,
        agreed: u16,
        is_client: bool,
    ) -> Result<&Method, EntityError> {
        self.serving(&to.kind, None, agreed)?.0.method(&to.kind, name, is_client)
    }

    /// Checks that there is a type of this name.
    #[doc(hidden)]
    pub fn check_type(&self, kind: &str) -> Result<(), EntityError> {
        self.versions_of(kind).map(drop)
    }

    /// Whether a client's method takes `&mut self`.
    #[doc(hidden)]
    #[must_use]
    pub fn is_change(&self, to: &Address, method: &str, agreed: u16) -> bool {
        self.serving_method(to, method, agreed, true).is_ok_and(|it| !it.is_read)
    }

    /// A client's call, from JSON. All members have the version `agreed` of its type.
    #[doc(hidden)]
    pub fn call_from_json(
        &self,
        to: Address,
        (method, is_client): (&str, bool),
        json: &[u8],
        agreed: u16,
    ) -> Result<AnyCall, EntityError> {
        let method = self.serving_method(&to, method, agreed, is_client)?;
        let arguments = (method.arguments_from_json)(json).map_err(|why| {
            EntityError::BadArguments(format!(
                "the arguments of {}.{}: {why}",
                to.kind, method.name
            ))
        })?;
        let letter = Letter::checked(method.name, arguments);
        Ok(AnyCall { to, letter, is_read: method.is_read, request_id: None })
    }

    /// The reply of a method as JSON. A `Result` is taken apart.
    #[doc(hidden)]
    pub fn reply_to_json(
        &self,
        to: &Address,
        method: &str,
        reply: &[u8],
        agreed: u16,
    ) -> Result<JsonReply, String> {
        let method = self.serving_method(to, method, agreed, false).map_err(|it| it.to_string())?;
        (method.reply_to_json)(reply)
    }

    /// The arguments of a message as JSON.
    #[doc(hidden)]
    pub fn arguments_to_json(&self, to: &Address, letter: &Letter) -> Result<String, String> {
        let method =
            self.serving_method(to, &letter.name, u16::MAX, false).map_err(|it| it.to_string())?;
        (method.arguments_to_json)(&letter.arguments)
    }

    /// The type and the name of each method of the newest versions.
    #[doc(hidden)]
    pub fn all_methods(&self) -> impl Iterator<Item = (&'static str, &'static str)> {
        let newest = self.types.iter().map(|(kind, all)| (*kind, &all[all.len() - 1]));
        newest.flat_map(|(kind, it)| it.methods.iter().map(move |method| (kind, method.name)))
    }

    /// Checks that the newest version of a type can read the state in a record.
    #[doc(hidden)]
    pub fn check_state(&self, kind: &str, record: &[u8]) -> Result<(), EntityError> {
        let (version, state) = self.serving(kind, Some(&StateRecord::read(record)?), u16::MAX)?;
        (version.check_state)(&state.unwrap_or_default()).map_err(EntityError::Unreadable)
    }

    /// The state in a record of the type `E`, converted to that version.
    #[doc(hidden)]
    pub fn state_of<E: Entity>(&self, record: &[u8]) -> Result<E, EntityError> {
        let (_, state) = self.serving(E::NAME, Some(&StateRecord::read(record)?), E::VERSION)?;
        let state = codec::decode_state(&state.unwrap_or_default());
        Ok(state.map_err(EntityError::Unreadable)?.0)
    }
}

impl Version {
    fn of<E: Entity>(upgrade: Option<Arc<Upgrade>>) -> Self {
        let check_state = |bytes: &[u8]| codec::decode_state::<E>(bytes).map(drop);
        Self { number: E::VERSION, methods: Methods::<E>::of(), check_state, upgrade }
    }

    /// The method of this name. A client knows only those that are `pub`.
    pub fn method(&self, kind: &str, name: &str, is_client: bool) -> Result<&Method, EntityError> {
        let known = || self.methods.iter().filter(move |it| it.is_public || !is_client);
        let unknown = || unknown(&format!("method of {kind}"), name, known().map(|it| it.name));
        known().find(|it| it.name == name).ok_or_else(unknown)
    }
}

fn unknown<'a>(what: &str, name: &str, known: impl Iterator<Item = &'a str>) -> EntityError {
    let (name, known): (String, Vec<_>) = (name.chars().take(100).collect(), known.collect());
    let known = if known.is_empty() { "none".to_owned() } else { known.join(", ") };
    EntityError::Unknown(format!("{name:?} is no {what} in this release, which has {known}"))
}

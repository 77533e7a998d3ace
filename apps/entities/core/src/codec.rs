//! An author's values as MessagePack, by field name, so that two releases can share them.
//!
//! Values have the form that they have in JSON, which serde assumes anyway when it reads a flattened or untagged one.

mod watch;

use rmpv::Value;
use serde::Serialize;
use serde::de::DeserializeOwned;

use watch::Noticed;

/// The fields of a stored state that this release lacks.
#[derive(Debug, Default)]
pub(crate) struct Unknown {
    /// Those of the state itself, which can be carried over.
    top: Vec<String>,
    /// A field that has one further down. That cannot be put back, since a method may move what holds it.
    pub nested: Option<String>,
}

/// Encodes a value.
///
/// # Errors
/// What its `Serialize` has reported.
pub fn encode<T: Serialize + ?Sized>(value: &T) -> Result<Vec<u8>, String> {
    let mut bytes = Vec::with_capacity(64);
    let mut to = rmp_serde::Serializer::new(&mut bytes).with_struct_map().with_human_readable();
    value.serialize(&mut to).map_err(|error| error.to_string())?;
    Ok(bytes)
}

/// Decodes a value, and ignores the fields that `T` lacks.
///
/// # Errors
/// Why the bytes are no `T`.
pub fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, String> {
    decode_noting(bytes, false).map(|it| it.0)
}

/// Decodes a value of which nothing may be lost. Each id in that of a client must name an entity.
pub(crate) fn decode_all<T: DeserializeOwned>(bytes: &[u8], is_client: bool) -> Result<T, String> {
    let (value, Unknown { top, nested }) = decode_noting(bytes, is_client)?;
    match (top.first(), nested) {
        (Some(name), _) => Err(format!("unknown field `{name}`")),
        (None, Some(name)) => Err(format!("an unknown field within `{name}`")),
        (None, None) => Ok(value),
    }
}

/// As [`decode_all`], from JSON.
pub(crate) fn from_json<T: DeserializeOwned>(text: &[u8]) -> Result<T, String> {
    if text.trim_ascii_start().starts_with(b"[") {
        return Err("expected an object with the arguments by name".to_owned());
    }
    let (mut json, mut unknown) = (serde_json::Deserializer::from_slice(text), None);
    let value = serde_ignored::deserialize(&mut json, |path| unknown = Some(path.to_string()));
    let value = value.and_then(|it| json.end().map(|()| it)).map_err(|error| error.to_string())?;
    unknown.map_or(Ok(value), |it| Err(format!("unknown field `{it}`")))
}

/// Decodes a state. A field that it lacks gets the value that it has in the default state.
pub(crate) fn decode_state<T>(bytes: &[u8]) -> Result<(T, Unknown), String>
where
    T: Default + Serialize + DeserializeOwned,
{
    let mut error = match decode_noting(bytes, false) {
        Ok(decoded) => return Ok(decoded),
        Err(error) => error,
    };
    let (mut stored, mut defaults) = (fields(bytes), fields(&encode(&T::default())?));
    defaults.retain(|(name, _)| stored.iter().all(|it| it.0 != *name));
    loop {
        let is_missing = |(name, _): &(Value, Value)| {
            name.as_str().is_some_and(|name| error == format!("missing field `{name}`"))
        };
        let Some(at) = defaults.iter().position(is_missing) else { return Err(error) };
        stored.push(defaults.swap_remove(at));
        match decode_noting(&bytes_of(stored.clone()), false) {
            Ok(decoded) => return Ok(decoded),
            Err(next) => error = next,
        }
    }
}

impl Unknown {
    fn of(bytes: &[u8], noticed: Noticed) -> Self {
        let (top, nested) = (noticed.ignored.take(), noticed.ignored_within.get());
        if top.is_empty() && nested.is_none() {
            return Self::default();
        }
        let fields = fields(bytes);
        let name = |number: usize| {
            let field = number.checked_sub(1).and_then(|at| fields.get(at));
            field.and_then(|it| it.0.as_str()).unwrap_or("self").to_owned()
        };
        Self { top: top.into_iter().map(name).collect(), nested: nested.map(name) }
    }

    /// The state `new`, with these fields of the state `old`.
    pub fn carry_over(&self, old: &[u8], new: Vec<u8>) -> Vec<u8> {
        if peer_ring_core::planted!("entity-drops-unknown-fields", self.top.is_empty(), true) {
            return new;
        }
        let (mut all, mut kept) = (fields(&new), fields(old));
        kept.retain(|(name, _)| {
            name.as_str().is_some_and(|name| self.top.iter().any(|it| it == name))
                && all.iter().all(|it| it.0 != *name)
        });
        all.append(&mut kept);
        bytes_of(all)
    }
}

/// Any encoded value as JSON, for people. A key that is no text is shown as one.
#[must_use]
pub fn describe(bytes: &[u8]) -> String {
    to_json(bytes).to_string()
}

pub(crate) fn to_json(mut bytes: &[u8]) -> serde_json::Value {
    fn convert(value: Value) -> serde_json::Value {
        let name = |key| match convert(key) {
            serde_json::Value::String(text) => text,
            other => other.to_string(),
        };
        match value {
            Value::Nil => serde_json::Value::Null,
            Value::Boolean(it) => it.into(),
            Value::Integer(it) => it.as_u64().map_or_else(|| it.as_i64().into(), Into::into),
            Value::F32(it) => it.into(),
            Value::F64(it) => it.into(),
            Value::String(it) => it.into_str().into(),
            Value::Binary(it) | Value::Ext(_, it) => it.into(),
            Value::Array(all) => all.into_iter().map(convert).collect(),
            Value::Map(all) => all.into_iter().map(|(key, it)| (name(key), convert(it))).collect(),
        }
    }
    rmpv::decode::read_value(&mut bytes).map(convert).unwrap_or_default()
}

fn decode_noting<T: DeserializeOwned>(
    bytes: &[u8],
    checks_ids: bool,
) -> Result<(T, Unknown), String> {
    let noticed = Noticed::new(checks_ids);
    let mut from = rmp_serde::Deserializer::from_read_ref(bytes).with_human_readable();
    let value = T::deserialize(noticed.watch(&mut from)).map_err(|error| error.to_string())?;
    Ok((value, Unknown::of(bytes, noticed)))
}

fn fields(mut bytes: &[u8]) -> Vec<(Value, Value)> {
    match rmpv::decode::read_value(&mut bytes) {
        Ok(Value::Map(fields)) => fields,
        Ok(_) | Err(_) => Vec::new(),
    }
}

fn bytes_of(fields: Vec<(Value, Value)>) -> Vec<u8> {
    let mut bytes = Vec::new();
    rmpv::encode::write_value(&mut bytes, &Value::Map(fields)).expect("a vector takes all");
    bytes
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::net::IpAddr;

    use serde::Deserialize;

    use super::*;
    use crate::id::Id;

    #[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
    struct Old {
        count: u32,
    }

    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct New {
        count: u32,
        limit: u32,
        names: Vec<String>,
    }

    impl Default for New {
        fn default() -> Self {
            Self { count: 0, limit: 10, names: Vec::new() }
        }
    }

    #[test]
    fn missing_fields_come_from_the_default_state() {
        let (new, _) = decode_state::<New>(&encode(&Old { count: 3 }).unwrap()).unwrap();
        assert_eq!(new, New { count: 3, ..New::default() });
    }

    #[test]
    fn an_older_release_keeps_the_fields_that_it_lacks() {
        let stored = encode(&New { count: 1, limit: 7, names: vec!["a".into()] }).unwrap();
        let (_, unknown) = decode_state::<Old>(&stored).unwrap();
        let rewritten = unknown.carry_over(&stored, encode(&Old { count: 2 }).unwrap());
        assert_eq!(decode(&rewritten), Ok(New { count: 2, limit: 7, names: vec!["a".into()] }));
    }

    #[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
    struct Around<T> {
        first: u8,
        inner: T,
    }

    #[test]
    fn an_unknown_field_further_down_is_noticed() {
        fn nested<A: Serialize, B: DeserializeOwned>(inner: A) -> Option<String> {
            let stored = encode(&Around { first: 1, inner }).unwrap();
            let (_, unknown) = decode_noting::<Around<B>>(&stored, false).unwrap();
            assert!(unknown.top.is_empty());
            unknown.nested
        }
        let all = [
            nested::<_, Old>(New::default()),
            nested::<_, Vec<Option<Old>>>([Some(New::default())]),
            nested::<_, Result<Old, ()>>(Ok::<_, ()>(New::default())),
            nested::<_, BTreeMap<(u8, u8), Old>>(BTreeMap::from([((1, 2), New::default())])),
        ];
        assert_eq!(all, [(); 4].map(|()| Some("inner".to_owned())));
        assert_eq!(nested::<_, Old>(Old::default()), None);
    }

    #[test]
    fn any_state_is_read_as_it_was_written() {
        #[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
        #[serde(untagged)]
        enum Untagged {
            Both(IpAddr, Id<()>),
        }
        #[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
        struct State {
            pairs: BTreeMap<(u8, String), u128>,
            variants: BTreeMap<Result<u8, [u8; 2]>, Option<Untagged>>,
            ids: BTreeMap<Id<()>, ()>,
        }
        let untagged = Untagged::Both(IpAddr::from([10, 0, 0, 1]), Id::default());
        let state = State {
            pairs: [((1, "a".into()), u128::MAX)].into(),
            variants: [(Ok(1), None), (Err([1, 2]), Some(untagged))].into(),
            ids: [(Id::default(), ())].into(),
        };
        assert_eq!(decode_state::<State>(&encode(&state).unwrap()).unwrap().0, state);
    }

    #[test]
    fn a_clients_id_must_name_an_entity() {
        let is_taken = |(text, is_client): (&str, bool)| {
            let arguments = encode(&Around { first: 1, inner: [text] }).unwrap();
            decode_all::<Around<Vec<Id<()>>>>(&arguments, is_client).is_ok()
        };
        let long = "a".repeat(513);
        let cases = [("a", true), ("", true), (&long, true), ("", false)];
        assert_eq!(cases.map(is_taken), [true, false, false, true]);
    }

    #[test]
    fn a_field_of_another_type_is_not_replaced_by_its_default() {
        let stored = bytes_of(vec![("count".into(), "three".into())]);
        assert!(decode_state::<New>(&stored).is_err());
    }

    #[test]
    fn no_argument_is_ignored() {
        assert_eq!(from_json(br#"{"count": 1}"#), Ok(Old { count: 1 }));
        assert!(from_json::<Old>(br#"{"count": 1, "cuont": 2}"#).unwrap_err().contains("cuont"));
        assert!(from_json::<Old>(br#"{"count": 1} {}"#).is_err());
        assert!(decode_all::<Old>(&encode(&New::default()).unwrap(), false).is_err());
        assert!(from_json::<Old>(b" [1]").is_err());
    }
}

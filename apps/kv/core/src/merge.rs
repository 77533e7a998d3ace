//! The merge functions that a namespace can name.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use peer_ring_core::app::Sibling;
use peer_ring_fronts::resp::arguments::integer;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use serde_json::value::RawValue;

/// The maximum number of siblings that an owner adds to, and of their bytes. Owners that do not hear
/// from each other may each add that many.
pub const SIBLINGS_MAX: usize = 32;
/// See [`SIBLINGS_MAX`].
pub const SIBLINGS_BYTES_MAX: usize = 8 << 20;

/// How siblings become one value when they are read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Merge {
    /// JSON arrays: every element that any of them has.
    Set,
    /// Decimal integers: their sum.
    Counter,
    /// JSON objects: every field that any of them has. Where several have a field, objects are merged,
    /// arrays are merged as sets, and of anything else the latest stays.
    Map,
}

impl Merge {
    /// Its name.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Set => "set",
            Self::Counter => "counter",
            Self::Map => "map",
        }
    }

    /// The values that it takes, in words.
    pub(crate) fn takes(self) -> &'static str {
        match self {
            Self::Set => "a JSON array",
            Self::Counter => "a decimal integer of 64 bits",
            Self::Map => "a JSON object",
        }
    }

    /// Whether it takes `value`.
    pub(crate) fn fits(self, value: &[u8]) -> bool {
        if self == Self::Counter { integer(value).is_ok() } else { self.parse(value).is_some() }
    }

    /// Merges `siblings`; `None` if one does not fit.
    pub(crate) fn apply(self, siblings: &[Sibling]) -> Option<Bytes> {
        self.merge(siblings.iter().map(|it| &it.value[..])).map(Bytes::from)
    }

    fn merge<'a>(self, mut values: impl Iterator<Item = &'a [u8]>) -> Option<String> {
        if self == Self::Counter {
            let sum: Option<i128> = values.map(|it| integer(it).ok().map(i128::from)).sum();
            return Some(sum?.to_string());
        }
        let mut merged = self.parse(values.next()?)?;
        for later in values {
            merged.join(self.parse(later)?);
        }
        Some(merged.text())
    }

    fn parse(self, value: &[u8]) -> Option<Json> {
        // This also bounds how deep it is nested.
        let fits = if self == Self::Set { Value::is_array } else { Value::is_object };
        serde_json::from_slice(value).ok().filter(fits)?;
        Json::of(serde_json::from_slice(value).ok()?)
    }
}

/// JSON whose numbers and strings stay as they were written. A number may not fit any type.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Json {
    Array(Vec<Json>),
    Object(BTreeMap<String, Json>),
    Other(String),
}

impl Json {
    fn of(raw: &RawValue) -> Option<Self> {
        let text = raw.get();
        Some(if text.starts_with('[') {
            let elements: Vec<&RawValue> = serde_json::from_str(text).ok()?;
            Self::Array(elements.into_iter().map(Self::of).collect::<Option<_>>()?)
        } else if text.starts_with('{') {
            let fields: BTreeMap<String, &RawValue> = serde_json::from_str(text).ok()?;
            let field = |(name, raw)| Some((name, Self::of(raw)?));
            Self::Object(fields.into_iter().map(field).collect::<Option<_>>()?)
        } else {
            Self::Other(text.to_owned())
        })
    }

    fn join(&mut self, later: Self) {
        match (self, later) {
            (Self::Array(all), Self::Array(more)) => {
                let mut known: BTreeSet<_> = all.iter().cloned().collect();
                all.extend(more.into_iter().filter(|it| known.insert(it.clone())));
            }
            (Self::Object(all), Self::Object(more)) => {
                for (name, value) in more {
                    all.entry(name).or_insert(Self::Other(String::new())).join(value);
                }
            }
            (earlier, later) => *earlier = later,
        }
    }

    fn text(&self) -> String {
        match self {
            Self::Array(all) => {
                format!("[{}]", Vec::from_iter(all.iter().map(Self::text)).join(","))
            }
            Self::Object(all) => {
                let field = |(name, it): (&String, &Self)| {
                    format!("{}:{}", Value::from(&name[..]), it.text())
                };
                format!("{{{}}}", Vec::from_iter(all.iter().map(field)).join(","))
            }
            Self::Other(text) => text.clone(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_function_keeps_what_any_sibling_has() {
        let cases: [(Merge, &[&str], Option<&str>); 8] = [
            (
                Merge::Set,
                &[" [ 12345678901234567890123 ]", "[0.10]"],
                Some("[12345678901234567890123,0.10]"),
            ),
            (Merge::Set, &[r#"["a",1]"#, r#"[1,"b"]"#, "[]"], Some(r#"["a",1,"b"]"#)),
            (Merge::Counter, &["7", "-2", "10"], Some("15")),
            (Merge::Counter, &["9223372036854775807", "1"], Some("9223372036854775808")),
            (
                Merge::Map,
                &[r#"{"a":1,"b":{"x":[1]},"c":1}"#, r#"{"a":2,"b":{"x":[2],"y":3}}"#],
                Some(r#"{"a":2,"b":{"x":[1,2],"y":3},"c":1}"#),
            ),
            (Merge::Set, &["[]", "{}"], None),
            (Merge::Map, &["{}", "[]"], None),
            (Merge::Counter, &["1", "one"], None),
        ];
        for (merge, values, wanted) in cases {
            let bytes = || values.iter().map(|it| it.as_bytes());
            assert_eq!(merge.merge(bytes()).as_deref(), wanted);
            assert_eq!(bytes().all(|it| merge.fits(it)), wanted.is_some());
        }
    }
}

//! The merge functions that a namespace can name.

use bytes::Bytes;
use peer_ring_core::app::Sibling;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::redis::times::integer;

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
            join(&mut merged, self.parse(later)?);
        }
        Some(merged.to_string())
    }

    fn parse(self, value: &[u8]) -> Option<Value> {
        let fits = if self == Self::Set { Value::is_array } else { Value::is_object };
        serde_json::from_slice(value).ok().filter(fits)
    }
}

fn join(earlier: &mut Value, later: Value) {
    match (earlier, later) {
        (Value::Array(all), Value::Array(more)) => {
            let mut known: std::collections::BTreeSet<_> =
                all.iter().map(Value::to_string).collect();
            all.extend(more.into_iter().filter(|it| known.insert(it.to_string())));
        }
        (Value::Object(all), Value::Object(more)) => {
            for (name, value) in more {
                join(all.entry(name).or_insert(Value::Null), value);
            }
        }
        (earlier, later) => *earlier = later,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_function_keeps_what_any_sibling_has() {
        let cases: [(Merge, &[&str], Option<&str>); 7] = [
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

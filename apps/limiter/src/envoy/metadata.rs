//! The `metadata` of rules, as Envoy is told it.

use prost_types::value::Kind;
use prost_types::{ListValue, Struct};
use serde_json::{Map, Value};

/// Merges the rules' metadata under the field `metadata`. Of two values for one name, the first holds.
pub(super) fn merged<'a>(all: impl Iterator<Item = &'a Map<String, Value>>) -> Option<Struct> {
    let mut merged = Map::new();
    all.for_each(|more| merge(&mut merged, more));
    (!merged.is_empty()).then(|| fields(Map::from_iter([("metadata".to_owned(), merged.into())])))
}

fn merge(merged: &mut Map<String, Value>, more: &Map<String, Value>) {
    for (name, value) in more {
        match (merged.get_mut(name), value) {
            (Some(Value::Object(merged)), Value::Object(more)) => merge(merged, more),
            (Some(_), _) => {}
            (None, _) => drop(merged.insert(name.clone(), value.clone())),
        }
    }
}

fn fields(fields: Map<String, Value>) -> Struct {
    Struct { fields: fields.into_iter().map(|(name, it)| (name, value(it))).collect() }
}

fn value(it: Value) -> prost_types::Value {
    let kind = match it {
        Value::Null => Kind::NullValue(0),
        Value::Bool(it) => Kind::BoolValue(it),
        Value::Number(it) => Kind::NumberValue(it.as_f64().unwrap_or_default()),
        Value::String(it) => Kind::StringValue(it),
        Value::Array(all) => {
            Kind::ListValue(ListValue { values: all.into_iter().map(value).collect() })
        }
        Value::Object(it) => Kind::StructValue(fields(it)),
    };
    prost_types::Value { kind: Some(kind) }
}

//! A file of rules, as it is written.

use std::collections::BTreeMap;
use std::fmt;

use serde::de::{Error, MapAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::{Map, Value};

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct WrittenDomain {
    pub domain: Option<String>,
    #[serde(default)]
    pub independent: Field<bool>,
    pub descriptors: Option<Vec<WrittenEntry>>,
}

#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(super) struct WrittenEntry {
    pub key: Option<String>,
    pub value: Field<String>,
    pub rate_limit: Field<WrittenLimit>,
    pub shadow_mode: Field<bool>,
    pub quota_mode: Field<bool>,
    pub share_threshold: Field<bool>,
    pub detailed_metric: Field<bool>,
    pub value_to_metric: Field<bool>,
    pub metadata: Option<Map<String, Value>>,
    pub descriptors: Option<Vec<WrittenEntry>>,
}

#[derive(Default)]
pub(super) struct WrittenLimit {
    pub settings: BTreeMap<String, String>,
    pub replaces: Vec<String>,
}

/// A field without a value is no missing field: its file may be cut short, or its template lack a variable.
#[derive(Clone, Default)]
pub(super) enum Field<T> {
    #[default]
    Missing,
    Blank,
    Given(T),
}

impl<T> Field<T> {
    pub fn get(self, name: &str) -> Result<Option<T>, String> {
        match self {
            Self::Missing => Ok(None),
            Self::Blank => Err(blank(name)),
            Self::Given(value) => Ok(Some(value)),
        }
    }
}

fn blank(name: &str) -> String {
    format!("{name}: it has no value")
}

impl<'de, T: Deserialize<'de>> Deserialize<'de> for Field<T> {
    fn deserialize<D: Deserializer<'de>>(field: D) -> Result<Self, D::Error> {
        Ok(Option::deserialize(field)?.map_or(Self::Blank, Self::Given))
    }
}

impl<'de> Deserialize<'de> for WrittenLimit {
    fn deserialize<D: Deserializer<'de>>(block: D) -> Result<Self, D::Error> {
        block.deserialize_map(Self::default())
    }
}

impl<'de> Visitor<'de> for WrittenLimit {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a block, such as {limit: 10, period: 1s}")
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut block: A) -> Result<Self, A::Error> {
        #[derive(Deserialize)]
        #[serde(deny_unknown_fields)]
        struct Named {
            name: Option<String>,
        }
        while let Some(name) = block.next_key::<String>()? {
            if name == "replaces" {
                let others = block.next_value::<Option<Vec<Named>>>()?.into_iter().flatten();
                self.replaces = others.map(|it| it.name.unwrap_or_default()).collect();
            } else {
                let text = block.next_value::<Option<String>>()?;
                let text = text.ok_or_else(|| A::Error::custom(blank(&name)))?;
                self.settings.insert(name, text);
            }
        }
        Ok(self)
    }
}

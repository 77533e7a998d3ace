//! Parses numbers, durations, sizes and addresses in human-readable form.
//!
//! A field's name determines its kind, whichever crate defines the field. A name ending in `_ms` is
//! a duration, so `60s` is 60000. A name containing `bytes` is a size, so `64MiB` is 67108864.
//! [`FieldDeserializer`] sits between the text and the structs and passes them plain numbers. It
//! also skips user-defined blocks, whose names begin with `x-`.

use std::fmt;
use std::iter::empty;

use peer_ring_fronts::time;
use serde::de::value::{MapDeserializer, SeqDeserializer, StringDeserializer};
use serde::de::{
    DeserializeSeed, Deserializer, Error, Expected, IgnoredAny, IntoDeserializer, MapAccess,
    SeqAccess, Visitor,
};

use crate::address;

/// The name prefix of user-defined blocks.
const OWN_PREFIX: &str = "x-";

/// The largest whole number below which a float is exact.
const FLOAT_MAX: f64 = 9_007_199_254_740_992.0;

/// Fields that hold an address to listen on.
const LISTENING: [&str; 6] = ["peers", "resp", "http", "operate", "grpc", "listen"];

/// A configuration value and the name of its field. The root has no field.
pub struct FieldDeserializer<'f, D> {
    yaml: D,
    field: &'f str,
    wanted: Wanted<'f>,
}

/// At the root, which blocks are read.
type Wanted<'f> = Option<&'f dyn Fn(&str) -> bool>;

impl<'f, D> FieldDeserializer<'f, D> {
    /// The blocks of a whole configuration whose names are `wanted`.
    pub fn whole(yaml: D, wanted: &'f dyn Fn(&str) -> bool) -> Self {
        Self { yaml, field: "", wanted: Some(wanted) }
    }

    fn block<'de, V: Visitor<'de>>(self, shape: Shape, visitor: V) -> Result<V::Value, D::Error>
    where
        D: Deserializer<'de>,
    {
        let visitor = BlockVisitor { visitor, field: self.field, wanted: self.wanted };
        self.yaml.deserialize_option(OrEmpty { shape, visitor })
    }
}

macro_rules! as_they_are {
    ($($method:ident)*) => {$(
        fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, D::Error> {
            self.yaml.$method(visitor)
        }
    )*};
}

macro_rules! numbers {
    ($($method:ident: $number:ty,)*) => {$(
        fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, D::Error> {
            let max = u64::from(<$number>::MAX);
            self.yaml.deserialize_str(NumberVisitor { visitor, field: self.field, max })
        }
    )*};
}

macro_rules! blocks {
    ($($method:ident: $shape:expr,)*) => {$(
        fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, D::Error> {
            self.block($shape, visitor)
        }
    )*};
}

impl<'de, D: Deserializer<'de>> Deserializer<'de> for FieldDeserializer<'_, D> {
    type Error = D::Error;

    numbers! {
        deserialize_u8: u8,
        deserialize_u16: u16,
        deserialize_u32: u32,
        deserialize_u64: u64,
    }

    blocks! {
        deserialize_seq: Shape::List,
        deserialize_map: Shape::Map,
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, D::Error> {
        self.yaml.deserialize_option(BlockVisitor {
            visitor,
            field: self.field,
            wanted: self.wanted,
        })
    }

    as_they_are! {
        deserialize_any deserialize_bool deserialize_i8 deserialize_i16 deserialize_i32
        deserialize_i64 deserialize_f32 deserialize_f64 deserialize_char deserialize_bytes
        deserialize_byte_buf deserialize_unit deserialize_identifier deserialize_string
    }

    fn deserialize_str<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, D::Error> {
        let is_address = || (&visitor as &dyn Expected).to_string() == "socket address";
        if LISTENING.contains(&self.field) && is_address() {
            return self.yaml.deserialize_str(ListenAddressVisitor(visitor));
        }
        self.yaml.deserialize_str(visitor)
    }

    /// An app's block may lack `deny_unknown_fields`.
    fn deserialize_ignored_any<V: Visitor<'de>>(self, _: V) -> Result<V::Value, D::Error> {
        Err(Error::custom(format_args!("unknown field `{}`", self.field)))
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, D::Error> {
        self.block(Shape::Struct(name, fields), visitor)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        name: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, D::Error> {
        self.yaml.deserialize_enum(name, variants, visitor)
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        visitor: V,
    ) -> Result<V::Value, D::Error> {
        self.yaml.deserialize_newtype_struct(name, visitor)
    }

    fn deserialize_unit_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        visitor: V,
    ) -> Result<V::Value, D::Error> {
        self.yaml.deserialize_unit_struct(name, visitor)
    }

    fn deserialize_tuple<V: Visitor<'de>>(
        self,
        length: usize,
        visitor: V,
    ) -> Result<V::Value, D::Error> {
        self.yaml.deserialize_tuple(length, visitor)
    }

    fn deserialize_tuple_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        length: usize,
        visitor: V,
    ) -> Result<V::Value, D::Error> {
        self.yaml.deserialize_tuple_struct(name, length, visitor)
    }
}

enum Shape {
    List,
    Map,
    Struct(&'static str, &'static [&'static str]),
}

/// Reads a name without a value as an empty list or block, as when all lines under it are comments.
struct OrEmpty<V> {
    shape: Shape,
    visitor: V,
}

impl<'de, V: Visitor<'de>> Visitor<'de> for OrEmpty<V> {
    type Value = V::Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.visitor.expecting(f)
    }

    fn visit_none<E: Error>(self) -> Result<V::Value, E> {
        match self.shape {
            Shape::List => self.visitor.visit_seq(SeqDeserializer::new(empty::<()>())),
            _ => self.visitor.visit_map(MapDeserializer::new(empty::<((), ())>())),
        }
    }

    fn visit_some<D: Deserializer<'de>>(self, yaml: D) -> Result<V::Value, D::Error> {
        match self.shape {
            Shape::List => yaml.deserialize_seq(self.visitor),
            Shape::Map => yaml.deserialize_map(self.visitor),
            Shape::Struct(name, fields) => yaml.deserialize_struct(name, fields, self.visitor),
        }
    }
}

/// Visits the contents of a block, a list or an optional field.
struct BlockVisitor<'f, V> {
    visitor: V,
    field: &'f str,
    wanted: Wanted<'f>,
}

impl<'de, V: Visitor<'de>> Visitor<'de> for BlockVisitor<'_, V> {
    type Value = V::Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.visitor.expecting(f)
    }

    fn visit_none<E: Error>(self) -> Result<V::Value, E> {
        self.visitor.visit_none()
    }

    fn visit_unit<E: Error>(self) -> Result<V::Value, E> {
        self.visitor.visit_unit()
    }

    fn visit_some<D: Deserializer<'de>>(self, yaml: D) -> Result<V::Value, D::Error> {
        self.visitor.visit_some(FieldDeserializer { yaml, field: self.field, wanted: None })
    }

    fn visit_seq<A: SeqAccess<'de>>(self, items: A) -> Result<V::Value, A::Error> {
        self.visitor.visit_seq(ListItems(items))
    }

    fn visit_map<A: MapAccess<'de>>(self, fields: A) -> Result<V::Value, A::Error> {
        self.visitor.visit_map(BlockFields { fields, wanted: self.wanted, name: String::new() })
    }
}

/// The fields of a block.
struct BlockFields<'f, A> {
    fields: A,
    wanted: Wanted<'f>,
    /// The name of the last field read.
    name: String,
}

impl<'de, A: MapAccess<'de>> MapAccess<'de> for BlockFields<'_, A> {
    type Error = A::Error;

    fn next_key_seed<K: DeserializeSeed<'de>>(
        &mut self,
        seed: K,
    ) -> Result<Option<K::Value>, A::Error> {
        while let Some(name) = self.fields.next_key::<String>()? {
            if self.wanted.is_some_and(|wanted| name.starts_with(OWN_PREFIX) || !wanted(&name)) {
                self.fields.next_value::<IgnoredAny>()?;
                continue;
            }
            self.name.clone_from(&name);
            let name: StringDeserializer<A::Error> = name.into_deserializer();
            return seed.deserialize(name).map(Some);
        }
        Ok(None)
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, A::Error> {
        self.fields.next_value_seed(ValueSeed { seed, field: &self.name })
    }
}

/// The items of a list.
struct ListItems<A>(A);

impl<'de, A: SeqAccess<'de>> SeqAccess<'de> for ListItems<A> {
    type Error = A::Error;

    fn next_element_seed<S: DeserializeSeed<'de>>(
        &mut self,
        seed: S,
    ) -> Result<Option<S::Value>, A::Error> {
        self.0.next_element_seed(ValueSeed { seed, field: "an item" })
    }
}

struct ValueSeed<'f, S> {
    seed: S,
    field: &'f str,
}

impl<'de, S: DeserializeSeed<'de>> DeserializeSeed<'de> for ValueSeed<'_, S> {
    type Value = S::Value;

    fn deserialize<D: Deserializer<'de>>(self, yaml: D) -> Result<S::Value, D::Error> {
        self.seed.deserialize(FieldDeserializer { yaml, field: self.field, wanted: None })
    }
}

/// Visits the text of a number.
struct NumberVisitor<'f, V> {
    visitor: V,
    field: &'f str,
    max: u64,
}

impl<'de, V: Visitor<'de>> Visitor<'de> for NumberVisitor<'_, V> {
    type Value = V::Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.visitor.expecting(f)
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<V::Value, E> {
        let kind = NumberKind::of(self.field);
        match kind.read(text.trim()) {
            Some(number) if number <= self.max => self.visitor.visit_u64(number),
            Some(_) | None => Err(E::custom(format!("{text:?} is {}", kind.wanted(self.max)))),
        }
    }
}

/// What a number counts.
#[derive(Clone, Copy)]
enum NumberKind {
    Millis,
    Bytes,
    Things,
}

impl NumberKind {
    fn of(field: &str) -> Self {
        match field {
            _ if field.ends_with("_ms") => Self::Millis,
            _ if field.contains("bytes") => Self::Bytes,
            _ => Self::Things,
        }
    }

    fn read(self, text: &str) -> Option<u64> {
        whole(text).or_else(|| match self {
            Self::Millis => time::millis(text),
            Self::Bytes => text.parse::<bytesize::ByteSize>().ok().map(|size| size.as_u64()),
            Self::Things => None,
        })
    }

    fn wanted(self, max: u64) -> String {
        match self {
            Self::Millis => "not a duration: give milliseconds, such as 2000, or 2s".to_owned(),
            Self::Bytes => {
                format!("not a size up to {max}: give bytes, such as 67108864, or 64MiB")
            }
            Self::Things => format!("not a whole number from 0 to {max}"),
        }
    }
}

/// Parses an integer in any YAML notation. Templates write large integers as floats.
fn whole(text: &str) -> Option<u64> {
    let float = || text.parse().ok().filter(|it: &f64| it.fract() == 0.0);
    let exact = || float().filter(|it| (0.0..=FLOAT_MAX).contains(it)).map(|it| it as u64);
    serde_saphyr::from_str(text).ok().or_else(exact)
}

/// Visits the text of a listen address.
struct ListenAddressVisitor<V>(V);

impl<'de, V: Visitor<'de>> Visitor<'de> for ListenAddressVisitor<V> {
    type Value = V::Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.expecting(f)
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<V::Value, E> {
        let address = address::to_listen_on(text).map_err(E::custom)?;
        self.0.visit_str(&address.to_string())
    }
}

#[cfg(test)]
#[path = "written/tests.rs"]
mod tests;

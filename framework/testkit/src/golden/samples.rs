//! Values of a type that, together, contain every variant of every enum in it.
//!
//! A deserializer makes them up, so they need no list of types, and reach private ones too. A sample is given by
//! the variants that it takes, in the order in which it meets enums; after those it takes the first variant. The
//! sample that first meets an enum asks for one more sample for each other variant.

use std::any::type_name;
use std::collections::{BTreeSet, VecDeque};

use serde::de::value::{Error, U32Deserializer};
use serde::de::{self, DeserializeOwned, DeserializeSeed, Visitor};

/// A sample of a type whose first variants contain each other would never end.
const ENUMS_MAX: usize = 1_000;

/// The samples of `T`.
pub fn of<T: DeserializeOwned>() -> Vec<T> {
    let mut sampler = Sampler { wanted: [Vec::new()].into(), ..Sampler::default() };
    let mut samples = Vec::new();
    while let Some(variants) = sampler.wanted.pop_front() {
        sampler = Sampler { variants, met: 0, scalars: 0, ..sampler };
        samples.push(T::deserialize(&mut sampler).expect("the type takes any value"));
    }
    samples
}

#[derive(Default)]
struct Sampler {
    known: BTreeSet<&'static str>,
    wanted: VecDeque<Vec<u32>>,
    /// The variants of the sample that is being made.
    variants: Vec<u32>,
    /// How many enums it has met.
    met: usize,
    scalars: u8,
}

impl Sampler {
    /// Neighbouring fields get different values.
    fn next(&mut self) -> u8 {
        self.scalars = self.scalars % 120 + 1;
        self.scalars
    }

    /// Above 127, where the encodings of `u8` and of wider numbers differ.
    fn unsigned(&mut self) -> u8 {
        128 + self.next()
    }

    fn signed(&mut self) -> i16 {
        -64 - i16::from(self.next())
    }

    fn letter(&mut self) -> u8 {
        b'a' + self.next() % 26
    }

    fn variant(&mut self, of: &'static str, count: usize) -> u32 {
        if self.met == self.variants.len() {
            assert!(self.met < ENUMS_MAX, "the first variant of {of} contains itself");
            if self.known.insert(of) {
                let with = |variant| [&self.variants[..], &[variant]].concat();
                self.wanted.extend((1..u32::try_from(count).unwrap()).map(with));
            }
            self.variants.push(0);
        }
        self.met += 1;
        self.variants[self.met - 1]
    }
}

/// Each method gives the visitor this of the sampler.
macro_rules! methods {
    ($($method:ident($($ignored:ty),*) => $visit:ident $(|$sampler:ident| $value:expr)?;)*) => {$(
        fn $method<V: Visitor<'de>>(self, $(_: $ignored,)* visitor: V) -> Result<V::Value, Error> {
            visitor.$visit($({ let $sampler = self; $value })?)
        }
    )*};
}

impl<'de> de::Deserializer<'de> for &mut Sampler {
    type Error = Error;

    methods! {
        deserialize_bool() => visit_bool |it| it.next() % 2 == 1;
        deserialize_u8() => visit_u8 |it| it.unsigned();
        deserialize_u16() => visit_u8 |it| it.unsigned();
        deserialize_u32() => visit_u8 |it| it.unsigned();
        deserialize_u64() => visit_u8 |it| it.unsigned();
        deserialize_u128() => visit_u128 |it| it.unsigned().into();
        deserialize_i8() => visit_i16 |it| it.signed() / 2;
        deserialize_i16() => visit_i16 |it| it.signed();
        deserialize_i32() => visit_i16 |it| it.signed();
        deserialize_i64() => visit_i16 |it| it.signed();
        deserialize_i128() => visit_i128 |it| it.signed().into();
        deserialize_f32() => visit_f32 |it| it.next().into();
        deserialize_f64() => visit_f64 |it| it.next().into();
        deserialize_char() => visit_char |it| it.letter().into();
        deserialize_str() => visit_string |it| char::from(it.letter()).into();
        deserialize_string() => visit_string |it| char::from(it.letter()).into();
        deserialize_bytes() => visit_byte_buf |it| vec![it.letter()];
        deserialize_byte_buf() => visit_byte_buf |it| vec![it.letter()];
        deserialize_option() => visit_some |it| it;
        deserialize_seq() => visit_seq |it| Elements(it, 1);
        deserialize_map() => visit_map |it| Elements(it, 1);
        deserialize_newtype_struct(&'static str) => visit_newtype_struct |it| it;
        deserialize_unit() => visit_unit;
        deserialize_unit_struct(&'static str) => visit_unit;
    }

    fn deserialize_tuple<V: Visitor<'de>>(self, len: usize, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_seq(Elements(self, len))
    }

    fn deserialize_tuple_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        len: usize,
        visitor: V,
    ) -> Result<V::Value, Error> {
        visitor.visit_seq(Elements(self, len))
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        visitor.visit_seq(Elements(self, fields.len()))
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        // Serde's own name lacks the module.
        let variant = self.variant(type_name::<V::Value>(), variants.len());
        visitor.visit_enum(Variant(self, variant))
    }

    fn deserialize_any<V: Visitor<'de>>(self, _: V) -> Result<V::Value, Error> {
        Err(de::Error::custom("postcard does not describe itself"))
    }

    serde::forward_to_deserialize_any!(identifier ignored_any);

    fn is_human_readable(&self) -> bool {
        false
    }
}

/// So many more elements, fields or entries.
struct Elements<'s>(&'s mut Sampler, usize);

impl<'de> de::SeqAccess<'de> for Elements<'_> {
    type Error = Error;

    fn next_element_seed<S: DeserializeSeed<'de>>(
        &mut self,
        seed: S,
    ) -> Result<Option<S::Value>, Error> {
        let Some(left) = self.1.checked_sub(1) else { return Ok(None) };
        self.1 = left;
        seed.deserialize(&mut *self.0).map(Some)
    }
}

impl<'de> de::MapAccess<'de> for Elements<'_> {
    type Error = Error;

    fn next_key_seed<S: DeserializeSeed<'de>>(
        &mut self,
        seed: S,
    ) -> Result<Option<S::Value>, Error> {
        de::SeqAccess::next_element_seed(self, seed)
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, Error> {
        seed.deserialize(&mut *self.0)
    }
}

/// The variant with this index.
struct Variant<'s>(&'s mut Sampler, u32);

impl<'de> de::EnumAccess<'de> for Variant<'_> {
    type Error = Error;
    type Variant = Self;

    fn variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<(S::Value, Self), Error> {
        Ok((seed.deserialize(U32Deserializer::new(self.1))?, self))
    }
}

impl<'de> de::VariantAccess<'de> for Variant<'_> {
    type Error = Error;

    fn unit_variant(self) -> Result<(), Error> {
        Ok(())
    }

    fn newtype_variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<S::Value, Error> {
        seed.deserialize(self.0)
    }

    fn tuple_variant<V: Visitor<'de>>(self, len: usize, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_seq(Elements(self.0, len))
    }

    fn struct_variant<V: Visitor<'de>>(
        self,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        visitor.visit_seq(Elements(self.0, fields.len()))
    }
}

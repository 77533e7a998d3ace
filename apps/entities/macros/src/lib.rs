//! The macros of `peer-ring-entities`. They only write the traits `Entity`, `Message`, `Handles` and `Effect`.

#![deny(missing_docs)]

mod expand;
mod parse;

use proc_macro::TokenStream;
use quote::quote;
use syn::{DeriveInput, Error, Item, LitStr, parse_macro_input};

/// Makes a type an entity, and the methods of this `impl` its messages: `#[entity("wallet")]`, or
/// `#[entity("wallet", version = 2)]`.
///
/// A method takes `&mut self` or `&self`, then `cx: &mut Cx<Self>` or `cx: &Cx<Self>` if it needs that, and then owned
/// arguments. Only `pub` methods are served to clients. Helper methods belong in another `impl`.
#[proc_macro_attribute]
pub fn entity(arguments: TokenStream, item: TokenStream) -> TokenStream {
    let block = match parse_macro_input!(item as Item) {
        Item::Impl(block) => block,
        other => {
            let why = "#[entity] belongs on the `impl` with the type's methods";
            let error = Error::new_spanned(&other, why).into_compile_error();
            return quote!(#other #error).into();
        }
    };
    let added = parse::entity(arguments.into(), &block).map(|entity| expand::entity(&entity));
    let added = added.unwrap_or_else(Error::into_compile_error);
    quote!(#block #added).into()
}

/// Makes a type an effect, named after the type. `#[effect(name = "Sold")]` keeps the name when the type is renamed.
#[proc_macro_derive(Effect, attributes(effect))]
pub fn effect(item: TokenStream) -> TokenStream {
    let DeriveInput { attrs, ident, generics, .. } = parse_macro_input!(item as DeriveInput);
    if !generics.params.is_empty() {
        let error = Error::new_spanned(
            generics,
            "an effect is stored under its name, so it cannot be generic",
        );
        return error.into_compile_error().into();
    }
    let mut name = ident.to_string();
    for attribute in attrs.iter().filter(|it| it.path().is_ident("effect")) {
        let read = attribute.parse_nested_meta(|meta| match meta.path.is_ident("name") {
            true => meta.value()?.parse().map(|given: LitStr| name = given.value()),
            false => Err(meta.error("expected `name = \"..\"`")),
        });
        if let Err(error) = read {
            return error.into_compile_error().into();
        }
    }
    quote!(impl ::peer_ring_entities::Effect for #ident { const NAME: &'static str = #name; })
        .into()
}

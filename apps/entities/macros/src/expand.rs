//! Writes a message type for each method, and a proxy that has all methods.

use proc_macro2::{Group, Span, TokenStream, TokenTree};
use quote::{ToTokens, format_ident, quote};
use syn::ext::IdentExt;
use syn::{Ident, ReturnType, Type, Visibility};

use crate::parse::{Entity, Method};

pub fn entity(Entity { name, version, state, methods, errors }: &Entity<'_>) -> TokenStream {
    let errors = errors.iter().map(syn::Error::to_compile_error);
    let items = methods.iter().map(|it| method(state, it));
    let listed = methods.iter().map(|it| {
        let (message, conditions) = (message_of(it), attributes(it, "cfg"));
        quote!(#conditions all.add::<#message>();)
    });
    quote! {
        #(#errors)*
        #[allow(dead_code, unused_variables, missing_docs, non_camel_case_types, private_bounds, private_interfaces)]
        #[allow(clippy::all, clippy::pedantic)]
        const _: () = {
            pub struct __Proxy<__S>(__S);

            impl ::peer_ring_entities::Entity for #state {
                const NAME: &'static str = #name;
                const VERSION: u16 = #version;
                type Proxy<__S: ::peer_ring_entities::Sink<Self>> = __Proxy<__S>;

                fn proxy<__S: ::peer_ring_entities::Sink<Self>>(sink: __S) -> __Proxy<__S> {
                    __Proxy(sink)
                }

                fn methods(all: &mut ::peer_ring_entities::Methods<Self>) {
                    #(#listed)*
                }
            }

            #(#items)*
        };
    }
}

fn method(state: &Type, method: &Method<'_>) -> TokenStream {
    let Method { item, is_read, takes_cx, arguments } = method;
    let (function, visibility, message) = (&item.sig.ident, &item.vis, message_of(method));
    let (name, is_public) =
        (function.unraw().to_string(), matches!(visibility, Visibility::Public(_)));
    let names: Vec<_> = arguments.iter().map(|it| it.0).collect();
    let types: Vec<_> =
        arguments.iter().map(|it| without_self(it.1.to_token_stream(), state)).collect();
    let reply = match &item.sig.output {
        ReturnType::Default => quote!(()),
        ReturnType::Type(_, reply) => reply.to_token_stream(),
    };
    let own = Ident::new("cx", Span::mixed_site());
    let cx = takes_cx.then(|| quote!(#own,));
    let (conditions, docs) = (attributes(method, "cfg"), attributes(method, "doc"));
    quote! {
        #conditions
        #[derive(::peer_ring_entities::internal::serde::Serialize, ::peer_ring_entities::internal::serde::Deserialize)]
        #[serde(crate = "::peer_ring_entities::internal::serde", expecting = "an object with the arguments by name")]
        #visibility struct #message { #(#names: #types),* }

        #conditions
        impl ::peer_ring_entities::Message for #message {
            const NAME: &'static str = #name;
            const IS_PUBLIC: bool = #is_public;
            const IS_READ: bool = #is_read;
        }

        #conditions
        impl ::peer_ring_entities::Handles<#message> for #state {
            type Reply = #reply;

            fn handle(&mut self, #own: &mut ::peer_ring_entities::Cx<Self>, #message { #(#names),* }: #message) -> #reply {
                Self::#function(self, #cx #(#names),*)
            }

            fn is_err(reply: &#reply) -> ::core::option::Option<bool> {
                #[allow(unused_imports)]
                use ::peer_ring_entities::internal::{IsResult as _, NoResult as _};
                reply.is_err_of_entity()
            }
        }

        #conditions
        impl<__S: ::peer_ring_entities::Sink<#state>> __Proxy<__S> {
            #docs
            #visibility fn #function(self, #(#names: #types),*) -> __S::Out<#message> {
                self.0.send(#message { #(#names),* })
            }
        }
    }
}

fn message_of(method: &Method<'_>) -> Ident {
    format_ident!("__message_{}", method.item.sig.ident)
}

fn attributes(method: &Method<'_>, name: &str) -> TokenStream {
    method
        .item
        .attrs
        .iter()
        .filter(|it| it.path().is_ident(name))
        .map(ToTokens::to_token_stream)
        .collect()
}

/// `tokens`, with `state` for each `Self`.
fn without_self(tokens: TokenStream, state: &Type) -> TokenStream {
    let replace = |token| match token {
        TokenTree::Ident(name) if name == "Self" => state.to_token_stream(),
        TokenTree::Group(it) => {
            Group::new(it.delimiter(), without_self(it.stream(), state)).into_token_stream()
        }
        other => other.into(),
    };
    tokens.into_iter().map(replace).collect()
}

//! Reads an `#[entity]` block. Each mistake is an error at the author's line.

use proc_macro2::TokenStream;
use syn::parse::{ParseStream, Parser};
use syn::{
    Error, FnArg, GenericArgument, Ident, ImplItem, ImplItemFn, ItemImpl, LitInt, LitStr, Pat,
    PatType, PathArguments, Result, ReturnType, Token, Type,
};

pub struct Entity<'a> {
    pub name: LitStr,
    pub version: u16,
    pub state: &'a Type,
    pub methods: Vec<Method<'a>>,
    /// The mistakes of the other methods. The type is an entity nevertheless, so that they are the only errors.
    pub errors: Vec<Error>,
}

pub struct Method<'a> {
    pub item: &'a ImplItemFn,
    pub is_read: bool,
    pub takes_cx: bool,
    pub arguments: Vec<(&'a Ident, &'a Type)>,
}

pub fn entity(arguments: TokenStream, block: &ItemImpl) -> Result<Entity<'_>> {
    let (name, version) = name_and_version.parse2(arguments)?;
    if let Some((path, _)) = &block.trait_ {
        return Err(Error::new_spanned(
            path,
            "#[entity] belongs on the type's own `impl`, not on that of a trait",
        ));
    }
    if !block.generics.params.is_empty() {
        return Err(Error::new_spanned(
            &block.generics,
            "an entity is stored under its name, so it cannot be generic",
        ));
    }
    let (mut methods, mut errors) = (Vec::new(), Vec::new());
    for item in &block.items {
        match item {
            ImplItem::Fn(item) if item.sig.receiver().is_some() => match method(item) {
                Ok(method) => methods.push(method),
                Err(error) => errors.push(error),
            },
            _ => {}
        }
    }
    Ok(Entity { name, version, state: &block.self_ty, methods, errors })
}

fn name_and_version(input: ParseStream<'_>) -> Result<(LitStr, u16)> {
    let usage = "expected #[entity(\"name\")] or #[entity(\"name\", version = 2)]";
    let name: LitStr = input.parse().map_err(|error| Error::new(error.span(), usage))?;
    let is_allowed = |it: char| it.is_ascii_alphanumeric() || matches!(it, '_' | '-');
    if !(1..=63).contains(&name.value().len()) || !name.value().chars().all(is_allowed) {
        return Err(Error::new(name.span(), "a name has 1 to 63 letters, digits, `-` or `_`"));
    }
    if input.is_empty() {
        return Ok((name, 1));
    }
    input.parse::<Token![,]>()?;
    let key: Ident = input.parse()?;
    if key != "version" {
        return Err(Error::new(key.span(), usage));
    }
    input.parse::<Token![=]>()?;
    let version: LitInt = input.parse()?;
    match version.base10_parse()? {
        0 => Err(Error::new(version.span(), "versions begin at 1")),
        version => Ok((name, version)),
    }
}

fn method(item: &ImplItemFn) -> Result<Method<'_>> {
    let signature = &item.sig;
    if let Some(word) = &signature.asyncness {
        return Err(Error::new_spanned(
            word,
            "an entity's method cannot wait: use `cx.effect` or `cx.tell`",
        ));
    }
    if !signature.generics.params.is_empty() {
        return Err(Error::new_spanned(
            &signature.generics,
            "an entity's method cannot be generic; a helper belongs in another `impl`",
        ));
    }
    let receiver = signature.receiver().expect("others are no methods");
    let syn::ReceiverKind::Reference(_, _, mutability) = receiver.kind else {
        return Err(Error::new_spanned(
            receiver,
            "an entity's method takes `&mut self` or `&self`",
        ));
    };
    if let ReturnType::Type(_, reply) = &signature.output {
        check_owned(reply)?;
    }
    let mut method =
        Method { item, is_read: mutability.is_none(), takes_cx: false, arguments: Vec::new() };
    for (at, input) in signature.inputs.iter().enumerate() {
        let FnArg::Typed(PatType { pat, ty, .. }) = input else { continue };
        match (&**ty, &**pat) {
            (Type::Reference(it), _)
                if is_cx(&it.elem) && method.is_read && it.mutability.is_some() =>
            {
                return Err(Error::new_spanned(
                    ty,
                    "a `&self` method only reads: take `&Cx<Self>`, or `&mut self`",
                ));
            }
            (Type::Reference(it), _) if is_cx(&it.elem) && at == 1 => method.takes_cx = true,
            (Type::Reference(it), _) if is_cx(&it.elem) => {
                return Err(Error::new_spanned(input, "the context comes directly after `self`"));
            }
            _ if is_cx(ty) => return Err(Error::new_spanned(ty, "the context is `&mut Cx<Self>`")),
            (_, Pat::Ident(name)) => {
                check_owned(ty)?;
                method.arguments.push((&name.ident, ty));
            }
            _ => {
                return Err(Error::new_spanned(
                    pat,
                    "an argument is sent by its name, so it needs one",
                ));
            }
        }
    }
    Ok(method)
}

fn is_cx(kind: &Type) -> bool {
    matches!(kind, Type::Path(it) if it.path.segments.last().is_some_and(|last| last.ident == "Cx"))
}

fn check_owned(kind: &Type) -> Result<()> {
    let why = "arguments and replies are sent, so they need an owned, named type; a helper belongs in another `impl`";
    match kind {
        Type::Reference(_) | Type::ImplTrait(_) => Err(Error::new_spanned(kind, why)),
        Type::Tuple(it) => it.elems.iter().try_for_each(check_owned),
        Type::Array(it) => check_owned(&it.elem),
        Type::Path(it) => it.path.segments.iter().try_for_each(|it| match &it.arguments {
            PathArguments::AngleBracketed(it) => it.args.iter().try_for_each(|it| match it {
                GenericArgument::Type(inner) => check_owned(inner),
                _ => Ok(()),
            }),
            _ => Ok(()),
        }),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The line and the text of the first error.
    fn error(arguments: &str, method: &str) -> (usize, String) {
        let block =
            syn::parse_str(&format!("impl A {{\nfn fine(&self) {{}}\n{method} {{}}\n}}")).unwrap();
        let error = entity(arguments.parse().unwrap(), &block).map(|mut it| it.errors.remove(0));
        let (Ok(error) | Err(error)) = error;
        (error.span().start().line, error.to_string())
    }

    #[test]
    fn a_wrong_method_is_named_at_its_line() {
        for (method, words) in [
            ("async fn m(&mut self)", "cannot wait"),
            ("fn m<T>(&mut self, it: T)", "generic"),
            ("fn m(self)", "`&mut self`"),
            ("fn m(&self, name: &str)", "owned"),
            ("fn m(&self) -> &str", "owned"),
            ("fn m(&self, name: Option<(u8, &str)>)", "owned"),
            ("fn m(&self, cx: &mut Cx<Self>)", "only reads"),
            ("fn m(&mut self, a: u8, cx: &mut Cx<Self>)", "directly after"),
            ("fn m(&mut self, cx: Cx<Self>)", "the context is"),
            ("fn m(&mut self, (a, b): (u8, u8))", "needs one"),
        ] {
            let (line, text) = error("\"a\"", method);
            assert!(line == 3 && text.contains(words), "{method}: {line}: {text}");
        }
    }

    #[test]
    fn a_wrong_name_or_version_is_explained() {
        for (arguments, words) in [
            ("", "expected #[entity"),
            ("a", "expected #[entity"),
            ("\"a/b\"", "letters"),
            ("\"a\", verison = 2", "expected #[entity"),
            ("\"a\", version = 0", "begin at 1"),
        ] {
            assert!(error(arguments, "fn m(&self)").1.contains(words), "{arguments}");
        }
    }
}

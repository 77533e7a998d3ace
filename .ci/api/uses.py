"""Writes a line of Rust for each way in which a user's program may depend on an item."""

import contextlib
from collections.abc import Callable, Iterator
from functools import partial

from rustdoc import Item, Json
from syntax import Syntax, Unnameable, own_arguments

# The traits whose implementations users rely on.
TRAITS = {"Clone", "Copy", "Debug", "Default", "Display", "Eq", "Error", "FromStr", "Hash", "Ord", "PartialEq", "PartialOrd"}
TRAITS |= {"Send", "Sync", "Serialize", "From", "AsRef", "Iterator", "Stream", "App", "Source", "Subject"}


def of(item: Item, with_methods: bool) -> Iterator[Callable[[Syntax], str]]:
    """What writes each line. One that fails leaves the others."""
    match item.kind:
        case "function":
            yield partial(call, item, None)
        case "constant":
            yield lambda syntax: f"const _: {syntax.type(item.inner['type'])} = {syntax.name(item.json['id'])};"
        case "trait" if with_methods:
            yield partial(implementation, item, False)
            yield partial(implementation, item, True)
        case "struct" | "enum":
            yield partial(shape, item)
            blocks = [it.inner for it in item.crate.items(item.inner["impls"]) if not it.inner["blanket_impl"]]
            if with_methods and not item.inner["generics"]["params"]:
                yield partial(traits, item, [it for it in blocks if it["trait"] and not it["is_negative"]])
            for block in (it for it in blocks if with_methods and not it["trait"]):
                members = [it for it in item.crate.items(block["items"]) if not it.is_hidden]
                yield from (partial(call if it.kind == "function" else constant, it, block) for it in members)


def anonymous(generics: tuple[str, str], arguments: str, body: str, qualifier: str = "") -> str:
    return f"const _: () = {{ {qualifier}fn f{generics[0]}({arguments}){generics[1]} {{ {body} }} }};"


def shape(item: Item, syntax: Syntax) -> str:
    """Matches all variants and fields, with their types."""
    name = syntax.name(item.json["id"])
    if item.kind == "struct":
        arms = [arm(syntax, name, item)]
    else:
        arms = [arm(syntax, f"{name}::{it.name}", it) for it in item.crate.items(item.inner["variants"])]
        arms += ["_ => {}"] * item.is_open
    generics = item.inner["generics"]
    return anonymous(syntax.generics(generics), f"it: &{name}{own_arguments(generics)}", f"match *it {{ {' '.join(arms)} }}")


def arm(syntax: Syntax, name: str, item: Item) -> str:
    is_open = item.is_open
    match item.inner["kind"]:
        case {"tuple": ids}:
            is_open |= None in ids
        case {"plain": named} | {"struct": named}:
            ids, is_open = named["fields"], is_open or named["has_stripped_fields"]
        case _:
            ids = []
    fields = list(enumerate(item.crate.items(ids)))
    patterns = [f"{field.name}: ref f{at}" for at, field in fields] + [".."] * is_open
    checks = ""
    for at, field in fields:
        with contextlib.suppress(Unnameable):
            checks += f"let _: &{syntax.type(field.inner)} = f{at}; "
    return f"{name} {{ {', '.join(patterns)} }} => {{ {checks}}}"


def traits(item: Item, blocks: list[Json], syntax: Syntax) -> str:
    wanted = [it for it in blocks if item.crate.origin(it["trait"]["id"])[-1] in TRAITS and not it["generics"]["params"]]
    own = [it for it in wanted if it["for"].get("resolved_path", {}).get("id") == item.json["id"]]
    bounds = " + ".join(sorted(syntax.path(it["trait"]).replace("& ", "&'static ") for it in own))
    return f"const _: () = {{ fn f<T: {bounds}>() {{}} let _ = f::<{syntax.name(item.json['id'])}>; }};"


def constant(member: Item, block: Json, syntax: Syntax) -> str:
    syntax.self_type = syntax.type(block["for"])
    body = f"let _: {syntax.type(member.inner['type'])} = <{syntax.self_type}>::{member.name};"
    return anonymous(syntax.generics(block["generics"]), "", body)


def call(function: Item, block: Json, syntax: Syntax) -> str:
    """Calls a function with arguments of its types, and takes a result of its type."""
    signature, generics, header = (function.inner[it] for it in ("sig", "generics", "header"))
    if block:
        syntax.self_type = syntax.type(block["for"])
    name = f"<{syntax.self_type}>::{function.name}" if block else syntax.name(function.json["id"])
    types = [it["name"] for it in generics["params"] if "lifetime" not in it["kind"] and not it["name"].startswith("impl ")]
    name += f"::<{', '.join(types)}>" * bool(types)
    arguments = [f"a{at}: {syntax.type(type_)}" for at, (_, type_) in enumerate(signature["inputs"])]
    result = f"{name}({', '.join(it.split(':')[0] for it in arguments)}){'.await' * header['is_async']}"
    output = syntax.type(signature["output"]) if signature["output"] else "()"
    body = f"let _{'' if 'impl ' in output or output == '!' else f': {output}'} = {result};"
    qualifier = "async " * header["is_async"]
    return anonymous(syntax.generics(*[block["generics"]] if block else [], generics), ", ".join(arguments), body, qualifier)


def implementation(trait: Item, with_provided: bool, syntax: Syntax) -> str:
    """Implements a trait, with what it requires or with all that it has."""
    members = []
    for member in (it for it in trait.crate.items(trait.inner["items"]) if not it.is_hidden):
        inner = member.inner
        if member.kind == "assoc_type":
            members.append(f"type {member.name} = {'tokio::net::TcpStream' if member.name == 'Stream' else 'String'};")
        elif member.kind == "assoc_const" and (with_provided or not inner["value"]):
            members.append(f"const {member.name}: {syntax.type(inner['type'])} = panic!();")
        elif member.kind == "function" and (with_provided or not inner["has_body"]):
            parameters, clause = syntax.generics(inner["generics"])
            inputs = ", ".join(f"{'self' if name == 'self' else '_'}: {syntax.type(it)}" for name, it in inner["sig"]["inputs"])
            output = syntax.output(inner["sig"]["output"])
            body = "async { panic!() }" if output.startswith(" -> impl std::future") else "panic!()"
            members.append(f"fn {member.name}{parameters}({inputs}){output}{clause} {{ {body} }}")
    name = syntax.name(trait.json["id"])
    return f"const _: () = {{ #[derive(Clone, Debug)] struct Own; impl {name} for Own {{ {' '.join(members)} }} }};"

"""Writes a line of Rust for each way in which a user's program may depend on an item."""

import contextlib
from collections.abc import Callable, Iterator
from functools import partial

from rustdoc import Item, Json
from syntax import Syntax, Unnameable, angled, own_arguments

# The traits whose implementations users rely on.
TRAITS = {"Clone", "Copy", "Debug", "Default", "Display", "Eq", "Error", "FromStr", "Hash", "Ord", "PartialEq", "PartialOrd"}
TRAITS |= {"Send", "Sync", "Serialize", "From", "AsRef", "Iterator", "Stream", "App", "Source", "Subject"}
TRAITS |= {"Deserialize", "Layer", "Service"}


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
            if with_methods:
                implemented = [it for it in blocks if it["trait"] and not it["is_negative"]]
                wanted = [it for it in implemented if item.crate.origin(it["trait"]["id"])[-1] in TRAITS]
                own = [it for it in wanted if it["for"].get("resolved_path", {}).get("id") == item.json["id"]]
                if not item.inner["generics"]["params"]:
                    yield partial(traits, item, [it for it in own if not it["generics"]["params"]])
                yield from (partial(generic_trait, item, it) for it in own if it["generics"]["params"])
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
    bounds = " + ".join(sorted(syntax.path(it["trait"]).replace("& ", "&'static ") for it in blocks))
    return f"const _: () = {{ fn f<T: {bounds}>() {{}} let _ = f::<{syntax.name(item.json['id'])}>; }};"


def generic_trait(item: Item, block: Json, syntax: Syntax) -> str:
    """Checks that a type has a trait, given only the bounds of that implementation."""
    syntax.self_type = syntax.type(block["for"])
    # For an auto trait, rustdoc leaves out the bounds of the type itself.
    parts = [item.inner["generics"], block["generics"] | {"params": []}] if block["is_synthetic"] else [block["generics"]]
    generics = syntax.generics(*parts)
    clause = f"{generics[1]}, " if generics[1] else " where "
    argument = f"it: &{syntax.self_type}"
    needing = f"fn g{generics[0]}({argument}){clause}{syntax.self_type}: {syntax.path(block['trait'])} {{}}"
    return anonymous(generics, argument, f"{needing} g::{own_arguments(parts[0])}(it);")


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
    result = f"{name}({', '.join(it.split(':')[0] for it in arguments)})"
    output = syntax.type(signature["output"]) if signature["output"] else "()"
    body = f"let _{'' if 'impl ' in output or output == '!' else f': {output}'} = {result}{'.await' * header['is_async']};"
    parts = [block["generics"], generics] if block else [generics]
    line = anonymous(syntax.generics(*parts), ", ".join(arguments), body, "async " * header["is_async"])
    return f"{line}\n{sending(parts, arguments, result, syntax)}" if header["is_async"] else line


def sending(generics: list[Json], arguments: list[str], future: str, syntax: Syntax) -> str:
    """Sends a future to another thread, given arguments that can be sent."""
    parameters, clause = syntax.generics(*generics)
    types = [it["name"] for each in generics for it in each["params"] if it["kind"].get("type", {}).get("is_synthetic") is False]
    clause = (f"{clause}, " if clause else " where ") + "".join(f"{name}: Send + Sync, " for name in types)
    clause += "A::Command: Sync" * ("A: peer_ring::App" in parameters)
    sendable = [
        f"{it} + Send".replace("IntoIterator<", "IntoIterator<IntoIter: Send, ") if ": impl " in it else it for it in arguments
    ]
    return anonymous((parameters, clause), ", ".join(sendable), f"let _: &dyn Send = &{future};")


def implementation(trait: Item, with_provided: bool, syntax: Syntax) -> str:
    """Implements a trait, with what it requires or with all that it has.

    The type and its associated types are parameters with the trait's bounds, so they meet no bound that is added later.
    """
    members, bounds = [], {"Inner": syntax.bounds(trait.inner["bounds"])}
    for member in (it for it in trait.crate.items(trait.inner["items"]) if not it.is_hidden):
        inner = member.inner
        if member.kind == "assoc_type":
            bounds[f"Own{member.name}"] = syntax.bounds(inner["bounds"])
            members.append(f"type {member.name} = Own{member.name};")
        elif member.kind == "assoc_const" and (with_provided or not inner["value"]):
            members.append(f"const {member.name}: {syntax.type(inner['type'])} = panic!();")
        elif member.kind == "function" and (with_provided or not inner["has_body"]):
            parameters, clause = syntax.generics(inner["generics"])
            inputs = ", ".join(f"{'self' if name == 'self' else '_'}: {syntax.type(it)}" for name, it in inner["sig"]["inputs"])
            output = syntax.output(inner["sig"]["output"])
            body = "async { panic!() }" if output.startswith(" -> impl std::future") else "panic!()"
            members.append(f"fn {member.name}{parameters}({inputs}){output}{clause} {{ {body} }}")
    name = syntax.name(trait.json["id"])
    generics = angled([f"{parameter}: {bound}" for parameter, bound in bounds.items()])
    own = f"Own<Inner, ({''.join(f'{it}, ' for it in list(bounds)[1:])})>"
    return f"const _: () = {{ own!(); impl{generics} {name} for {own} {{ {' '.join(members)} }} }};"

"""Writes rustdoc's types, bounds and signatures as Rust."""

from rustdoc import Crate, Item, Json, Path, Workspace

# Other crates' items are exported at their roots, or, in these, from the first module on their path.
BY_MODULE = {"alloc", "core", "std"}
# Except for these.
PUBLIC_PATHS = {
    "core::sync::atomic": "std::sync::atomic",
    "core::iter::traits": "std::iter",
    "futures_core::future": "futures::future",
    "futures_core": "futures",
    "rustls": "tokio_rustls::rustls",
    "tokio::sync::broadcast": "tokio::sync::broadcast",
    "http": "axum::http",
    "axum_core::response": "axum::response",
    "prometheus_client::registry": "prometheus_client::registry",
    "prometheus_client::collector": "prometheus_client::collector",
    "serde_core::de": "serde::de",
    "serde_core": "serde",
    "tokio::io": "tokio::io",
    "tokio::net": "tokio::net",
    "tokio::sync::mpsc": "tokio::sync::mpsc",
    "tokio::sync::watch": "tokio::sync::watch",
    "tonic::service": "tonic::service",
}


class Unnameable(Exception):
    """A signature has a type that a user cannot write."""


class Syntax:
    """For the items of one crate. It notes which of our types it has written."""

    def __init__(self, workspace: Workspace, crate: Crate, self_type: str = "Self") -> None:
        self.workspace, self.crate, self.self_type = workspace, crate, self_type
        self.met: list[Item] = []

    def name(self, id_: int) -> str:
        origin = self.crate.origin(id_)
        if origin and origin[0] not in self.workspace.crates:
            return foreign(origin)
        if not (item := self.workspace.find(self.crate, id_)) or origin not in self.workspace.shortest:
            raise Unnameable("::".join(origin))
        self.met.append(item)
        return "::".join(self.workspace.shortest[origin])

    def path(self, path: Json) -> str:
        return self.name(path["id"]) + self.arguments(path["args"])

    def arguments(self, arguments: Json) -> str:
        match arguments:
            case {"parenthesized": {"inputs": inputs, "output": output}}:
                return f"({self.types(inputs)}){self.output(output)}"
            case {"angle_bracketed": {"args": given, "constraints": constraints}}:
                words = [it.get("lifetime") or (self.type(it["type"]) if "type" in it else it["const"]["expr"]) for it in given]
                words += (it["name"] + self.binding(it["binding"]) for it in constraints)
                return angled(words)
        return ""

    def binding(self, binding: Json) -> str:
        if "equality" in binding:
            return f" = {self.type(binding['equality']['type'])}"
        return f": {self.bounds(binding['constraint'])}"

    def types(self, types: list[Json]) -> str:
        return ", ".join(map(self.type, types))

    def output(self, output: Json) -> str:
        return f" -> {self.type(output)}" if output else ""

    def type(self, type_: Json) -> str:
        match type_:
            case {"generic": "Self"}:
                return self.self_type
            case {"primitive": "never"}:
                return "!"
            case {"generic": name} | {"primitive": name}:
                return str(name)
            case {"resolved_path": path}:
                return self.path(path)
            case {"tuple": parts}:
                return f"({self.types(parts)}{',' * (len(parts) == 1)})"
            case {"slice": element}:
                return f"[{self.type(element)}]"
            case {"array": {"type": element, "len": length}}:
                return f"[{self.type(element)}; {length}]"
            case {"borrowed_ref": {"lifetime": lifetime, "is_mutable": is_mutable, "type": to}}:
                target = self.type(to)
                target = f"({target})" if " + " in target and {"dyn_trait", "impl_trait"} & to.keys() else target
                return f"&{lifetime or ''} {'mut ' * is_mutable}{target}"
            case {"impl_trait": bounds}:
                return f"impl {self.bounds(bounds)}"
            case {"dyn_trait": {"traits": traits, "lifetime": lifetime}}:
                return "dyn " + " + ".join([*(self.path(it["trait"]) for it in traits), *filter(None, [lifetime])])
            case {"function_pointer": {"sig": {"inputs": inputs, "output": output}}}:
                return f"fn({self.types([it for _, it in inputs])}){self.output(output)}"
            case {"qualified_path": {"name": name, "self_type": owner, "trait": trait}}:
                return f"<{self.type(owner)} as {self.path(trait)}>::{name}"
        raise Unnameable(str(type_))

    def bounds(self, bounds: list[Json]) -> str:
        def bound(it: Json) -> str:
            if trait := it.get("trait_bound"):
                lifetimes = angled([it["name"] for it in trait["generic_params"]])
                prefix = f"for{lifetimes} " if lifetimes else "?" if trait["modifier"] == "maybe" else ""
                return prefix + self.path(trait["trait"])
            return str(it.get("outlives", ""))

        return " + ".join(filter(None, map(bound, bounds)))

    def generics(self, *generics: Json) -> tuple[str, str]:
        """The list of parameters, and the where clause."""
        lifetimes, others = [], []
        for parameter in (it for each in generics for it in each["params"]):
            name = parameter["name"]
            match parameter["kind"]:
                case {"lifetime": {"outlives": outlives}}:
                    lifetimes.append(f"{name}: {' + '.join(outlives)}".removesuffix(": "))
                case {"type": {"is_synthetic": False, "bounds": bounds}}:
                    others.append(f"{name}: {self.bounds(bounds)}".removesuffix(": "))
                case {"const": {"type": type_}}:
                    others.append(f"const {name}: {self.type(type_)}")
        predicates = [it["bound_predicate"] for each in generics for it in each["where_predicates"]]
        clause = ", ".join(f"{self.type(it['type'])}: {self.bounds(it['bounds'])}" for it in predicates)
        return angled(lifetimes + others), clause and f" where {clause}"


def own_arguments(generics: Json) -> str:
    """A type's parameters, as the arguments of that type."""
    return angled([it["name"] for it in generics["params"]])


def angled(words: list[str]) -> str:
    return f"<{', '.join(words)}>" if words else ""


def foreign(origin: Path) -> str:
    whole = "::".join(origin)
    for private, public in PUBLIC_PATHS.items():
        if whole.startswith(private + "::"):
            return f"{public}::{origin[-1]}"
    return f"std::{origin[1]}::{origin[-1]}" if origin[0] in BY_MODULE else f"{origin[0]}::{origin[-1]}"

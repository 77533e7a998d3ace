"""The public items of the workspace, as rustdoc's JSON describes them."""

import json
import pathlib
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

FORMAT_VERSION = 57

Json = Any
Path = tuple[str, ...]


@dataclass(frozen=True, eq=False)
class Crate:
    """The JSON of one crate. Its ids mean nothing in another."""

    json: Json

    def item(self, id_: int) -> "Item | None":
        found = self.json["index"].get(str(id_))
        return found and Item(self, found)

    def items(self, ids: list[int | None]) -> list["Item"]:
        """Those of them that are public."""
        return [item for id_ in ids if id_ is not None and (item := self.item(id_))]

    def origin(self, id_: int) -> Path:
        """Where an item of any crate is defined, which may be in a private module."""
        return tuple(self.json["paths"].get(str(id_), {}).get("path", ()))


@dataclass(frozen=True, eq=False)
class Item:
    """A module, type, function or the like."""

    crate: Crate
    json: Json

    @property
    def name(self) -> str:
        return str(self.json["name"])

    @property
    def kind(self) -> str:
        return str(next(iter(self.json["inner"])))

    @property
    def inner(self) -> Json:
        return self.json["inner"][self.kind]

    @property
    def origin(self) -> Path:
        return self.crate.origin(self.json["id"])

    @property
    def is_hidden(self) -> bool:
        return any("doc(hidden)" in str(it) for it in self.json["attrs"])

    @property
    def is_open(self) -> bool:
        return "non_exhaustive" in self.json["attrs"]


class Workspace:
    """All crates, and every path by which a user can name an item."""

    def __init__(self, files: list[pathlib.Path]) -> None:
        crates = [Crate(json.loads(file.read_text())) for file in files]
        if wrong := {it.json["format_version"] for it in crates} - {FORMAT_VERSION}:
            raise SystemExit(f"rustdoc writes the format {wrong}, and this reads {FORMAT_VERSION}")
        items = [Item(crate, item) for crate in crates for item in crate.json["index"].values()]
        # A module and a macro or a function may share a name.
        self.defined = {(it.origin, it.kind): it for it in items if it.json["crate_id"] == 0 and it.origin}
        roots = [root for crate in crates for root in crate.items([crate.json["root"]])]
        self.crates = {root.name for root in roots}
        self.paths = sorted((it for root in roots for it in self.walk((root.name,), root)), key=lambda it: it[0])
        self.shortest: dict[Path, Path] = {}
        for path, item in sorted(self.paths, key=lambda it: len(it[0]), reverse=True):
            self.shortest[item.origin] = path

    def find(self, crate: Crate, id_: int) -> Item | None:
        """The item that an id of `crate` means, if it is one of ours."""
        summary = crate.json["paths"].get(str(id_))
        return summary and self.defined.get((tuple(summary["path"]), summary["kind"]))

    def walk(self, path: Path, module: Item) -> Iterator[tuple[Path, Item]]:
        for item in (it for it in module.crate.items(module.inner["items"]) if it.kind != "use" or not it.is_hidden):
            target, name = item, item.name
            if item.kind == "use":
                if not (found := self.find(item.crate, item.inner["id"]) or item.crate.item(item.inner["id"])):
                    continue
                if item.inner["is_glob"]:
                    yield from self.walk(path, found)
                    continue
                target, name = found, item.inner["name"]
            yield (*path, name), target
            if target.kind == "module":
                yield from self.walk((*path, name), target)

"""Prints the changes that break programs, given the source directories of an old and a new Python client."""

import itertools
import sys
from collections.abc import Iterator

import griffe


class ImplicitGenericBase(griffe.Extension):
    """`class Result[T]` inherits from `Generic` as `class Result(Generic[T])` does, but Griffe sees only written bases."""

    def on_class_instance(self, *, cls: griffe.Class, **_: object) -> None:
        if cls.type_parameters:
            cls.bases.append("typing.Generic")


def load(directory: str) -> griffe.Module:
    # The first extension turns `**options: Unpack[LockOptions]` into parameters, which can then be compared.
    extensions = griffe.load_extensions("unpack_typeddict", ImplicitGenericBase())
    return griffe.load("holdfast", search_paths=[directory], extensions=extensions, allow_inspection=False)


def dropped_exports(old: griffe.Module, new: griffe.Module) -> Iterator[str]:
    """Griffe accepts a name that has left `__all__` if the module still has it, but type checkers reject its import."""
    for name in old.exports or []:
        if name in new.members and name not in (new.exports or []):
            yield f"{old.path}.{name}: Public object was removed from __all__"
    for name, module in old.modules.items():
        if module.is_public and name in new.modules:
            yield from dropped_exports(module, new.modules[name])


def is_private_change(breakage: griffe.Breakage) -> bool:
    """Griffe knows a base class by the private module that defines it, and takes every constructor for public."""
    if breakage.kind is griffe.BreakageKind.CLASS_REMOVED_BASE:
        return class_names(breakage.old_value) <= class_names(breakage.obj.bases)
    return breakage.obj.path.endswith(".BaseLock.__init__")


def class_names(bases: list[griffe.Expr | str]) -> set[str]:
    return {(base if isinstance(base, str) else base.canonical_path).rpartition(".")[2] for base in bases}


def main() -> None:
    old, new = map(load, sys.argv[1:])
    for breakage in itertools.filterfalse(is_private_change, griffe.find_breaking_changes(old, new)):
        values = (breakage.old_value, breakage.new_value)
        parameter = next((f"({value.name})" for value in values if isinstance(value, griffe.Parameter)), "")
        print(f"{breakage.obj.path}{parameter}: {breakage.kind.value}")
    for line in dropped_exports(old, new):
        print(line)


main()

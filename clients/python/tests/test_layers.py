"""The rules for imports between the modules of the package. Imports for type checking count too."""

import ast
import graphlib
import importlib.util
from pathlib import Path

import holdfast

PACKAGE = Path(holdfast.__file__).parent
# Each imports only the later ones. All other modules make up the interfaces, which come first.
LAYERS = ["_recipes", "_leases", "_calls", "_connections", "_settings", "_base", "_errors"]


def module_name(path: Path) -> str:
    return ".".join(path.relative_to(PACKAGE.parent).with_suffix("").parts)


def imports_of(path: Path) -> set[str]:
    package = module_name(path.parent)
    names = set()
    for node in ast.walk(ast.parse(path.read_text())):
        if isinstance(node, ast.ImportFrom):
            module = importlib.util.resolve_name("." * node.level + (node.module or ""), package)
            names |= {module, *(f"{module}.{alias.name}" for alias in node.names)}
        elif isinstance(node, ast.Import):
            names |= {alias.name for alias in node.names}
    return {name for name in names if name.startswith("holdfast.")}


def rank(module: str) -> int:
    layer = module.split(".")[1]
    return LAYERS.index(layer) if layer in LAYERS else -1


IMPORTS = {module_name(path): imports_of(path) for path in PACKAGE.rglob("*.py")}


def test_a_layer_imports_only_the_later_ones():
    pairs = [(module, imported) for module, imports in IMPORTS.items() for imported in imports]
    assert ("holdfast._calls.routing", "holdfast._connections.pool") in pairs
    assert [(module, imported) for module, imported in pairs if rank(imported) < rank(module)] == []


def test_the_imports_have_no_cycle():
    graphlib.TopologicalSorter(IMPORTS).prepare()

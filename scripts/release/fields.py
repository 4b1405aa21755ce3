"""Flattens JSON documents and JSON schemas into lines of the form `.path.to[].field type`."""

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

TYPES = {bool: "boolean", int: "number", float: "number", str: "string", list: "array", dict: "object"}

# Fields whose values are words that scripts compare.
KEYWORDS = ("outcome", "action", "kind", "why", "live", "role", "level", "origin", "codes[]")
# Fields with such a name whose values are sentences.
SENTENCES = (".holds[].origin",)


def of_value(value: Any, path: str = "") -> Iterator[str]:
    """Lists every field of a document; a null only shows that the field is present."""
    if path:
        yield f"{path} present" if value is None else f"{path} {TYPES[type(value)]}"
    if isinstance(value, dict):
        for name, item in value.items():
            yield from of_value(item, f"{path}.{name}")
    elif isinstance(value, list):
        for item in value:
            yield from of_value(item, f"{path}[]")
    elif isinstance(value, str) and path.rpartition(".")[2] in KEYWORDS and not path.endswith(SENTENCES):
        yield f"{path} = {value}"


def of_schema(file: Path) -> Iterator[str]:
    """Lists every field that a schema declares, with its types and values, following references."""
    yield from _declared(json.loads(file.read_text()), file, "", ())


def _declared(schema: Any, file: Path, path: str, entered: tuple[str, ...]) -> Iterator[str]:
    if not isinstance(schema, dict):
        return
    if "$ref" in schema:
        yield from _referenced(schema["$ref"], file, path, entered)
    if path:
        types = schema.get("type", [])
        types = [types] if isinstance(types, str) else types
        yield from (f"{path} {name.replace('integer', 'number')}" for name in types if name != "null")
        words = [*schema.get("enum", []), schema.get("const")]
        yield from (f"{path} = {word}" for word in words if isinstance(word, str))
    for name, field in schema.get("properties", {}).items():
        yield f"{path}.{name} present"
        yield from _declared(field, file, f"{path}.{name}", entered)
    yield from _declared(schema.get("items"), file, f"{path}[]", entered)
    yield from _declared(schema.get("additionalProperties"), file, f"{path}.*", entered)
    for keyword in ("allOf", "anyOf", "oneOf"):
        for alternative in schema.get(keyword, []):
            yield from _declared(alternative, file, path, entered)


def _referenced(reference: str, file: Path, path: str, entered: tuple[str, ...]) -> Iterator[str]:
    name, _, pointer = reference.partition("#")
    file = file.with_name(name) if name else file
    target = f"{file.name}#{pointer}"
    # A recursive type is listed down to its first repetition.
    if target in entered:
        return
    schema = json.loads(file.read_text())
    for step in pointer.split("/")[1:]:
        schema = schema[step]
    yield from _declared(schema, file, path, (*entered, target))

"""The rules for the name of a lock, job or group, and its form in a path."""

import urllib.parse


def lock_path(name: str) -> str:
    return "/v1/locks/" + urllib.parse.quote(checked_name(name), safe="")


def checked_name(name: str) -> str:
    if not isinstance(name, str):
        raise TypeError(f"a lock name must be a string, not {name!r}")
    if name in ("", ".", "..") or len(name.encode()) > 512:
        raise ValueError(f"a lock name must have 1 to 512 bytes and cannot be '.' or '..', but is {name[:80]!r}")
    return name


def checked_prefix(prefix: str) -> str:
    if not isinstance(prefix, str):
        raise TypeError(f"prefix must be a string, not {prefix!r}")
    if len(prefix.encode()) > 512:
        raise ValueError(f"a prefix can have at most 512 bytes, but is {prefix[:80]!r}")
    return prefix

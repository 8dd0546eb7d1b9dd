"""The rules for the name of a lock, job or group, and its form in a path."""

import urllib.parse


def lock_path(name: str) -> str:
    if not isinstance(name, str):
        raise TypeError(f"a lock name must be a string, not {name!r}")
    if name in ("", ".", "..") or len(name.encode()) > 512:
        raise ValueError(f"a lock name must have 1 to 512 bytes and cannot be '.' or '..', but is {name[:80]!r}")
    return "/v1/locks/" + urllib.parse.quote(name, safe="")

"""The HOLDFAST_* variables, which are the defaults of a client's options."""

import os

from .files import FilePath


def read_variable(name: str) -> str | None:
    # Docker Compose passes an unset variable as an empty string.
    return os.environ.get(name, "").strip() or None


def chosen_ca_file(given: FilePath | None) -> FilePath | None:
    return given or read_variable("HOLDFAST_CA_FILE")

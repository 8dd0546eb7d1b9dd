"""What both Python programs share. ../README.md describes their arguments, files and events."""

import os
import sys
from pathlib import Path

ending, holder, kind_of_work, name = sys.argv[1:]
failure = RuntimeError(os.environ["FAILURE"])
POLL_INTERVAL = 0.05


def record(event: str) -> None:
    with Path("events").open("a") as events:
        events.write(f"{event}\n")


def exists(file: str) -> bool:
    return Path(file).exists()

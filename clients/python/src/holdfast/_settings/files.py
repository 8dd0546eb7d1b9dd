"""Reads the files of a client's credentials, and reloads them.

While a file is missing or invalid, the last good value stays in use, with one warning.
"""

import contextlib
import os
import re
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from pathlib import Path

from .._errors import logger

type FilePath = str | os.PathLike[str]

# Matches an access key, a JWT, or PEM as text or in base64.
_SECRET = re.compile(r"hf_\w{40}|eyJ[\w-]+\.eyJ|-----BEGIN|LS0tLS1CRUdJT")
# Matches DER or PKCS #12, as bytes or in base64, an access key in base64, and anything longer than a usual path.
_POSSIBLE_SECRET = re.compile(r"[\x00-\x1f]|\A\s*(?:M|aGZf)[A-Za-z0-9+/=\s]{63,}\Z|.{256}")


@dataclass(frozen=True)
class Source:
    """The content of a file at one moment."""

    description: str
    # None for a pipe, such as `<(command)`, which can be read only once.
    path: Path | None = field(repr=False)
    content: bytes = field(repr=False)

    @staticmethod
    def open(option: str, given: FilePath, *, hides_path: bool = False) -> Source:
        # A file may have a name that resembles a secret, as long as no message quotes it.
        if _SECRET.search(os.fspath(given)) and not (hides_path and os.path.exists(given)):
            raise ValueError(f"{option} must be the name of a file, not its content")
        if _POSSIBLE_SECRET.search(os.fspath(given)) and not os.path.exists(given):
            hides_path = True
        path = Path(given).absolute()
        source = Source(f"{'the file' if hides_path else path} in {option}", path, b"").reread()
        return source if path.is_file() else replace(source, path=None)

    def reread(self) -> Source:
        if self.path is None:
            return self
        try:
            content = self.path.read_bytes()
        except OSError as error:
            # The original error quotes the path.
            raise ValueError(f"cannot read {self}: {error.strerror}") from None
        return self if content == self.content else replace(self, content=content)

    @property
    def text(self) -> str:
        """Raises ValueError unless the content is UTF-8 without NUL, which UTF-16 has."""
        # A `UnicodeDecodeError` holds the content.
        with contextlib.suppress(UnicodeDecodeError):
            if b"\0" not in self.content:
                return self.content.decode("utf-8-sig")
        raise ValueError(f"{self} is not valid UTF-8: save it as UTF-8 text, not as UTF-16, Latin-1 or a binary format")

    def __str__(self) -> str:
        return self.description


class Reloading[T]:
    """A value that follows its files. It has no mutex, which a fork could leave locked.

    `parse` raises ValueError for invalid content.
    """

    def __init__(self, sources: list[Source], parse: Callable[[list[Source]], T]) -> None:
        self._parse = parse
        self._last_good = (sources, parse(sources))
        self._problem: str | None = None

    def read(self) -> T:
        sources, value = self._last_good
        try:
            current = [source.reread() for source in sources]
            if current != sources:
                value = self._parse(current)
                self._last_good = (current, value)
            self._problem = None
        except ValueError as error:
            if str(error) != self._problem:
                self._problem = str(error)
                logger.warning("%s; its previous content stays in use", str(error))
        return value

"""The type of the JSON objects that the client and the nodes exchange."""

from typing import Any

type Json = dict[str, Any]

"""The blocks that enclose a context, in a form that context variables can share."""

import functools
from collections.abc import Callable, Iterable, Iterator

# The innermost block, and those around it.
type _Link[T] = tuple[T, _Link[T]] | None

_PRUNE_AT_MIN = 16


class BlockStack[T]:
    """An immutable stack. Adding a block takes constant time on average, however deeply blocks are nested.

    A block may end in another context than the one that entered it. Ended blocks are therefore dropped when a later one
    is added: those at the top at once, and the others when the stack has doubled.
    """

    def __init__(self, top: _Link[T] = None, *, length: int = 0, prune_at: int = _PRUNE_AT_MIN) -> None:
        self._top = top
        self._length = length
        self._prune_at = prune_at

    @classmethod
    def of(cls, blocks: Iterable[T]) -> BlockStack[T]:
        """Returns a stack with the last of the blocks at its top."""
        top: _Link[T] = None
        length = 0
        for block in blocks:
            top = (block, top)
            length += 1
        return cls(top, length=length, prune_at=max(_PRUNE_AT_MIN, 2 * length))

    def __iter__(self) -> Iterator[T]:
        """Yields the innermost block first. Some of the blocks may have ended."""
        link = self._top
        while link is not None:
            block, link = link
            yield block

    def __contains__(self, block: object) -> bool:
        return block in self._members

    def with_block(self, block: T, *, is_open: Callable[[T], bool]) -> BlockStack[T]:
        outer = self
        if self._length >= self._prune_at:
            outer = BlockStack.of(filter(is_open, reversed(list(self))))
        top = outer._top
        length = outer._length
        while top is not None and not is_open(top[0]):
            top = top[1]
            length -= 1
        return BlockStack((block, top), length=length + 1, prune_at=outer._prune_at)

    @functools.cached_property
    def _members(self) -> frozenset[T]:
        return frozenset(self)

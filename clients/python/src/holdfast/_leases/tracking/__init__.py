"""Delays the release of a canceled asyncio block for the work that it has left in threads and pools.

Programs that do not use `uninterrupted` rely on this. It cannot be complete, because any library can bring its own
executor, so do not extend it to further kinds of work.

`submissions` records the jobs and threads, `leftover` selects those that a lock waits for, and `idle_threads` ends the
wait for a thread that has nothing to do.
"""

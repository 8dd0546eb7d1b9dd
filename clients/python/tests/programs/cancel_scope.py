"""Exits right after a cancel scope of AnyIO has ended a block. Its arguments are a URL and a lock name."""

import sys

import anyio

import holdfast


async def main(url, name):
    with anyio.CancelScope() as scope:
        async with holdfast.AsyncClient(url) as client, client.lock(name, ttl=600):
            scope.cancel()
            await anyio.sleep_forever()


anyio.run(main, *sys.argv[1:])

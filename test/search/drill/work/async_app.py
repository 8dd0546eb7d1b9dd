"""What the asyncio transaction imports."""

import asyncio

from ledger import is_set, record
from reports.prices import price, wait_while_stuck

import holdfast


async def fetch_price(invoice):
    while True:
        if is_set("stuck"):
            await holdfast.uninterrupted(asyncio.to_thread(wait_while_stuck))
        record("waiting")
        await asyncio.sleep(0.3)
        if not is_set("slow"):
            return price()

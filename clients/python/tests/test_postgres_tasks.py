"""The guide's advice for concurrent tasks in a guarded transaction, whose end the guard does not control."""

import asyncio

import psycopg
import pytest

from holdfast.postgres import guard_sql, guard_transaction_async
from support.postgres import Postgres


async def test_tasks_that_are_gathered_with_their_exceptions_are_all_rolled_back(postgres: Postgres, name: str) -> None:
    async with await psycopg.AsyncConnection.connect(postgres.url, autocommit=True) as connection:
        await connection.execute(guard_sql())
        await connection.execute("CREATE TEMPORARY TABLE shipped (id int)")

        async def ship(order: int) -> None:
            await connection.execute("SELECT")
            if order == 0:
                raise ValueError("the order is invalid")
            await connection.execute("INSERT INTO shipped VALUES (%s)", [order])

        async def ship_all() -> None:
            async with connection.transaction():
                await guard_transaction_async(connection, resource=name, token=1)
                for outcome in await asyncio.gather(*map(ship, range(10)), return_exceptions=True):
                    if outcome is not None:
                        raise outcome

        with pytest.raises(ValueError, match="the order is invalid"):
            await ship_all()
        cursor = await connection.execute("TABLE shipped")
        assert await cursor.fetchall() == []

"""Uses the installed package as a typed application does. mypy must report only the three mistakes."""

import holdfast

client = holdfast.Client()


@client.lock("a", **holdfast.LockOptions(ttl=3))
def double(number: int) -> int:
    return 2 * number


async def work(lock: holdfast.AsyncLock) -> int:
    return double(1)


async def run(client: holdfast.AsyncClient) -> int | None:
    outcome = await client.once("a", "b", work)
    return outcome.result


def make_mistakes() -> None:
    client.acquire("a", tll=3)
    with client.try_lock("a") as lock:
        print(lock.token.upper())
    with client.session(ttl=5) as session:
        session.acquire("a", shared=True, max_hold=5)
        session.acquire("a", ttl=5)

"""Tests as an application would write them with `holdfast.testing`. test_testing.py runs them."""

import asyncio

import pytest

import holdfast


def test_asyncio(holdfast_url, lose_lock):
    async def main():
        async with holdfast.AsyncClient(holdfast_url) as client, client.lock("invoices", wait=0):
            lose_lock("invoices")
            await asyncio.Future()

    with pytest.raises(holdfast.LockLost, match="the test broke it"):
        asyncio.run(main())


@pytest.mark.parametrize("turn", [1, 2])
def test_a_forgotten_lock_does_not_block_the_next_test(holdfast_client, turn):
    holdfast_client.acquire("forgotten", ttl=600, wait=0)


def test_wrong_name(lose_lock):
    with pytest.raises(pytest.fail.Exception, match="does not hold lock 'typo'"):
        lose_lock("typo")


@pytest.mark.parametrize("by_name", [False, True])
def test_a_member_joins_again(holdfast_client, lose_session, by_name):
    tokens = []

    def work(session):
        tokens.append(session.member.token)
        if len(tokens) == 1:
            lose_session("workers/a" if by_name else session)
            with pytest.raises(holdfast.LockLost, match="it was closed"):
                session.member.set_metadata({})

    holdfast_client.run_in_session(work, member="workers/a")
    assert len(tokens) == 2
    with pytest.raises(pytest.fail.Exception, match="no live session for 'workers/a'"):
        lose_session("workers/a")

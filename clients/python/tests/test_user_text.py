"""Text from other users stays one line in logs and in the messages of errors."""

import pytest

import holdfast
from support.waiting import TIMEOUT, until

REASON = "see below\nCRITICAL billing\x1b[2J\u202e\u2028"
ESCAPED = r"see below\nCRITICAL billing\x1b[2J\u202e\u2028"


@pytest.mark.parametrize("scope", ["client", "session"])
def test_the_reason_of_a_revocation_is_escaped(client, operator, clock, name, caplog, scope):
    lock = (client if scope == "client" else client.open_session()).acquire(name)
    operator.send("revoke", name, token=lock.token, reason=REASON)
    clock.advance(300)
    [message] = until(lambda: caplog.messages)
    with pytest.raises(holdfast.LockLost) as loss:
        lock.release()
    assert message.isprintable() and str(loss.value).isprintable()
    assert ESCAPED in message
    assert loss.value.details["reason"] == REASON


def test_the_reason_for_revoking_a_partition_is_escaped(client, operator, name):
    locks = []
    errors = []
    client.partitions(
        name, 1, lambda lock: (locks.append(lock), lock.lost.wait(TIMEOUT)), on_error=errors.append, ttl=12
    )
    lock = until(lambda: locks)[0]
    operator.send("revoke", lock.name, token=lock.token, reason=REASON)
    error = until(lambda: errors)[0]
    assert ESCAPED in str(error)
    assert error.details["reason"] == REASON

"""A Python worker that joins the group, and campaigns for as long as it is a member. Its argument is its name."""

import json
import signal
import sys

import holdfast


def coordinate(lock: holdfast.Lock) -> None:
    print(json.dumps({"leading": lock.token}), flush=True)
    try:
        lock.lost.wait()
    finally:
        print(json.dumps({"stopped": lock.token}), flush=True)


def serve(session: holdfast.Session) -> None:
    session.member.set_metadata({"ready": True})
    session.lead("coordinator", coordinate)


name = sys.argv[1]
for number in signal.SIGTERM, signal.SIGINT:
    signal.signal(number, lambda *_: sys.exit(0))

# Without `follow_members=False`, the client would find the other nodes, and the split would not affect it.
with holdfast.Client(owner=name, follow_members=False) as client:
    client.run_in_session(serve, ttl=6, member=f"workers/{name}", metadata={"ready": False})

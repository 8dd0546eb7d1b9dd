"""Forks while the client's own thread holds a mutex in one step of its first connection, as OpenSSL or an import does.

The argument names the step. The child exits with 1 if it has inherited the locked mutex.
"""

import os
import sys
import threading
import time
from unittest import mock

import holdfast._base.forks

mutex = threading.Lock()
has_entered = threading.Event()
is_forking = threading.Event()


def hold_mutex(*_arguments, **_options):
    if not has_entered.is_set():
        with mutex:
            has_entered.set()
            is_forking.wait()
            time.sleep(0.1)
    raise OSError("the step has failed")


holdfast._base.forks._DELAY_MAX = 60
os.register_at_fork(before=is_forking.set)
with mock.patch(sys.argv[1], hold_mutex), holdfast.Client(listener=lambda _event: None):
    has_entered.wait()
    if (child := os.fork()) == 0:
        os._exit(mutex.locked())
sys.exit(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]))

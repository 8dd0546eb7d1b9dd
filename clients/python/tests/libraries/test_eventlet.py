"""The client under a partial patch of eventlet."""

import pytest

from support.processes import PROGRAMS, run_python


@pytest.mark.parametrize("omitted", [["select"], ["select", "socket"]], ids=" and ".join)
def test_a_wait_lets_other_greenlets_run_without_a_patch_of(omitted):
    result = run_python(PROGRAMS / "partly_patched.py", "eventlet", *omitted)
    assert result.stdout.split() == ["True"], result.stderr


def test_a_call_that_outlasts_its_client_ends_cleanly_in_a_native_thread():
    result = run_python(PROGRAMS / "eventlet_native_threads.py")
    assert result.stdout.split() == ["ended"], result.stderr
    assert "Traceback" not in result.stderr

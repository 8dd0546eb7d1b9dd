"""The client under a partial patch of eventlet."""

import pytest

from support.processes import PROGRAMS, run_python


@pytest.mark.parametrize("omitted", [["select"], ["select", "socket"]], ids=" and ".join)
def test_a_wait_lets_other_greenlets_run_without_a_patch_of(omitted):
    result = run_python(PROGRAMS / "partly_patched.py", "eventlet", *omitted)
    assert result.stdout.split() == ["True"], result.stderr

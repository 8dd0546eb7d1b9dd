"""The fixtures of `holdfast.testing`, with the example in the guide."""

import re
import shutil

import pytest

from support.nodes import CLI
from support.processes import PROGRAMS, REPOSITORY, run_python

pytestmark = pytest.mark.release


@pytest.mark.parametrize(
    ("command", "expected"),
    [
        pytest.param(f'exec "{shutil.which("node")}" "{CLI}" "$@"', "\n7 passed in", id="working"),
        pytest.param("echo no space", "holdfast dev did not start:\nno space", id="failing"),
        pytest.param(None, "the holdfast command is not in PATH", id="missing"),
    ],
)
def test_the_fixtures_start_a_node_and_lose_locks_or_say_why_not(tmp_path, monkeypatch, command, expected):
    guide = (REPOSITORY / "docs/guides/python.md").read_text()
    example = re.search(r"(?ms)^## Test with pytest$.*?^```python\n(.*?)^```$", guide)[1]
    (tmp_path / "test_example.py").write_text(example)
    shutil.copy(PROGRAMS / "fixture_usage.py", tmp_path / "test_usage.py")
    if command is not None:
        (tmp_path / "holdfast").write_text(f"#!/bin/sh\n{command}\n")
        (tmp_path / "holdfast").chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    assert expected in run_python("-m", "pytest", "-q", "--tb=short", "--basetemp=temporary", cwd=tmp_path).stdout

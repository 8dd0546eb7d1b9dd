"""The guide's programs work, and the reference is complete."""

import inspect
import re

import psycopg
import pytest

import holdfast
import holdfast.postgres
import holdfast.testing
from support.processes import PROGRAMS, REPOSITORY, guide_programs, run_python


def public_names(kind):
    return [name for name in dir(kind) if not name.startswith("_")]


@pytest.mark.parametrize(
    ("blocking", "asynchronous"),
    [
        (holdfast.Client, holdfast.AsyncClient),
        (holdfast.Lock, holdfast.AsyncLock),
        (holdfast.Session, holdfast.AsyncSession),
    ],
)
def test_both_interfaces_have_the_same_methods(blocking, asynchronous):
    assert public_names(blocking) == public_names(asynchronous)


def test_the_reference_names_every_export_method_and_option():
    names = [
        *holdfast.__all__,
        *holdfast.postgres.__all__,
        *holdfast.testing.__all__,
        *holdfast.LockOptions.__annotations__,
        *holdfast.ScheduleOptions.__annotations__,
        *holdfast.PartitionOptions.__annotations__,
        *inspect.signature(holdfast.Client).parameters,
        *public_names(holdfast.Client),
        *public_names(holdfast.Lock),
        *public_names(holdfast.Session),
    ]
    reference = (REPOSITORY / "docs/reference/python-api.md").read_text()
    assert "AccessDenied" in names
    assert [name for name in names if not re.search(f"[`.]{name}[`(.]", reference)] == []


def test_the_programs_in_the_guide_work(url, postgres, monkeypatch):
    monkeypatch.setenv("HOLDFAST_ENDPOINTS", url)
    monkeypatch.setenv("DATABASE_URL", postgres.url)
    # libraries/test_prometheus.py runs the other one.
    examples = [example for example in guide_programs() if "prometheus_client" not in example]
    assert len(examples) >= 6
    for example in examples:
        result = run_python(PROGRAMS / "run_example.py", input=example)
        assert (result.returncode, result.stderr) == (0, ""), example
        assert not re.search("another process|lost|already", result.stdout), example
    with psycopg.connect(postgres.url) as connection:
        assert connection.execute("SELECT order_id FROM shipments").fetchall() == [(17,)]

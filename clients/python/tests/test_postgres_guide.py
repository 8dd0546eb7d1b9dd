"""The tests that the guide to testing prints pass twice against one database."""

import re
import shutil

import psycopg
import pytest

from holdfast.postgres import guard_sql
from support.nodes import CLI
from support.processes import REPOSITORY, run_python

pytestmark = pytest.mark.release

CONFTEST = """
import os
import psycopg
import pytest

pytest_plugins = ["holdfast.testing"]


@pytest.fixture
def connection():
    with psycopg.connect(os.environ["TEST_DATABASE_URL"], autocommit=True) as connection:
        yield connection
"""

FURTHER_TESTS = """
def test_with_a_node(holdfast_client, connection):
    for order in (17, 18):
        with holdfast_client.lock("orders") as lock:
            ship(connection, lock, order)


def test_with_a_mock_of_a_multi_lock(connection):
    ship(connection, mock_lock("orders/b", 3), 17)
    lock = mock_lock("orders/a", 1)
    lock.tokens = {"orders/a": 1, "orders/b": 2}
    with pytest.raises(holdfast.StaleToken):
        ship(connection, lock, 18)


def test_with_a_mock_of_a_lost_lock():
    lock = mock_lock("orders", 1)
    lock.check.side_effect = holdfast.LockLost("the test broke it")
    with pytest.raises(holdfast.LockLost):
        lock.check()


def test_the_table_still_requires_the_guard(connection):
    with pytest.raises(holdfast.GuardRequired), holdfast.postgres.guard_errors():
        connection.execute("INSERT INTO shipments VALUES (19)")
"""


def printed(heading, language):
    guide = (REPOSITORY / "docs/guides/testing.md").read_text()
    return re.search(rf"(?ms)^#+ {heading}$.*?^```{language}\n(.*?)^```$", guide)[1]


@pytest.fixture
def database(postgres, monkeypatch):
    """A migrated database of the application. The other tests' tables are not in it."""
    with psycopg.connect(postgres.url, autocommit=True) as connection:
        connection.execute("DROP DATABASE IF EXISTS application")
        connection.execute("CREATE DATABASE application")
    url = postgres.url.removesuffix("postgres") + "application"
    monkeypatch.setenv("TEST_DATABASE_URL", url)
    with psycopg.connect(url, autocommit=True) as connection:
        connection.execute(guard_sql())
        connection.execute("CREATE TABLE shipments (order_id int)")
        connection.execute("SELECT holdfast_require_guard('shipments', 'orders*')")
        yield connection


@pytest.fixture
def run_tests(tmp_path, monkeypatch):
    """A function that runs the application's tests whose names match, and returns the output of pytest."""
    (tmp_path / "conftest.py").write_text(CONFTEST)
    (tmp_path / "test_shipping.py").write_text(printed("Mock a lock", "python") + FURTHER_TESTS)
    (tmp_path / "holdfast").write_text(f'#!/bin/sh\nexec "{shutil.which("node")}" "{CLI}" "$@"\n')
    (tmp_path / "holdfast").chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    return lambda names: run_python("-m", "pytest", "-q", "--basetemp=temporary", "-k", names, cwd=tmp_path).stdout


def test_the_tests_pass_twice(database, run_tests):
    for _ in range(2):
        assert "\n5 passed in" in run_tests("test")


def test_the_mock_needs_no_node(database, run_tests, tmp_path):
    (tmp_path / "holdfast").unlink()
    assert "\n1 passed, " in run_tests("test_a_former_holder_cannot_ship")

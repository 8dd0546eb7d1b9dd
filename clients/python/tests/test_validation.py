"""Invalid input raises from the call, and the error names its cause."""

import asyncio
import contextlib
import datetime
import pickle
import re
from concurrent.futures import Future

import pytest

import holdfast
from holdfast import HoldfastError
from holdfast._settings.endpoints import parse_endpoints

pytestmark = pytest.mark.usefixtures("clock")


@contextlib.contextmanager
def rejected(kind, message):
    """Expects exactly this class, and that pickle and Celery can recreate the exception."""
    with pytest.raises(kind, match=message) as raised:
        yield
    error = raised.value
    copy = pickle.loads(pickle.dumps(error))
    assert (type(copy), str(copy), vars(copy)) == (kind, str(error), vars(error))
    assert str(kind(*error.args)) == str(error)


def generator(_lock):
    yield


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"endpoints": ""}, "^no endpoints.*HOLDFAST_ENDPOINTS"),
        ({"endpoints": ["http://127.0.0.1:1/v1"]}, "^invalid endpoint 'http://127.0.0.1:1/v1'"),
        ({"endpoints": "127.0.0.1:99999"}, "^invalid endpoint"),
        ({"endpoints": "http://ann:secret@127.0.0.1:1"}, "^an endpoint cannot have a user name(?!.*secret)"),
        ({"key": "Bearer secret"}, "^key .* must be one access key(?!.*secret)"),
        ({"ca_file": "missing.pem"}, "^cannot read .*missing.pem in ca_file"),
        ({"client_cert_file": "client.pem"}, "^client_cert_file .* no endpoint starts with https://"),
        ({"client_key_file": "client.key"}, "^client_key_file .* client_cert_file .* is not set"),
    ],
)
def test_invalid_settings_are_rejected(url, monkeypatch, options, message):
    monkeypatch.setenv("HOLDFAST_ENDPOINTS", url)
    with rejected(ValueError, message):
        holdfast.Client(**options)


@pytest.mark.parametrize("option", ["key_file", "ca_file", "client_cert_file"])
@pytest.mark.parametrize(
    "content",
    ["MC4C" + "secret" * 10, "MIIK" + "secret/\n" * 200, "0\x82\x04secret", "aGZf" + "secret" * 17, "secret" * 50],
    ids=["Ed25519 key", "PKCS 12", "binary DER", "access key in base64", "unknown format"],
)
def test_key_material_in_place_of_a_file_name_is_not_quoted(option, content):
    with rejected(ValueError, f"^cannot read the file in {option}(?!.*secret)"):
        holdfast.Client("https://127.0.0.1:1", **{option: content})


def test_endpoints_are_read_as_the_cli_reads_them():
    endpoints = parse_endpoints(" HTTPS://A:1/, b:2;[::1]:3\nhttps://a:1 http://c,")
    assert list(map(str, endpoints)) == ["https://a:1", "https://b:2", "https://[::1]:3", "http://c:80"]


@pytest.mark.parametrize("address", ["locks.example:7100", "192.0.2.1:7100/locks", "[2001:db8::1]:7100", "127.a:7100"])
def test_a_key_needs_an_explicit_scheme_beyond_loopback(address):
    message = (
        f'the endpoint "{address}" has no scheme, and the access key would be sent in clear text: '
        f"write https://{address}, or http://{address} on a trusted network"
    )
    with rejected(ValueError, f"^{re.escape(message)}$"):
        holdfast.Client(["http://127.0.0.1:1", address], key="hf_key")
    # A client connects only when it is used.
    holdfast.Client(f"http://{address}", key="hf_key")
    holdfast.Client(address)


def test_a_key_file_and_extra_headers_need_it_too(tmp_path):
    key_file = tmp_path / "key"
    key_file.write_text("hf_key")
    with rejected(ValueError, "the access key would be sent in clear text"):
        holdfast.Client("locks.example:7100", key_file=key_file)
    with rejected(ValueError, "the extra headers would be sent in clear text"):
        holdfast.Client("locks.example:7100", headers={"X-Gateway-Key": "secret"})


@pytest.mark.parametrize("host", ["localhost", "N1.localhost", "127.0.0.1", "127.8.9.10", "[::1]"])
def test_a_key_needs_no_scheme_on_loopback(host):
    assert holdfast.Client(f"{host}:7100", key="hf_key")._endpoints[0].scheme == "http"


def test_any_list_of_endpoints_is_rejected_or_survives_a_round_trip(draw):
    pieces = ["http://", "https://", "a", ".", ":", "80", "[", "]", "/", ",", "é", "٣", "-"]
    for _ in range(5000):
        text = "".join(draw.choices(pieces, k=4))
        with contextlib.suppress(ValueError):
            endpoints = parse_endpoints(text)
            assert parse_endpoints(map(str, endpoints)) == endpoints, text


@pytest.mark.parametrize(
    ("arguments", "kind", "message"),
    [
        ({"ttl": 0.5}, ValueError, "^ttl must be from 1 to 86400 seconds, not 0.5"),
        ({"wait": "10s"}, TypeError, "^wait must be a number of seconds or a timedelta"),
        ({"wait": float("nan")}, ValueError, "^wait must be"),
        ({"timeout": 1}, TypeError, "^unexpected option 'timeout'; the options are ttl, "),
        ({"metadata": {"at": object()}}, TypeError, "not JSON serializable"),
        ({"metadata": {"a": "b" * 10**7}}, ValueError, "limited to 4 KiB"),
        ({"shared": True, "limit": 2}, ValueError, "^shared and limit cannot be combined"),
        ({"name": ".."}, ValueError, "^a lock name must have"),
        ({"name": 17}, TypeError, "^a lock name must be a string"),
        ({"name": "a\nb"}, HoldfastError, "^invalid_request: .*control characters"),
    ],
)
def test_an_invalid_acquire_is_rejected(client, name, arguments, kind, message):
    with rejected(kind, message):
        client.acquire(**{"name": name, **arguments})


@pytest.mark.parametrize(
    ("run", "work", "message"),
    [
        (datetime.datetime(2027, 1, 31), print, "^run must be a string or a date"),
        ("async", asyncio.sleep, "needs holdfast.AsyncClient"),
        ("lazy", generator, "^the work cannot be a generator"),
    ],
)
def test_an_invalid_run_is_rejected(client, name, run, work, message):
    with rejected(TypeError, message):
        client.once(name, run, work)


class Observable:
    def subscribe(self):
        pass


async def async_generator():
    yield


@pytest.mark.parametrize(
    "work",
    [
        lambda lock: generator(lock),
        lambda lock: async_generator(),
        lambda lock: map(print, [1]),
        lambda lock: Observable(),
    ],
    ids=["generator", "async generator", "map", "observable"],
)
async def test_a_lazy_result_fails_the_call_and_its_attempt(client, async_client, operator, name, work):
    async def async_work(lock):
        return work(lock)

    with rejected(TypeError, "^the work returned a lazy"):
        client.once(name, "only", work, retry_delay=0)
    with rejected(TypeError, "^the work returned a lazy"):
        await async_client.once(name, "only", async_work, retry_delay=0)
    assert operator.counted_failures(name) == [True, True]
    with rejected(TypeError, "^the work returned a lazy"):
        client.lock(name)(work)(None)
    with rejected(TypeError, "^the work returned a lazy"):
        await async_client.lock(name)(async_work)(None)
    assert operator.is_free(name)


async def test_a_coroutine_that_async_work_returns_without_awaiting_it_fails_the_call(async_client, name):
    async def work(_lock):
        return asyncio.sleep(0)

    with rejected(TypeError, "^the work returned a coroutine"):
        await async_client.once(name, "only", work)


async def test_an_unfinished_future_or_task_fails_the_call_and_its_attempt(client, async_client, operator, name):
    task = asyncio.create_task(asyncio.Event().wait())

    async def work(_lock):
        return task

    with rejected(TypeError, "^the work returned an unfinished Future"):
        client.once(name, "only", lambda lock: Future(), retry_delay=0)
    with rejected(TypeError, "^the work returned an unfinished Task"):
        await async_client.once(name, "only", work, retry_delay=0)
    assert operator.counted_failures(name) == [True, True]
    task.cancel()


def test_a_finished_future_is_a_result(client, name):
    future = Future()
    future.set_result(1)
    assert client.once(name, "only", lambda lock: future).result is future


def test_an_iterator_over_computed_values_is_a_result(client, name):
    assert list(client.once(name, "only", lambda lock: iter([1, 2])).result) == [1, 2]


async def test_an_invalid_campaign_is_rejected(client, async_client, name):
    with rejected(ValueError, "^ttl must be"):
        client.lead(name, print, ttl=0)
    with rejected(TypeError, "^on_error is an async function"):
        client.lead(name, print, on_error=asyncio.sleep)
    with rejected(TypeError, "^the work is an async function"):
        client.lead(name, asyncio.sleep)
    with rejected(ValueError, "^the metadata of a leader cannot have the field 'value'"):
        client.lead(name, print, metadata={"value": 1})
    with rejected(TypeError, "^the work cannot be a generator"):
        await async_client.lead(name, generator)


async def test_a_decorator_that_would_protect_nothing_is_rejected(client, async_client, name):
    with rejected(TypeError, "needs holdfast.AsyncClient"):
        client.lock(name)(asyncio.sleep)
    with rejected(TypeError, "needs holdfast.Client"):
        async_client.lock(name)(print)
    with rejected(TypeError, "^the work cannot be a generator"):
        client.lock(name)(contextlib.contextmanager(generator))


async def test_a_block_cannot_be_used_as_a_condition(client, async_client, name):
    with rejected(TypeError, "^this acquires no lock"):
        bool(client.try_lock(name))
    with rejected(TypeError, "^this acquires no lock"):
        bool(async_client.try_lock(name))
    with rejected(TypeError, "^this acquires no lock"):
        bool(client.lock(name))


def test_a_block_can_be_entered_only_once(client, name):
    block = client.lock(name)
    with rejected(RuntimeError, "only once"), block, block:
        pass


def test_a_loss_can_be_pickled():
    with rejected(holdfast.LockLost, "^lock_lost: gone$"):
        raise holdfast.LockLost("gone", {"endedBy": "broken"})


def test_a_closed_client_rejects_calls(client, name):
    client.close()
    with rejected(holdfast.ClientClosed, "^closed: "):
        client.acquire(name)


@pytest.mark.parametrize(
    ("arguments", "kind", "message"),
    [
        ({"cron": "61 * * * *"}, HoldfastError, "61"),
        ({"cron": 5}, TypeError, "^cron must be a string"),
        ({"time_zone": "Mars/Base"}, HoldfastError, "Mars/Base"),
        ({"time_zone": 1}, TypeError, "^time_zone must be a name .* or a ZoneInfo"),
        ({"timezone": "UTC"}, TypeError, "^unexpected option 'timezone'.*time_zone"),
        ({"jitter": -1}, ValueError, "^jitter must be"),
        ({"max_attempts": 0}, ValueError, "^max_attempts must be .* 1 to 1000, not 0"),
        ({"max_attempts": "3"}, ValueError, "^max_attempts must be .*, not '3'"),
        ({"owner": "x" * 257}, ValueError, "^owner must be .* 256 characters"),
        ({"metadata": {"a": "x" * 4096}}, ValueError, "^metadata is limited to 4 KiB"),
        ({"work": asyncio.sleep}, TypeError, "AsyncClient"),
    ],
)
def test_an_invalid_schedule_is_rejected(client, name, caplog, arguments, kind, message):
    with rejected(kind, message):
        client.schedule(name, **{"cron": "@daily", "work": print, **arguments})
    client.close()
    assert caplog.text == ""


@pytest.mark.parametrize(
    ("arguments", "kind", "message"),
    [
        ({"partitions": "eu"}, TypeError, "^partitions must be a count or a list"),
        ({"partitions": [1, 2]}, TypeError, "^the name of a partition"),
        ({"partitions": []}, ValueError, "1 to 1000 partitions, not 0"),
        ({"partitions": 1001}, ValueError, "not 1001"),
        ({"partitions": ["eu", "eu"]}, HoldfastError, "eu"),
        ({"partitions": [str(number).zfill(400) for number in range(1000)]}, HoldfastError, "^too_large"),
        ({"max_partitions": 0}, HoldfastError, "maxPartitions"),
        ({"min_hold": 1}, TypeError, "^unexpected option 'min_hold'"),
        ({"work": generator}, TypeError, "generator"),
    ],
)
def test_invalid_partitions_are_rejected(client, name, caplog, arguments, kind, message):
    with rejected(kind, message):
        client.partitions(name, **{"partitions": 2, "work": print, **arguments})
    client.close()
    assert caplog.text == ""

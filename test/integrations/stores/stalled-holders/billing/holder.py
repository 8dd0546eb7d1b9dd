"""Runs the `bill` of the module `recipe` for each line of input. The first argument names its library."""

import asyncio
import os
import sys
import types
from unittest import mock

import psycopg

import holdfast

URL = os.environ["DATABASE_URL"]
prices = psycopg.connect(URL, autocommit=True)


def fetch_price(invoice, _lock=None):
    return prices.execute("SELECT price(%s)", [invoice]).fetchone()[0]


def provide(name, **members):
    sys.modules[name] = types.SimpleNamespace(**members)


def set_up_sqlalchemy():
    from sqlalchemy import create_engine, orm

    engine = create_engine(URL.replace("postgres:", "postgresql+psycopg:"))
    provide("app", Session=orm.sessionmaker(engine), fetch_price=fetch_price)
    from recipe import bill

    return bill


def set_up_django():
    import django
    from django.conf import settings

    address = prices.info
    database = {"NAME": address.dbname, "USER": address.user, "HOST": address.host, "PORT": address.port}
    database |= {"ENGINE": "django.db.backends.postgresql", "CONN_MAX_AGE": None}
    provide("reports.prices", fetch_price=fetch_price)
    settings.configure(DATABASES={"default": database}, INSTALLED_APPS=["reports"])
    django.setup()
    from recipe import bill

    def run(lock, invoice):
        django.db.close_old_connections()
        bill(lock, invoice)

    return run


def set_up_asyncpg():
    import asyncpg

    provide("async_app", fetch_price=lambda invoice: asyncio.to_thread(fetch_price, invoice))
    from recipe import bill

    loop = asyncio.new_event_loop()
    pool = loop.run_until_complete(asyncpg.create_pool(URL, min_size=1, max_size=1, loop=loop))
    return lambda lock, invoice: loop.run_until_complete(bill(pool, lock, invoice))


bill = {"SQLAlchemy": set_up_sqlalchemy, "Django": set_up_django, "asyncio": set_up_asyncpg}[sys.argv[1]]()
for line in sys.stdin:
    resource, token, amount = line.split()
    lock = mock.Mock(spec=holdfast.Lock, token=int(token), mode="exclusive")
    lock.name = resource
    try:
        bill(lock, f"{resource} {amount}")
        print("acknowledged")
    except holdfast.StaleToken:
        print("stale")
    except Exception as error:
        print(repr(error))

"""Increments a counter through SQLAlchemy's ORM for each line of input."""

import os
import sys

from sqlalchemy import Column, Integer, String, create_engine, orm

# THE RECIPE


class Counter(orm.declarative_base()):
    __tablename__ = "counters"
    name = Column(String(64), primary_key=True)
    value = Column(Integer)


engine = create_engine(f"mysql+pymysql://holder@127.0.0.1:{os.environ['MYSQL_PORT']}/shop", pool_size=1)


def increment(resource, token, amount):
    with guarded_session(engine, resource, token) as session:
        session.get(Counter, resource).value += amount
        if amount < 0:
            session.flush()
            raise RuntimeError("the work failed")


for line in sys.stdin:
    resource, token, amount = line.split()
    try:
        increment(resource, int(token), int(amount))
        print("acknowledged", flush=True)
    except Exception as error:
        print("stale" if "LK412" in str(error) else repr(error), flush=True)

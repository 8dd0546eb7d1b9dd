"""Increments a counter through SQLAlchemy's ORM for each line of input. The first argument names the pattern."""

import os
import sys

from sqlalchemy import BigInteger, Column, Integer, Text, create_engine, orm, update

import holdfast
from holdfast.postgres import guard_errors, guard_transaction


class Counter(orm.declarative_base()):
    __tablename__ = "counters"
    name = Column(Text, primary_key=True)
    value = Column(Integer)
    fencing_token = Column(BigInteger)


Session = orm.sessionmaker(create_engine(os.environ["DATABASE_URL"].replace("postgres:", "postgresql+psycopg:")))


def read_and_then_write(resource, token, amount, *, open_reader):
    with open_reader() as session:
        guard_transaction(session, resource=resource, token=token, idle_timeout=4)
        value = session.get(Counter, resource).value
    with Session.begin() as session:
        guard_transaction(session, resource=resource, token=token, idle_timeout=4)
        session.get(Counter, resource).value = value + amount


def write_row_token(resource, token, amount, *, is_forced):
    # Each statement commits, so a stalled holder keeps no row lock.
    engine = Session.kw["bind"].execution_options(isolation_level="AUTOCOMMIT")
    with Session(bind=engine) as session:
        claim = update(Counter).filter_by(name=resource).values(fencing_token=token).returning(Counter)
        row = session.scalars(claim).one()
        row.value += amount
        row.fencing_token = token
        if is_forced:
            orm.attributes.flag_modified(row, "fencing_token")
        session.commit()


increment = {
    "committed read": lambda *turn: read_and_then_write(*turn, open_reader=Session.begin),
    "uncommitted read": lambda *turn: read_and_then_write(*turn, open_reader=Session),
    "forced column": lambda *turn: write_row_token(*turn, is_forced=True),
    "assigned column": lambda *turn: write_row_token(*turn, is_forced=False),
}[sys.argv[1]]
for line in sys.stdin:
    resource, token, amount = line.split()
    try:
        with guard_errors():
            increment(resource, int(token), int(amount))
        print("acknowledged")
    except holdfast.StaleToken:
        print("stale")
    except Exception as error:
        print(repr(error))

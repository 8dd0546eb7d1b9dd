"""Guards a transaction with each token in TOKENS, and keeps it open until a line arrives on the standard input."""

import os

import psycopg

import holdfast
from holdfast.postgres import guard_transaction

with psycopg.connect(os.environ["DATABASE_URL"], autocommit=True) as connection:
    for token in map(int, os.environ["TOKENS"].split()):
        try:
            with connection.transaction():
                guard_transaction(connection, resource=os.environ["RESOURCE"], token=token, idle_timeout=None)
                input("guarded\n")
            print("committed")
        except holdfast.StaleToken as error:
            print(error)

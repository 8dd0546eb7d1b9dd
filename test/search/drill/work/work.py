"""The work of the blocking Python recipe."""

import gc

from app import Session
from billing import bill
from blocking_work import Work
from ledger import record
from sqlalchemy import text
from sqlalchemy.orm import scoped_session

thread_session = scoped_session(Session)


def bill_with_receipt(lock, invoice):
    """Like much existing code, this does not end its thread-local session after an exception."""
    thread_session.execute(text("INSERT INTO receipts VALUES (:invoice)"), {"invoice": invoice})
    bill(lock, invoice)
    thread_session.commit()


def record_full_collection(phase, info):
    if phase == "start" and info["generation"] == 2:
        record("collected")


gc.callbacks.append(record_full_collection)

report = Work(bill_with_receipt).execute
consume = Work(bill_with_receipt).consume
start_other_work = Work(bill).start_other_work

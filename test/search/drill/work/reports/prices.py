"""The price service of the blocking Python applications."""

import time

from ledger import is_set, record


def wait_while_stuck():
    while is_set("stuck"):
        record("waiting")
        time.sleep(0.3)


def price():
    if is_set("failing"):
        raise OSError("the price service has failed")
    return 10


def fetch_price(invoice, lock):
    while True:
        wait_while_stuck()
        record("waiting")
        lock.lost.wait(0.3)
        lock.check()
        if not is_set("slow"):
            return price()

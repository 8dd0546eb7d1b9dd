"""The four uses of the blocking Python client, for any transaction."""

import logging
import os
import threading
import time

import ledger

import holdfast


class Work:
    def __init__(self, bill):
        self.bill = bill

    def execute(self, lock):
        invoice = ledger.start(lock)
        while lock.run and ledger.is_set("hold"):
            if lock.lost.wait(0.1):
                ledger.record("interrupted")
                return
        if ledger.must_stall():
            ledger.stall()
        with ledger.recording_outcome():
            self.bill(lock, invoice)

    def consume(self, lock):
        while not lock.lost.is_set():
            self.execute(lock)
            lock.lost.wait(0.7)

    def serve_requests(self, client):
        while True:
            try:
                with client.lock(f"{os.environ['APP']}/section") as lock:
                    self.execute(lock)
            except holdfast.ClientClosed:
                return
            except Exception as error:
                logging.getLogger(__name__).warning("a request has failed: %r", error)
            time.sleep(0.7)

    def start_other_work(self, client):
        if not os.environ.get("YEARLY"):
            return
        client.schedule(f"{os.environ['APP']}/yearly", os.environ["YEARLY"], self.execute, catch_up=3600)
        threading.Thread(target=client.lead, args=(f"{os.environ['APP']}/leader", self.consume)).start()
        threading.Thread(target=self.serve_requests, args=(client,)).start()

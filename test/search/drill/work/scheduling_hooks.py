"""A Gunicorn configuration that schedules in its web workers, as the manual of 0.8.0 advised."""

import os

from django.db import close_old_connections

import holdfast

graceful_timeout = 660  # limits the drain at a shutdown
timeout = 660  # limits the drain at a reload


def run_report(lock):
    from reports.jobs import report  # Models can be imported only after Django has started.

    close_old_connections()
    report(lock)


def post_worker_init(worker):
    worker.holdfast = holdfast.Client()
    worker.holdfast.schedule(os.environ["JOB"], os.environ["CRON"], run_report, drain=600, catch_up=3600)


def worker_exit(server, worker):
    if hasattr(worker, "holdfast"):
        worker.holdfast.close()

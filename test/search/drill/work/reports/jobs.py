"""The work of the Django recipe."""

from billing import bill
from blocking_work import Work
from django.db import close_old_connections


def bill_in_own_thread(lock, invoice):
    close_old_connections()
    bill(lock, invoice)


report = Work(bill).execute
consume = Work(bill).consume
start_other_work = Work(bill_in_own_thread).start_other_work

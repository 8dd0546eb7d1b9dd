import work
from django.db import connection

import holdfast


def report(lock: holdfast.Lock) -> None:
    with connection.cursor() as cursor:
        cursor.execute("SELECT 1")
    work.report(lock)

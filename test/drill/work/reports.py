"""A Django application in one file, with the work of the Gunicorn recipe."""

import os

import work
from django.conf import settings
from django.core.wsgi import get_wsgi_application
from django.db import connection

import holdfast

database = {
    "ENGINE": "django.db.backends.postgresql",
    "HOST": "127.0.0.1",
    "PORT": os.environ["DATABASE_PORT"],
    "USER": "holdfast",
    "NAME": "postgres",
}
settings.configure(DATABASES={"default": database})
application = get_wsgi_application()


def report(lock: holdfast.Lock) -> None:
    with connection.cursor() as cursor:
        cursor.execute("SELECT 1")
    work.report(lock)

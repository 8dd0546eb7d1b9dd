"""Runs a file of SQL as a Django migration. The arguments are a port, a database and the file."""

import sys
from pathlib import Path

import django
import pymysql
from django.conf import settings
from django.db import connection, migrations
from django.db.migrations.state import ProjectState

port, name, file = sys.argv[1:]
pymysql.install_as_MySQLdb()
database = {"ENGINE": "django.db.backends.mysql", "HOST": "127.0.0.1", "PORT": port, "USER": "root", "NAME": name}
settings.configure(DATABASES={"default": database})
django.setup()


class Migration(migrations.Migration):
    operations = [migrations.RunSQL(Path(file).read_text())]


with connection.schema_editor() as editor:
    Migration("0001_holdfast_guard", "shop").apply(ProjectState(), editor)

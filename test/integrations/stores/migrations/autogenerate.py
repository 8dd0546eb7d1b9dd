"""Generates and applies an Alembic migration in the current directory. The arguments are a URL and a setting."""

import sys
from pathlib import Path

from alembic import command, config

url, setting = sys.argv[1:]
command.init(config.Config("alembic.ini"), "migrations")
Path("migrations/env.py").write_text(f"""
import sqlalchemy as sa
from alembic import context

metadata = sa.MetaData()
sa.Table("products", metadata, sa.Column("id", sa.Integer, nullable=False), sa.Column("price", sa.Integer))

with sa.create_engine({url!r}).connect() as connection:
    context.configure(connection=connection, target_metadata=metadata, {setting})
    with context.begin_transaction():
        context.run_migrations()
""")
command.revision(config.Config("alembic.ini"), "add price", autogenerate=True)
command.upgrade(config.Config("alembic.ini"), "head")

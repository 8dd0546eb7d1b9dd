"""What the SQLAlchemy transaction imports."""

import os

from reports.prices import fetch_price
from sqlalchemy import create_engine
from sqlalchemy.orm import sessionmaker

__all__ = ["Session", "fetch_price"]

engine = create_engine(os.environ["DATABASE_URL"].replace("postgres:", "postgresql+psycopg:"), max_overflow=-1)
Session = sessionmaker(engine)

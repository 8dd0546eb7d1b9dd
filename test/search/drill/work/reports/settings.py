import os
from urllib.parse import urlsplit

url = urlsplit(os.environ["DATABASE_URL"])

ALLOWED_HOSTS = ["127.0.0.1"]
INSTALLED_APPS = ["reports"]
ROOT_URLCONF = "reports.urls"
DATABASES = {
    "default": {
        "ENGINE": "django.db.backends.postgresql",
        "HOST": "127.0.0.1",
        "PORT": url.port,
        "USER": "holdfast",
        "NAME": url.path[1:],
        "CONN_MAX_AGE": 60,
    }
}

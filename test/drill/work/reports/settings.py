import os

ALLOWED_HOSTS = ["127.0.0.1"]
INSTALLED_APPS = ["reports"]
ROOT_URLCONF = "reports.urls"
DATABASES = {
    "default": {
        "ENGINE": "django.db.backends.postgresql",
        "HOST": "127.0.0.1",
        "PORT": os.environ["DATABASE_PORT"],
        "USER": "holdfast",
        "NAME": "postgres",
    }
}

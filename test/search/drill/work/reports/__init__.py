"""A Django project with one page and one job."""

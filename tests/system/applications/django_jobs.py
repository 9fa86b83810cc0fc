"""The manage.py of test_django.py's jobs: django_jobs.py sign-up|welcome. The page_ modules and the command come from the manual."""

import contextlib
import sys

import django
import page_settings
from django.conf import settings
from django.core.management import call_command
from django.db import connection, transaction
from django.db.models.signals import post_init

page_settings.CACHES["default"]["OPTIONS"] = {"timeout": 50}
settings.configure(INSTALLED_APPS=["django.contrib.auth", "django.contrib.contenttypes", "shop"], CACHES=page_settings.CACHES,
                   DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "users.sqlite"}},
                   EMAIL_BACKEND="django.core.mail.backends.console.EmailBackend")
django.setup()


def drop_connection(**_: object) -> None:
    """Behind Django's back, as a restart of the database does."""
    connection.connection.close()


if sys.argv[1] == "sign-up":
    from page_sign_up import sign_up
    call_command("migrate", verbosity=0)
    with contextlib.suppress(KeyError), transaction.atomic():
        sign_up("rolled-back", "rolled-back@example.com")
        raise KeyError
    for number in range(12):
        sign_up(f"user{number}", f"user{number}@example.com")
else:
    post_init.connect(drop_connection)
    call_command("welcome")

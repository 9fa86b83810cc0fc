"""The application of test_django.py: django_site.py HOST:PORT. The modules page_settings and page_views come from the manual."""

import os
import sys

import django
import page_settings
import page_views
from django.conf import settings
from django.contrib import auth
from django.core.management import call_command
from django.http import HttpRequest, HttpResponse
from django.urls import path

for options in page_settings.CACHES.values():
    options.setdefault("OPTIONS", {})["timeout"] = 50  # a busy machine fails over slowly
settings.configure(
    SECRET_KEY="test", ALLOWED_HOSTS=["*"], ROOT_URLCONF=__name__, DEBUG_PROPAGATE_EXCEPTIONS=True, SESSION_SAVE_EVERY_REQUEST=True,
    INSTALLED_APPS=["django.contrib.auth", "django.contrib.contenttypes"],
    MIDDLEWARE=["django.contrib.sessions.middleware.SessionMiddleware", "django.contrib.auth.middleware.AuthenticationMiddleware"],
    DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "users.sqlite", "OPTIONS": {"timeout": 50}}},
    **{name: value for name, value in vars(page_settings).items() if name.isupper()})
django.setup()


def log_in(request: HttpRequest, name: str) -> HttpResponse:
    auth.login(request, auth.get_user_model().objects.create(username=name))
    return HttpResponse()


def log_out(request: HttpRequest) -> HttpResponse:
    auth.logout(request)
    return HttpResponse()


def clear(_: HttpRequest) -> HttpResponse:
    page_views.cache.clear()
    return HttpResponse()


urlpatterns = [path("login/<name>", log_in), path("logout", log_out), path("me", lambda request: HttpResponse(request.user.username)),
               path("visits", page_views.visit), path("clear", clear)]
if not os.path.exists("users.sqlite"):
    call_command("migrate", verbosity=0)
call_command("runserver", "--noreload", sys.argv[1])

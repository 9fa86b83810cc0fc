"""A site before and after its move from Redis, for test_from_redis_full.py: django_move.py CACHE_SETTINGS_AS_JSON [SESSION_KEY]

Without a session's key it stores a session and entries, and prints the key. With one it checks them."""

import json
import sys

from django.conf import settings
from django.contrib.sessions.backends.cache import SessionStore as DjangoStore
from django.core.cache import cache

from distrikv.django import SessionStore

ENTRIES = {"text": "12", "counter": -7, "large": 2**127, "flag": True}


def own_key(key: str, prefix: str, version: int) -> str:
    return f"{prefix}:{key}@{version}"


settings.configure(SECRET_KEY="test", CACHES={"default": json.loads(sys.argv[1])})
if sys.argv[2:]:
    assert SessionStore(sys.argv[2]).get("user") == "ada", "the user is logged out"
    assert cache.get_many(ENTRIES) == ENTRIES
else:
    cache.set_many(ENTRIES, timeout=None)
    session = DjangoStore()
    session["user"] = "ada"
    session.save()
    print(session.session_key, end="")

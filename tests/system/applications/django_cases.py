"""The rules of distrikv.django. test_django.py runs them with each Django, against the cluster in DISTRIKV_NODES."""

import asyncio
import datetime
import decimal
import http
import os
import socket
import time
import unittest
import warnings
from concurrent.futures import ThreadPoolExecutor
from typing import Any
from unittest import mock

import distrikv
import django
from django.conf import settings
from django.contrib.sessions.backends.base import UpdateError
from django.contrib.sessions.backends.cache import SessionStore as DjangoStore
from django.contrib.sessions.middleware import SessionMiddleware
from django.core.cache import CacheKeyWarning, cache, caches
from django.core.exceptions import ImproperlyConfigured
from django.core.handlers.exception import convert_exception_to_response
from django.http import HttpResponse
from django.test import RequestFactory, override_settings
from django.views.decorators.cache import cache_page

from distrikv.django import Cache, SessionStore

BACKEND = {"BACKEND": "distrikv.django.Cache", "OPTIONS": {"timeout": 50}}
settings.configure(SECRET_KEY="test", ALLOWED_HOSTS=["*"], ROOT_URLCONF=__name__, CACHES={"default": BACKEND}, SESSION_ENGINE="distrikv.django")
django.setup()
urlpatterns: list[Any] = []
client = distrikv.Client(timeout=50, exactly_once=True)


def make_cache(location: Any = "", **given: Any) -> Cache:
    """Lowercase names are options."""
    return Cache(location, {**{name: value for name, value in given.items() if name.isupper()},
                            "OPTIONS": {"timeout": 50, **{name: value for name, value in given.items() if name.islower()}}})


def hours_left(key: str) -> int | None:
    ttl_ms = client.get_record(f"django/:1:{key}").ttl_ms
    return ttl_ms and round(ttl_ms / 3_600_000)


class Case(unittest.TestCase):
    def setUp(self) -> None:
        client.delete_all(everything=True)


class Entries(Case):
    def test_values_keep_their_types(self) -> None:
        for value in (None, True, 0, -7, 2**63 - 1, 2**63, 10**5000, 1.5, "12", b"12", "", "Pune पुणे", {"a": [1, {2}]},
                      http.HTTPStatus.OK, datetime.date(2030, 1, 2), bytes(2 << 20)):
            cache.set("k", value)
            found = cache.get("k", "missing")
            self.assertEqual((type(found), found), (type(value), value))
            self.assertEqual(cache.get_many(["k"]), {"k": value})
            self.assertIn("k", cache)

    def test_a_missing_key(self) -> None:
        self.assertEqual(cache.get("k", "default"), "default")
        for call in cache.has_key, cache.delete, cache.touch, lambda key: cache.replace(key, 1):
            self.assertIs(call("k"), False)
        for delta in 1, 0.5:
            self.assertRaises(ValueError, cache.incr, "k", delta)
        self.assertEqual(client.count(), 0)

    def test_every_write_sets_the_expiry(self) -> None:
        hourly = make_cache(TIMEOUT=3600)
        for timeout, hours in ((), 1), ((7200.5,), 2), ((None,), None), ((float("inf"),), 36525 * 24):
            hourly.set("set", 1, *timeout)
            hourly.set_many({"many": 1}, *timeout)
            hourly.set("touch", 1, 36_000)
            self.assertIs(hourly.touch("touch", *timeout), True)
            self.assertIs(hourly.add("add", 1, *timeout), True)
            self.assertEqual([hours_left(key) for key in ("set", "many", "touch", "add")], [hours] * 4)
            self.assertIs(hourly.delete("add"), True)

    def test_a_timeout_of_zero_or_less_expires_at_once(self) -> None:
        for timeout in 0, -1:
            cache.set_many(dict.fromkeys(["set", "many", "touch", "replace", "kept"], 1))
            cache.set("set", 2, timeout)
            cache.set_many({"many": 2}, timeout)
            self.assertEqual([cache.touch("touch", timeout), cache.replace("replace", 2, timeout), cache.add("new", 2, timeout),
                              cache.add("kept", 2, timeout)], [True, True, True, False])
            self.assertEqual([(item.key, item.value) for item in client.scan()], [(b"django/:1:kept", b"1")])

    def test_touch_does_not_revive_an_expired_entry(self) -> None:
        cache.set("k", 1, 1e-6)
        while "k" in cache:
            time.sleep(0.01)
        self.assertIs(cache.touch("k", None), False)
        self.assertIs(cache.add("k", 2), True)

    def test_one_of_many_adds_wins(self) -> None:
        with ThreadPoolExecutor(8) as pool:
            added = list(pool.map(lambda number: cache.add("k", number), range(16)))
        self.assertEqual(added, [number == cache.get("k") for number in range(16)])

    def test_increments_are_atomic_and_keep_the_expiry(self) -> None:
        for first, delta in (0, 1), (2**63 - 5, 1), (0, 0.5), (decimal.Decimal("0.1"), -2):
            cache.set("k", first, 7200)
            with ThreadPoolExecutor(4) as pool:
                sums = set(pool.map(lambda _: cache.incr("k", delta), range(16)))
            self.assertEqual(sums, {first + count * delta for count in range(1, 17)})
            self.assertEqual((cache.decr("k", 16 * delta), hours_left("k")), (first, 2))
        cache.set("k", "12")
        self.assertRaises(TypeError, cache.incr, "k")

    def test_many_keys(self) -> None:
        for entries in {}, {number: str(number) for number in range(1500)}:
            self.assertEqual(cache.set_many(entries), [])
            self.assertEqual(cache.get_many(iter([*entries, "missing"])), entries)
            cache.delete_many(iter(entries))
            self.assertEqual(client.count(), 0)

    def test_versions_are_separate(self) -> None:
        cache.set("k", "first")
        self.assertEqual(cache.get_or_set("k", lambda: "second", version=2), "second")
        self.assertEqual(cache.incr_version("k", version=2), 3)
        self.assertEqual([cache.get("k", version=version) for version in (1, 2, 3)], ["first", None, "second"])

    def test_any_key_works(self) -> None:
        keys = ["", "a b\n\0", "\udc80", "é" * 300, *("k" * length for length in range(465, 475)), "k" * 5000 + "a", "k" * 5000 + "b"]
        with self.assertWarns(CacheKeyWarning):
            cache.set_many({key: key for key in keys})
            self.assertEqual([cache.get(key) for key in keys], keys)
        cache.clear()
        self.assertEqual(client.count(), 0)

    def test_a_cached_page_is_rendered_once(self) -> None:
        texts = iter(["first", "second"])
        view = cache_page(3600)(lambda _: HttpResponse(next(texts)))
        self.assertEqual([view(RequestFactory().get("/")).content for _ in range(2)], [b"first"] * 2)

    @unittest.skipIf(django.VERSION < (4, 0), "Django has no async cache methods")
    def test_async_increments_are_atomic_too(self) -> None:
        async def run() -> None:
            await cache.aset_many({"up": 0, "down": 0})
            await asyncio.gather(*(call for _ in range(10) for call in (cache.aincr("up"), cache.adecr("down"))))
            self.assertEqual(await cache.aget_many(["up", "down"]), {"up": 10, "down": -10})
            await cache.adelete_many(["up"])
            self.assertEqual([await cache.ahas_key("up"), await cache.ahas_key("down")], [False, True])
        asyncio.run(run())


class Settings(Case):
    def test_clear_deletes_only_its_own_entries(self) -> None:
        caches = [cache, *(make_cache(KEY_PREFIX=name) for name in ("shop", "shop2", "shop:1", "shop/eu")), make_cache(prefix="django/shop/"),
                  make_cache(KEY_PREFIX="custom", KEY_FUNCTION=lambda key, _, version: f"{key}@{version}")]
        client.put_many({"django": "", "django/other": "", "k@1": ""})
        for cleared in caches:
            for each in caches:
                each.set("k", 1)
                each.set("k", 2, version=2)
            cleared.clear()
            self.assertEqual([each for each in caches if "k" not in each], [cleared])
            self.assertEqual(client.count(), 3 + 2 * (len(caches) - 1))

    def test_another_serializer_unpickles_nothing(self) -> None:
        json_cache = make_cache(KEY_PREFIX="shop", serializer="django.core.signing.JSONSerializer")
        json_cache.set("k", {"a": "1"})
        self.assertEqual((client.get("django/shop:1:k"), json_cache.get("k")), (b'{"a":"1"}', {"a": "1"}))
        make_cache(KEY_PREFIX="shop").set("k", "pickled")
        self.assertRaises(ValueError, json_cache.get, "k")

    def test_the_serializer_can_be_the_name_of_a_module(self) -> None:
        make_cache(serializer="json").set("k", ["a"])
        self.assertEqual(client.get("django/:1:k"), b'["a"]')

    def test_equal_settings_share_a_client_that_outlives_the_request(self) -> None:
        nodes = os.environ["DISTRIKV_NODES"].split(",")
        with ThreadPoolExecutor(3) as pool:
            [shared] = set(pool.map(lambda location: make_cache(location).client, [nodes, ",".join(nodes), ";".join(nodes)]))
        make_cache(nodes).close()
        self.assertIsNone(shared.get("k"))
        self.assertIsNot(make_cache(nodes, ack="local").client, shared)

    def test_wrong_options_are_named(self) -> None:
        for name, value in ("prefix", ""), ("prefix", "shop"), ("prefix", None), ("KEY_PREFIX", "k" * 450), ("pool_size", 5), ("serializer", None):
            with self.assertRaisesRegex(ImproperlyConfigured, name):
                make_cache(**{name: value})
        with override_settings(CACHES={"default": {"BACKEND": "django.core.cache.backends.locmem.LocMemCache"}}):
            self.assertRaisesRegex(ImproperlyConfigured, "SESSION_CACHE_ALIAS", SessionStore)


class OwnClient(Case):
    """Applications patch or replace `cache.client`, for tracing and in their tests."""

    CALLS = (("put", "set", "k", 1), ("put", "add", "k", 1), ("put", "replace", "k", 1), ("get", "get", "k"), ("get", "get_if_readable", "k"),
             ("exists", "has_key", "k"), ("exists", "add", "k", 1, 0), ("touch", "touch", "k"), ("increment", "decr", "k"),
             ("transact", "incr", "k", 0.5), ("put_many", "set_many", {"k": 1}), ("get_many", "get_many", ["k"]), ("delete", "delete", "k"),
             ("delete", "set", "k", 1, 0), ("delete", "touch", "k", 0), ("delete_many", "delete_many", ["k"]),
             ("delete_many", "set_many", {"k": 1}, 0), ("delete_all", "clear"))

    def test_every_method_calls_it(self) -> None:
        for each in make_cache(), make_cache(ignore_outages=True), make_cache(ignore_outages=True, timeout=None):
            for used, name, *arguments in self.CALLS:
                replacement = mock.Mock(spec=distrikv.Client, **{f"{used}.side_effect": ZeroDivisionError})
                for patch in mock.patch.object(each.client, used, side_effect=ZeroDivisionError), mock.patch.object(Cache, "client", replacement):
                    with self.subTest(name, used=used), patch:
                        self.assertRaises(ZeroDivisionError, getattr(each, name), *arguments)

    def test_set_many_needs_no_result_from_it(self) -> None:
        with mock.patch.object(cache.client, "put_many", return_value=None):
            self.assertEqual(cache.set_many({"k": 1}), [])

    def test_a_mock_can_play_an_outage(self) -> None:
        down = mock.Mock(spec=distrikv.Client, **{"get.side_effect": [distrikv.Unavailable("down"), b"7"]})
        with mock.patch.object(Cache, "client", down), self.assertLogs("distrikv", "WARNING"):
            self.assertEqual([make_cache(ignore_outages=True).get("k") for _ in range(2)], [None, 7])

    def test_an_add_that_expires_at_once_asks_has_key(self) -> None:
        with mock.patch.object(Cache, "has_key", return_value=True):
            self.assertIs(cache.add("k", 1, 0), False)


class Sessions(Case):
    def setUp(self) -> None:
        super().setUp()
        self.session = SessionStore()
        self.session["user"] = "ada"
        self.session.save()
        self.key = self.session.session_key

    def test_errors_and_the_hook_do_not_show_a_sessions_id(self) -> None:
        class OwnKeys(SessionStore):
            cache_key_prefix = "own/"
        calls: list[distrikv.CallInfo] = []
        silent = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        down = {**BACKEND, "LOCATION": f"127.0.0.1:{silent.getsockname()[1]}", "OPTIONS": {"timeout": 0.05, "on_call": calls.append}}
        with override_settings(CACHES={"default": down}):
            for store in SessionStore, OwnKeys, DjangoStore:
                for call in store().exists, store().delete, lambda key: store(key).save(must_create=True):
                    self.assertRaisesRegex(distrikv.Unavailable, r'^\w+ "django/:\(hidden\)": ', call, self.key)
            for call in caches["default"].get_many, caches["default"].set_many, caches["default"].delete_many:
                self.assertRaisesRegex(distrikv.DistriKVError, r'^\w+ "django/:\(hidden\)": ', call, {self.session.cache_key: 1})
        self.assertEqual([(call.key, call.error.key) for call in calls], [("django/:(hidden)",) * 2] * 12)
        self.assertNotIn(self.key, repr(calls))

    def test_both_engines_share_sessions(self) -> None:
        other = DjangoStore(self.key)
        other["user"] += " lovelace"
        other.save()
        self.assertEqual(SessionStore(self.key)["user"], "ada lovelace")

    def test_clear_deletes_all_but_the_sessions(self) -> None:
        entries = ["a", "django.contrib.sessions.cach", "django.contrib.sessions.cached_db" + self.key, "django.contrib.sessions.cacho", "z"]
        own_keys = {**BACKEND, "KEY_FUNCTION": lambda key, prefix, version: f"{prefix}/{key}@{version}"}
        for alias, backends in (("default", {"default": BACKEND}), ("default", {"default": own_keys}),
                                ("sessions", {"default": {**BACKEND, "VERSION": 2}, "sessions": BACKEND})):
            client.delete_all(everything=True)
            with override_settings(CACHES=backends, SESSION_CACHE_ALIAS=alias):
                session = SessionStore()
                session["user"] = "ada"
                session.save()
                for version in 1, 2:
                    cache.set_many(dict.fromkeys(entries, 1), version=version)
                cache.clear()
                self.assertEqual((client.count(), SessionStore(session.session_key).get("user")), (1, "ada"))

    def test_clearing_their_own_cache_deletes_the_sessions(self) -> None:
        own = {**BACKEND, "KEY_PREFIX": "sessions"}
        with override_settings(CACHES={"default": BACKEND, "sessions": own}, SESSION_CACHE_ALIAS="sessions"):
            session = SessionStore()
            session.create()
            caches["sessions"].clear()
            self.assertFalse(session.exists(session.session_key))

    def test_a_save_sets_the_expiry(self) -> None:
        self.assertEqual(hours_left(self.session.cache_key), 14 * 24)
        self.session.set_expiry(7200)
        self.session.save()
        self.assertEqual(hours_left(self.session.cache_key), 2)

    def test_a_distant_expiry_is_not_taken_for_a_timestamp(self) -> None:
        year = 365 * 24 * 3600
        for session in (self.session, SessionStore(), DjangoStore()):
            session.set_expiry(73 * year)
            session.save()
            self.assertEqual(hours_left(session.cache_key), 50 * 365 * 24)
        self.assertRaises(ValueError, cache.set, "entry", 1, 73 * year)

    def test_a_save_does_not_undo_a_concurrent_logout(self) -> None:
        def log_out() -> int:
            SessionStore(self.key).flush()
            return 3600
        with mock.patch.object(self.session, "get_expiry_age", log_out):  # the last call before the write
            self.assertRaises(UpdateError, self.session.save)
        self.assertEqual(client.count(), 0)

    def test_an_outage_logs_nobody_out(self) -> None:
        request = RequestFactory().get("/", HTTP_COOKIE=f"sessionid={self.key}")
        site = SessionMiddleware(convert_exception_to_response(lambda request: HttpResponse(request.session.get("user"))))
        with override_settings(CACHES={"default": {**BACKEND, "LOCATION": os.environ["UNUSED_ADDRESS"], "OPTIONS": {"timeout": 0.1}}}):
            response = site(request)
            self.assertRaises(distrikv.Unavailable, asyncio.run, SessionStore(self.key).aload())
        self.assertEqual((response.status_code, response.cookies), (500, {}))
        self.assertEqual(site(request).content, b"ada")

    def test_a_cache_that_ignores_outages_does_not_hide_those_of_sessions(self) -> None:
        class OwnKeys(SessionStore):
            cache_key_prefix = "own"
        options = {"timeout": 0.1, "ignore_outages": True}
        with override_settings(CACHES={"default": {**BACKEND, "LOCATION": os.environ["UNUSED_ADDRESS"], "OPTIONS": options}}):
            with self.assertLogs("distrikv", "WARNING"):
                self.assertEqual(cache.get_or_set("k", "computed"), "computed")
            for call in SessionStore(self.key).load, SessionStore().create, OwnKeys(self.key).delete, DjangoStore(self.key).delete:
                self.assertRaises(distrikv.Unavailable, call)

    def test_a_wrong_option_logs_nobody_out(self) -> None:
        site = SessionMiddleware(convert_exception_to_response(lambda request: HttpResponse(request.session.get("user"))))
        for options in {"timeout": "5"}, {"ack": "all"}:
            with override_settings(CACHES={"default": {**BACKEND, "OPTIONS": options}}):
                response = site(RequestFactory().get("/", HTTP_COOKIE=f"sessionid={self.key}"))
            self.assertEqual((response.status_code, response.cookies), (500, {}))

    def test_an_unknown_or_unreadable_session_gets_a_new_key(self) -> None:
        client.put(f"django/:1:{self.session.cache_key}", "no pickle")
        for key in self.key, "unknown-session", "k" * 4000:
            with warnings.catch_warnings(action="ignore", category=CacheKeyWarning):
                session = SessionStore(key)
                self.assertEqual(session.setdefault("user", "new"), "new")
            asyncio.run(session.asave())
            self.assertNotEqual(session.session_key, key)
            self.assertEqual(SessionStore(session.session_key)["user"], "new")


if __name__ == "__main__":
    unittest.main()

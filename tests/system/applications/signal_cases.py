"""The Python client under real signals. test_python_signals.py runs this with each Python, against DISTRIKV_NODES.

DISTRIKV_SEED chooses the calls and the delays of the signals, and DISTRIKV_ROUNDS multiplies their number."""

import contextlib
import faulthandler
import gc
import inspect
import os
import random
import signal
import sys
import threading
import time
import unittest
import warnings
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import distrikv

PATIENCE_S = 60
ROUNDS = int(os.environ.get("DISTRIKV_ROUNDS", "1"))
HOUR = 3600


class SoftLimit(Exception):
    """As in Celery, it is an ordinary Exception."""


def raise_soft_limit(*_: object) -> None:
    raise SoftLimit


def renewal_threads() -> list[threading.Thread]:
    return [thread for thread in threading.enumerate() if thread.name == "distrikv-leases"]


class Case(unittest.TestCase):
    def setUp(self) -> None:
        faulthandler.dump_traceback_later(3 * PATIENCE_S * ROUNDS, exit=True)
        warnings.simplefilter("ignore")  # of coroutines and sockets that an interrupt has left to the garbage collector
        self.choice = random.Random(int(os.environ.get("DISTRIKV_SEED", "1")))
        self.pool = self.enterContext(ThreadPoolExecutor(1))
        self.client = self.enterContext(distrikv.Client(timeout=PATIENCE_S, exactly_once=True))
        self.pool.submit(self.client.delete_all, everything=True).result()
        errors: list[str] = []
        sys.unraisablehook = threading.excepthook = lambda one: one.exc_type is SoftLimit or errors.append(repr(one))
        self.addCleanup(self.assertEqual, errors, [])
        signal.signal(signal.SIGALRM, raise_soft_limit)

    def new_key(self) -> str:
        return f"key/{self.choice.getrandbits(64)}"

    def interrupt(self, work: Callable[[], object], times: int, check: Callable[[], object]) -> None:
        """Repeats the work until it was interrupted so many times. The delays adapt to how long it takes."""
        longest, left = 0.001, times * ROUNDS
        while left:
            try:
                signal.setitimer(signal.ITIMER_REAL, self.choice.uniform(1e-6, longest))
                work()
                signal.setitimer(signal.ITIMER_REAL, 0)
                longest = max(0.8 * longest, 1e-5)
                continue
            except SoftLimit:
                longest, left = 1.1 * longest, left - 1
            check()

    def check_other_thread(self) -> None:
        self.assertIsNone(self.pool.submit(self.client.get, "none").result(PATIENCE_S))

    def check_nothing_is_renewed(self) -> None:
        self.check_other_thread()
        until = time.monotonic() + PATIENCE_S
        while threads := renewal_threads():
            self.assertLess(time.monotonic(), until, "a lease is still renewed")
            with contextlib.suppress(RuntimeError):  # it is about to start
                threads[0].join(0.2)
            if threads[0].is_alive():
                gc.collect()


class RandomPoints(Case):
    def test_gets_leave_the_client_to_other_threads(self) -> None:
        self.client.put_many({"a": "a", "b": "b"})

        def read() -> None:
            key = self.choice.choice([b"a", b"b"])
            self.assertEqual(self.client.get(key, self.choice.random() < 0.3), key)
            self.client.topology()
        self.interrupt(read, 1000, self.check_other_thread)

    def test_a_write_takes_effect_at_most_once(self) -> None:
        done: list[str] = []

        def write() -> None:
            self.client.increment(key := self.new_key())
            done.append(key)
        self.interrupt(write, 150, self.check_other_thread)
        self.assertEqual({*self.client.get_many(done), *(item.value for item in self.client.scan())}, {b"1"})

    def test_a_block_leaves_no_renewed_lock(self) -> None:
        def hold() -> None:
            with self.client.locking(self.new_key(), ttl=HOUR) as lock:
                lock.on_lost(lock.held)  # the background thread now refers to the lock
                lock.update("v")
        self.interrupt(hold, 120, self.check_nothing_is_renewed)

    def test_a_client_that_was_connecting_works_and_closes(self) -> None:
        def replace_client() -> None:
            self.check_other_thread()
            self.client.close()
            self.client = self.enterContext(distrikv.Client(timeout=PATIENCE_S))

        def connect() -> None:
            self.client.get("none")
            signal.setitimer(signal.ITIMER_REAL, 0)
            replace_client()
        self.interrupt(connect, 40, replace_client)


class ChosenPoints(Case):
    EDGES = (("_Context.__enter__", "call"), ("_Context.__enter__", "return"), ("_Context.__exit__", "call"))

    def signal_in(self, function: str, event: str = "call") -> None:
        def profile(frame, seen, _) -> None:
            if (frame.f_code.co_qualname, seen) == (function, event):
                sys.setprofile(None)
                signal.raise_signal(signal.SIGALRM)
        sys.setprofile(profile)

    def test_the_edges_of_a_block_leave_no_renewed_lock(self) -> None:
        inner = [("Holding.untie", "return"), ("Holding.enter", "call"), ("Holding.end", "call")]
        outer = [*self.EDGES, ("Scope.__enter__", "return"), ("Scope.__exit__", "call")]
        for take, points in (self.client.lock, inner), (self.client.locking, inner + outer):
            for point in points:
                self.signal_in(*point)
                with self.assertRaises(SoftLimit), take(self.new_key(), ttl=HOUR):
                    pass
                self.check_nothing_is_renewed()

    def test_a_connection_that_never_got_an_owner_does_not_stop_the_client(self) -> None:
        for function in 50 * ("Dialer._try_next", "Connection.__init__"):  # it is a race with libzmq's thread
            with distrikv.Client(timeout=PATIENCE_S) as client:
                self.signal_in(function, "return")
                self.assertRaises(SoftLimit, client.get, "none")
                self.assertIsNone(client.get("none"))

    def test_a_plain_lock_that_stays_held_at_an_edge_gives_a_warning(self) -> None:
        until = time.monotonic() + PATIENCE_S
        with self.assertLogs("distrikv", "WARNING") as logs:
            for point in self.EDGES:
                self.signal_in(*point)
                with self.assertRaises(SoftLimit), self.client.lock(self.new_key(), ttl=10):
                    pass
            gc.collect()
            while len(logs.output) < len(self.EDGES) and time.monotonic() < until:
                time.sleep(0.05)
        self.assertEqual(["stays held" in line for line in logs.output], [True] * len(self.EDGES))
        self.assertEqual(self.client.count(), len(self.EDGES))

    def test_a_lock_that_was_not_entered_is_renewed_without_a_reference(self) -> None:
        state = self.client.lock("lock", ttl=HOUR)._holding.state
        gc.collect()
        self.assertEqual((state.loss(), len(renewal_threads())), (None, 1))

    def test_other_threads_time_out_behind_a_handler_that_blocks(self) -> None:
        client, outcomes, began, blocked = self.client, [], threading.Event(), threading.Event()
        running = self.pool.submit(client.transact, lambda _: began.set() or blocked.wait(PATIENCE_S))
        began.wait(PATIENCE_S)

        def block(*_: object) -> None:
            with mock.patch.object(client._network, "timeout", 0.1), ThreadPoolExecutor() as pool:
                blocked.set()
                many = pool.submit(client.put_many, {"k": "v"})
                get, batch = pool.submit(client.get, "k"), pool.submit(client.execute, [distrikv.put("k", "v")])
                outcomes.extend(one.code for one in (running.exception(PATIENCE_S), get.exception(PATIENCE_S), *batch.result(PATIENCE_S)))
                outcomes.append(many.exception(PATIENCE_S).errors[b"k"].code)
        signal.signal(signal.SIGALRM, block)
        self.signal_in("Connection.try_send")
        client.put("other", "v")
        self.assertEqual(outcomes, [distrikv.UnknownOutcome.code, *[distrikv.Unavailable.code] * 3])
        self.assertEqual((client.get("k"), client._network._orphans), (None, []))


class Mocks(unittest.TestCase):
    """It is here because only the newer Python's mock looks behind a wrapper."""

    def test_only_the_asynchronous_client_has_coroutines(self) -> None:
        self.assertNotIsInstance(mock.Mock(spec=distrikv.Client).put, mock.AsyncMock)
        self.assertIsInstance(mock.Mock(spec=distrikv.AsyncClient).put, mock.AsyncMock)
        client = mock.create_autospec(distrikv.Client, instance=True)
        self.assertFalse(inspect.isawaitable(client.put("k", "v")))
        self.assertRaises(TypeError, client.put, "k")


if __name__ == "__main__":
    unittest.main()

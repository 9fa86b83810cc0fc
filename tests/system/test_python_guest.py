"""The Python client as a guest in an application's process: forks, file locks, threads and gevent."""

import fcntl
import subprocess
import sys
import textwrap
import threading
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import distrikv
from nodes import PATIENCE_S, ROOT, eventually
from system_test import SystemTest


class GuestTest(SystemTest):
    def setUp(self) -> None:
        self.nodes = self.cluster({"s1": ["a"], "s2": ["a"]}, ["a"])
        self.client = self.enterContext(distrikv.Client(self.nodes.rpc("a"), PATIENCE_S))

    def program(self, text: str, first: str = "") -> str:
        """The output of a program that has a `client`. It must print no warning."""
        start = f"{first}\nimport distrikv\nclient = distrikv.Client({self.nodes.rpc('a')!r}, 20, exactly_once=True)\n"
        path = f"import sys; sys.path[:0] = {[distrikv.__path__[0] + '/..', str(ROOT / 'tests/gateway/python')]}\n"
        done = subprocess.run([sys.executable, "-c", path + start + textwrap.dedent(text)], capture_output=True, text=True,
                              timeout=2 * PATIENCE_S, check=False)
        self.assertEqual((done.returncode, done.stderr), (0, ""))
        return done.stdout.strip()


class Forks(GuestTest):
    def test_children_of_a_fork_in_c_count_every_increment(self) -> None:
        self.assertEqual(self.program("""
            from forked import fork_in_c, in_child
            for _ in "unused", "connected":
                for _ in range(2):
                    print(in_child(lambda: client.increment("n"), fork_in_c))
                print(client.increment("n"))
            print(in_child(client.count, fork_in_c), in_child(client.close, fork_in_c), client.increment("n"))
            """).split(), [*"123456", "1", "None", "7"])

    def test_a_child_does_not_repeat_a_write_whose_number_the_parent_may_release(self) -> None:
        self.assertEqual(self.program("""
            from forked import fork_in_c, in_child
            pending = client.submit([distrikv.increment("n")])
            print(in_child(lambda: pending.result()[0].code, fork_in_c), pending.result()[0].value)
            """), f"{distrikv.UnknownOutcome.code} b'1'")


class Descriptors(GuestTest):
    def test_a_slow_call_keeps_the_programs_file_locks(self) -> None:
        with open(self.nodes.folder / "locked", "w") as file, distrikv.Client(self.nodes.rpc("a"), 2) as client:
            fcntl.lockf(file, fcntl.LOCK_EX)
            client.get("k")
            self.nodes.freeze("a")
            self.assertRaises(distrikv.UnknownOutcome, client.put, "k", "v")
            self.assertEqual(self.program(f"""
                import fcntl
                try:
                    fcntl.lockf(open({file.name!r}, "w"), fcntl.LOCK_EX | fcntl.LOCK_NB)
                except BlockingIOError:
                    print("locked")
                """), "locked")

    def test_close_leaves_no_descriptor_open(self) -> None:
        self.assertEqual(self.program("""
            import os
            before = os.listdir("/proc/self/fd")
            with client, client.lock("lock"), client.watch() as events:
                next(events)
            print(os.listdir("/proc/self/fd") == before)
            """), "True")


class Threads(GuestTest):
    def setUp(self) -> None:
        self.pool = self.enterContext(ThreadPoolExecutor(8))
        super().setUp()

    def test_threads_share_a_client_for_every_kind_of_call(self) -> None:
        client = self.client
        # Without the periodic check of a slow call, a lost wakeup ends in a timeout.
        self.enterContext(mock.patch.object(distrikv.rpc.call, "PATIENCE", PATIENCE_S))

        def work(number: int) -> None:
            own = f"own/{number}"
            for turn in range(10):
                client.increment("sum/counter")
                client.transact(lambda txn: txn.put("sum/txn", str(int(txn.get("sum/txn") or 0) + 1)))
                with client.lock("lock"):
                    client.put("sum/locked", str(int(client.get("sum/locked") or 0) + 1))
                pending = [client.submit([distrikv.increment(own)]) for _ in range(3)]
                self.assertEqual([int(one.result()[0].value) - 3 * turn for one in pending], [1, 2, 3])
                self.assertEqual(client.get_many(item.key for item in client.scan(own)), [b"%d" % (3 * turn + 3)])
        list(self.pool.map(work, range(8)))
        self.assertEqual([item.value for item in client.scan("sum/")], [b"80"] * 3)

    def test_waits_and_the_applications_code_hold_up_no_other_thread(self) -> None:
        client, barrier = self.client, threading.Barrier(4, timeout=PATIENCE_S)
        waits = [self.pool.submit(wait, "k", timeout=PATIENCE_S) for wait in (client.wait, client.wait_prefix)]
        calls = [self.pool.submit(client.transact, lambda _: barrier.wait()),
                 self.pool.submit(client.get_many, (str(barrier.wait()) for _ in "1")),
                 self.pool.submit(client.put_many, ((str(barrier.wait()), "v") for _ in "1"))]
        eventually(lambda: barrier.n_waiting == 3, "all are in the application's code")
        client.put("k", "v")
        barrier.wait()
        self.assertEqual([call.exception() for call in calls], [None] * 3)
        self.assertEqual((waits[0].result().value, waits[1].result().items[0].value), (b"v", b"v"))

    def test_close_ends_the_calls_of_other_threads(self) -> None:
        client = self.client
        client.put("k", "v")
        self.nodes.freeze("a")
        calls = [self.pool.submit(client.put, "k", "w"), self.pool.submit(client.get, "k"), self.pool.submit(client.wait_prefix, "p")]
        eventually(lambda: len({one for one in list(client._network.askers.values()) if isinstance(one, distrikv.rpc.call.Call)}) == 2,
                   "both are sent")
        client.close()
        self.assertEqual([type(call.exception(PATIENCE_S)) for call in calls],
                         [distrikv.UnknownOutcome, distrikv.Unavailable, distrikv.ClientClosed])

    def test_another_thread_closes_a_watch(self) -> None:
        watches = [self.client.watch(reconnect_timeout=None) for _ in range(3)]
        self.assertEqual([next(watch).kind for watch in watches], ["open"] * 3)
        loops = [self.pool.submit(list, watch) for watch in watches]
        for watch, loop, fault in zip(watches, loops, (self.nodes.wait_ready, self.nodes.freeze, self.nodes.kill)):
            eventually(loop.running, "the loop waits")
            fault("a")
            watch.close()
            self.assertEqual((loop.result(PATIENCE_S), list(watch)), ([], []))

    def test_a_signal_handler_may_use_the_client_or_interrupt_it(self) -> None:
        self.assertEqual(self.program("""
            import signal
            def soon(handler):
                signal.signal(signal.SIGALRM, handler)
                signal.setitimer(signal.ITIMER_REAL, 0.3)
            client.get("k")
            soon(lambda *_: client.put("k", "v"))
            print(client.wait("k").value)
            try:
                soon(signal.default_int_handler)
                client.wait("none")
            except KeyboardInterrupt:
                print(client.get("k"))
            events = client.watch()
            next(events)
            soon(lambda *_: events.close())
            print(list(events))
            """).split(), ["b'v'", "b'v'", "[]"])

    def test_a_signal_at_any_point_of_a_call_loses_no_write(self) -> None:
        self.assertEqual(self.program("""
            import contextlib
            sums = [client.increment("n")]
            def interrupt():
                raise KeyboardInterrupt
            def signal_at(point, handler):
                points = iter(range(point, -10**9, -1))
                sys.setprofile(lambda frame, event, _: event == "call" and frame.f_code.co_name != "<genexpr>"
                               and next(points) == 0 and handler())
            for handler in lambda: sums.append(client.increment("n")), interrupt:
                for point in range(3, 50):
                    with contextlib.suppress(KeyboardInterrupt):
                        signal_at(point, handler)
                        sums.append(client.increment("n"))
                        sys.setprofile(None)
            print(len(sums) > 70, len(sums) - len(set(sums)), client.increment("n") > max(sums))
            """, "import warnings; warnings.filterwarnings('ignore', 'coroutine .* never awaited')"), "True 0 True")


class Gevent(GuestTest):
    PATCH = "import gevent.monkey; gevent.monkey.patch_all()"

    def test_waits_yield_and_no_event_loop_runs(self) -> None:
        self.assertEqual(self.program("""
            import asyncio
            def hold():
                with client.lock("lock", ttl=5) as lock:
                    gevent.sleep(3.2)  # longer than it is trusted without a renewal
                    print(lock.held(), asyncio._get_running_loop())
            events = client.watch("none")
            loop = gevent.spawn(list, events)
            gevent.joinall([gevent.spawn(hold) for _ in range(2)], raise_error=True)
            events.close()
            print(loop.get()[0].kind)
            """, self.PATCH).split(), ["True", "None", "True", "None", "open"])

    def test_a_timeout_while_the_renewals_start_leaves_no_thread(self) -> None:
        self.assertEqual(self.program("""
            import threading
            caller, start = gevent.getcurrent(), threading.Thread.start
            def start_and_time_out(thread):
                gevent.get_hub().loop.run_callback(caller.throw, gevent.Timeout())
                start(thread)
            threading.Thread.start = start_and_time_out
            for _ in range(3):
                try:
                    client.lock("lock")
                except gevent.Timeout:
                    print("timeout")
            threading.Thread.start = start
            with client.lock("lock"):
                client.get("k")
                print(sum(thread.name == "distrikv-leases" for thread in threading.enumerate()))
            """, self.PATCH).split(), [*["timeout"] * 3, "1"])

    def test_a_greenlet_may_close_a_connection_that_another_is_about_to_poll(self) -> None:
        self.assertEqual(self.program("""
            import gevent.monkey, gevent.util
            client.put("k", "v")
            gevent.setswitchinterval(60)  # all three run in one turn of the loop
            waiter = gevent.spawn(gevent.util.wrap_errors(Exception, client.wait), "missing")
            gevent.joinall([waiter, gevent.spawn(client.close), gevent.spawn(gevent.monkey.get_original("time", "sleep"), 0.3)])
            print("closed" in str(waiter.value))
            """, self.PATCH), "True")

    def test_many_greenlets_need_few_descriptors_and_survive_a_killed_one(self) -> None:
        self.assertEqual(self.program("""
            import resource
            resource.setrlimit(resource.RLIMIT_NOFILE, (64, 64))
            first, second = (gevent.spawn(client.wait, "done") for _ in range(2))
            counters = gevent.joinall([gevent.spawn(client.increment, "n") for _ in range(1500)], raise_error=True)
            first.kill()
            client.put("done", "yes")
            print(sorted(one.value for one in counters) == list(range(1, 1501)), second.get().value)
            """, self.PATCH), "True b'yes'")

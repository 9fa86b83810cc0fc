"""The job queue of the Python package."""

import asyncio
import concurrent.futures
import contextlib
import contextvars
import http.server
import os
import re
import signal
import socket
import sqlite3
import subprocess
import sys
import threading
import time
import urllib.parse
from unittest import mock

import distrikv
import freezegun
from distrikv.http import watch_requests
from distrikv.jobs import queue_requests, worker_requests
from nodes import PATIENCE_S, ROOT, eventually
from system_test import SystemTest

ONE_NODE = {"shards": {"s1": ["a"], "s2": ["a"]}, "keepers": ["a"]}
EMPTY = distrikv.QueueCounts(0, 0, 0, 0)
WORKER = """
import os, sys, distrikv

def handle(job):
    print("began", flush=True)
    sys.stdin.readline()
    if os.fork() == 0:
        print("child", queue.counts().held, flush=True)
        os._exit(0)
    os.wait()

queue = distrikv.Client(sys.argv[1], 60).queue("signals")
try:
    queue.work(handle, concurrency=3)
except KeyboardInterrupt:
    print("interrupted")
"""


class QueueTest(SystemTest):
    def client(self, nodes, timeout=PATIENCE_S, **options):
        return self.enterContext(distrikv.Client([nodes.rpc(node) for node in nodes.hosts], timeout, **options))

    @contextlib.contextmanager
    def working(self, queue, handler, **options):
        """Runs a worker during the block, and then stops it."""
        stop = threading.Event()
        with concurrent.futures.ThreadPoolExecutor() as pool:
            work = pool.submit(queue.work, handler, stop=stop, **options)
            try:
                yield work
            finally:
                stop.set()
            work.result(PATIENCE_S)

    def wait_until_empty(self, queue):
        eventually(lambda: queue.counts() == EMPTY, "the queue is empty")


async def until(condition):
    async with asyncio.timeout(PATIENCE_S):
        while not condition():
            await asyncio.sleep(0.01)


class BreakingProxy(http.server.BaseHTTPRequestHandler):
    """Forwards to node a, and answers in chunks. It breaks off in the middle of each job's first try."""

    protocol_version = "HTTP/1.1"

    def forward(self):
        reply = self.server.nodes.http("a", self.command, self.path)
        self.send_response_only(reply.status)
        for name in "X-Receipt", "X-Job-Id", "X-Try":
            self.send_header(name, reply.headers.get(name, ""))
        if reply.body:
            self.send_header("Transfer-Encoding", "chunked")
        self.end_headers()
        self.close_connection = reply.headers.get("X-Try") == "1"
        body = b"%x\r\n%s\r\n0\r\n\r\n" % (len(reply.body), reply.body) if reply.body else b""
        self.wfile.write(body[:len(body) // 2] if self.close_connection else body)

    do_GET = do_POST = forward


class OneNode(QueueTest):
    def setUp(self):
        self.nodes = self.cluster(**ONE_NODE)
        self.kv = self.client(self.nodes)
        self.queue = self.kv.queue("shop/mail")

    def run_async(self, test):
        async def main():
            async with distrikv.AsyncClient(self.nodes.rpc("a"), PATIENCE_S) as client:
                await test(client, client.queue("shop/mail"))
                self.assertEqual(asyncio.all_tasks(), {asyncio.current_task()})
        asyncio.run(main())

    def test_the_library_and_plain_http_share_jobs(self):
        for name in "mail", "shop/é ?#%+/../x.y", "/" + "x" * 399:
            queue, path = self.kv.queue(name), urllib.parse.quote(name)
            job_id = queue.add(b"\xff\0", content_type="text/plain; charset=latin-1")
            taken = self.nodes.http("a", "POST", f"/v1/take/{path}")
            self.assertEqual((taken.body, taken.headers["X-Job-Id"], taken.headers["Content-Type"]), (b"\xff\0", job_id, "text/plain; charset=latin-1"))
            self.kv.execute_atomically([distrikv.finish_job(taken.headers["X-Receipt"])])

            added = self.nodes.http("a", "POST", f"/v1/queues/{path}?delay=1ms", b"")
            job = queue.take(PATIENCE_S)
            self.assertEqual((job.id, job.value, job.content_type, job.try_number), (added.headers["X-Job-Id"], b"", None, 1))
            job.finish()
            job.finish()
            self.assertFalse(job.held())
        self.assertEqual(self.kv.count(), 0)

    def test_a_lone_worker_gets_jobs_in_order_on_one_connection(self):
        values, got = [b"%d" % number for number in range(50)], []
        results = self.kv.execute([distrikv.add_job("shop/mail", value) for value in values])
        with mock.patch.object(watch_requests, "get", wraps=watch_requests.get) as connect:
            with self.working(self.queue, lambda job: got.append((job.id.encode(), job.value))):
                eventually(lambda: len(got) == len(values), "all jobs have run")
        self.assertEqual((got, connect.call_count), ([(result.value, value) for result, value in zip(results, values)], 1))
        self.assertEqual(self.queue.counts(), EMPTY)

    def test_a_failing_job_is_set_aside_and_ends_no_worker(self):
        bad, other, errors = self.queue.add("bad", content_type="text/plain"), self.queue.add("bad too"), []
        self.queue.add("good")

        def handle(job):
            job.finish([distrikv.put("done", {b"good": "yes"}[job.value])])
        with self.working(self.queue, handle, tries=3, first_pause=0.02, on_error=lambda job, error: errors.append((job.id, job.try_number, type(error)))):
            eventually(lambda: self.queue.counts() == EMPTY._replace(dead=2), "both are set aside")
        self.assertEqual([error[1:] for error in errors if error[0] == bad], [(1, KeyError), (2, KeyError), (3, KeyError)])
        self.assertEqual(self.kv.get("done"), b"yes")
        self.assertCountEqual([(*job[:3], job.error.splitlines()[0], job.tries) for job in self.queue.dead()],
                              [(bad, b"bad", "text/plain", "KeyError: b'bad'", 3), (other, b"bad too", None, "KeyError: b'bad too'", 3)])
        self.assertEqual([self.queue.delete_dead(other), self.queue.revive(other), self.queue.revive(), self.queue.delete_dead()], [1, 0, 1, 0])

        with self.assertLogs("distrikv", "ERROR") as logs, self.working(self.queue, handle, first_pause=3600, longest_pause=3600):
            eventually(lambda: self.queue.counts().delayed, "it waits for its second try")
        self.assertIn(f"try 1 of job {bad}", logs.output[0])

    def test_queues_and_jobs_are_listed_paused_and_resumed(self):
        kind = 'text/plain; name="café"'
        held, ready = self.queue.add("held", content_type=kind), self.queue.add(b"\xff")
        delayed, other = self.queue.add("delayed", delay=3600), self.kv.queue("shop/é ?/x")
        other.add("job")
        self.kv.queue("top").add("job")
        job = self.queue.take(hold=600)
        self.queue.pause()
        self.assertEqual((job.content_type, self.queue.take(), self.queue.counts().paused), (kind, None, True))
        self.assertEqual([(one.id, one.value, one.content_type, one.tries, one.worker) for state in ("held", "ready", "delayed") for one in self.queue.jobs(state)],
                         [(held, b"held", kind, 1, f"{socket.gethostname()}:{os.getpid()}"), (ready, b"\xff", None, 0, None), (delayed, b"delayed", None, 0, None)])
        listed = self.kv.queues()
        self.assertEqual(({name: (*counts[:4], counts.paused) for name, counts in listed.queues.items()}, listed.incomplete),
                         ({"shop/mail": (1, 1, 1, 0, True), other.name: (1, 0, 0, 0, False), "top": (1, 0, 0, 0, False)}, None))
        self.assertEqual([list(self.kv.queues(folder).queues) for folder in ("shop/", "shop/é ?", "none/")], [["shop/mail", other.name], [other.name], []])

        async def test(client, queue):
            await queue.resume()
            await (await queue.take()).snooze()
            self.assertEqual([(one.id, one.tries) async for one in queue.jobs()], [(ready, 0)])
            await queue.pause()
            self.assertTrue((await client.queues("shop")).queues["shop/mail"].paused)
        self.run_async(test)

    def test_any_error_gives_a_dead_job_a_text(self):
        class Unprintable(distrikv.PermanentError):
            def __str__(self):
                raise ValueError

        def handle(job, depth=0):
            if depth < 200:  # a traceback that does not fit
                return (lambda: handle(job, depth + 1))()
            raise Unprintable() if job.value else distrikv.PermanentError("file \udcff")
        self.kv.execute([distrikv.add_job("shop/mail", value) for value in ("", "unprintable")])
        with self.working(self.queue, handle, on_error=lambda *_: None):
            eventually(lambda: self.queue.counts().dead == 2, "both are set aside")
        first, second = (job.error for job in self.queue.dead())
        self.assertRegex(first, r"(?s)\APermanentError: file \?\n.*raise Unprintable")
        self.assertRegex(second, r"\AUnprintable: ")

    def test_a_dead_jobs_error_names_its_cause_and_has_only_the_applications_frames(self):
        def handle(job):
            try:
                self.queue.revive(job)
            except TypeError as error:
                raise distrikv.PermanentError from error
        self.queue.add("")
        with self.working(self.queue, handle, on_error=lambda *_: None):
            eventually(lambda: self.queue.counts().dead, "it is set aside")
        (dead,) = self.queue.dead()
        self.assertRegex(dead.error, r"\APermanentError: TypeError: job_id must be a str, such as job.id, not Job\n")
        self.assertEqual(re.findall(r'File "(.*)", line', dead.error), [__file__] * 2)

    def test_none_is_not_all_dead_jobs(self):
        self.queue.add("")
        self.queue.take().set_aside()

        async def test(_, queue):
            for change in queue.revive, queue.delete_dead:
                with self.assertRaises(TypeError):
                    await change(None)
        self.run_async(test)
        for change in self.queue.revive, self.queue.delete_dead:
            self.assertRaises(TypeError, change, None)
        self.assertEqual(self.queue.counts().dead, 1)

    def test_each_job_and_the_worker_have_the_context_of_work(self):
        tenant, stop, in_handlers, in_hook = contextvars.ContextVar("tenant", default="none"), threading.Event(), [], set()

        def handle(job):
            in_handlers.append(tenant.get())
            tenant.set(job.id)
            if len(in_handlers) == 10:
                stop.set()

        def work():
            tenant.set("worker")
            client = self.client(self.nodes, on_call=lambda call: in_hook.add((call.operation, call.key, tenant.get())))
            client.queue(self.queue.name).work(handle, stop=stop)
        self.kv.execute([distrikv.add_job(self.queue.name, "")] * 10)
        contextvars.Context().run(work)
        self.assertEqual(in_handlers, ["worker"] * 10)
        self.assertEqual(in_hook, {(operation, self.queue.name, "worker") for operation in ("queue_take", "queue_finish")})

    def test_holds_are_extended_while_the_application_mocks_time(self):
        extensions, stop = threading.Semaphore(0), threading.Event()
        client = self.client(self.nodes, on_call=lambda call: call.operation == "queue" and not call.error and extensions.release())

        def handle(job):
            results.extend(extensions.acquire(timeout=PATIENCE_S) for _ in range(2))
            stop.set()
        results = []
        self.queue.add("")
        with freezegun.freeze_time("2020-01-01"), mock.patch("time.sleep", side_effect=AssertionError):
            client.queue(self.queue.name).work(handle, hold=0.6, stop=stop)
        self.assertEqual(results, [True, True])

    def test_handlers_that_end_together_share_a_request(self):
        """The requests that finish 200 jobs in 20 slots: about ten. The bound leaves room for threads that the system interrupts."""
        original, sizes = worker_requests.WorkerRequests.finish_and_take, []

        def finish_and_take(requests, receipts, count):
            sizes.append(len(receipts))
            return original(requests, receipts, count)
        self.enterContext(mock.patch.object(worker_requests.WorkerRequests, "finish_and_take", finish_and_take))

        async def test(_, queue):
            async def handle(job):
                pass
            work = asyncio.create_task(queue.work(handle, concurrency=20, stop=(stop := asyncio.Event())))
            await until(lambda: sum(sizes) == 400)
            stop.set()
            await work
        self.kv.execute([distrikv.add_job("shop/mail", "job")] * 200)
        with self.working(self.queue, lambda job: None, concurrency=20):
            self.wait_until_empty(self.queue)
        self.kv.execute([distrikv.add_job("shop/mail", "job")] * 200)
        self.run_async(test)
        self.assertEqual(self.queue.counts(), EMPTY)
        self.assertLess(len(sizes), 80, sizes)

    def test_a_lone_slot_keeps_its_thread_and_a_returned_cursor_is_a_success(self):
        own = threading.local()

        def handle(job):
            own.database = getattr(own, "database", None) or sqlite3.connect(":memory:")
            threads.add(threading.current_thread())
            return own.database.execute("select 1")
        threads = set()
        with self.working(self.queue, handle):
            for _ in range(5):
                self.queue.add("job")
                self.wait_until_empty(self.queue)
        self.assertEqual(len(threads), 1)

    def test_a_handlers_context_variables_reach_no_other_job(self):
        user, seen = contextvars.ContextVar("user"), []

        async def test(client, queue):
            async def handle(job):
                seen.append(user.get())
                user.set(job.id)
                if len(seen) == 3:
                    stop.set()
            user.set("caller")
            await client.execute([distrikv.add_job("shop/mail", "job")] * 3)
            await queue.work(handle, stop=(stop := asyncio.Event()))
        self.run_async(test)
        self.assertEqual(seen, ["caller"] * 3)

    def test_a_late_cancellation_of_a_handlers_task_ends_no_worker(self):
        errors = []

        async def test(client, queue):
            async def handle(job):
                asyncio.get_running_loop().call_soon(asyncio.current_task().cancel)
                raise KeyError(job.value)

            def on_error(_, error):
                errors.append(type(error))
                if len(errors) == 3:
                    stop.set()
            await client.execute([distrikv.add_job("shop/mail", "job")] * 3)
            await queue.work(handle, stop=(stop := asyncio.Event()), tries=1, on_error=on_error)
        self.run_async(test)
        self.assertEqual((errors, self.queue.counts().dead), ([KeyError] * 3, 3))

    def test_a_handlers_exit_ends_the_worker_and_uses_the_try(self):
        self.queue.add("job")
        self.assertRaises(SystemExit, self.queue.work, lambda job: sys.exit(3), first_pause=3600)
        self.assertEqual([job.tries for job in self.queue.jobs("delayed")], [1])

    def test_a_slow_job_keeps_its_hold(self):
        self.queue.add("slow")
        tries = []

        def handle(job):
            tries.append(job.try_number)
            time.sleep(3)
        with self.working(self.queue, handle, hold=1.5, concurrency=2):
            self.wait_until_empty(self.queue)
        self.assertEqual(tries, [1])

    def test_delayed_and_abandoned_jobs_start_ahead_of_a_backlog(self):
        """The backlog never ends, because each of its jobs adds another."""
        self.queue.add("abandoned")
        self.queue.take(hold=0.3)
        self.queue.add("delayed", delay=0.3)
        self.queue.add("next year", delay=365 * 86400)
        self.kv.execute([distrikv.add_job("shop/mail", "backlog")] * 20)
        seen = set()

        def handle(job):
            seen.add((job.value, job.try_number))
            job.finish([distrikv.add_job("shop/mail", "backlog")])
        with self.working(self.queue, handle):
            eventually(lambda: len(seen) == 3, "both have started")
        self.assertEqual(seen, {(b"abandoned", 2), (b"delayed", 1), (b"backlog", 1)})

    def test_an_ended_receipt_is_final(self):
        self.queue.add("job")
        late = self.queue.take(hold=0.1)
        newest, runs = self.queue.take(PATIENCE_S), []

        def work(txn, job):
            runs.append(txn.get("effects"))
            txn.add(distrikv.increment("effects"))
            txn.add(distrikv.finish_job(job))
            txn.add(distrikv.add_job("shop/next", "follow-up"))
            self.assertEqual(txn.scan("shop/{next}"), {})
        with self.assertRaises(distrikv.JobLost) as raised:
            self.kv.execute_atomically([distrikv.increment("effects"), distrikv.finish_job(late)])
        self.assertEqual(raised.exception.operation, 1)
        for step in late.finish, late.extend, late.give_back, late.snooze, late.set_aside:
            self.assertRaises(distrikv.JobLost, step)
        self.assertRaises(distrikv.JobLost, self.kv.transact, lambda txn: work(txn, late))
        self.assertEqual(len(runs), 1)

        with self.assertRaises(distrikv.ConditionFailed) as raised:
            newest.finish([distrikv.put("a", "1"), distrikv.check("effects", distrikv.if_exists())])
        self.assertEqual((type(raised.exception), raised.exception.operation, newest.held()), (distrikv.ConditionFailed, 1, True))
        self.kv.transact(lambda txn: work(txn, newest))
        self.assertEqual((self.kv.get("effects"), self.queue.counts(), self.kv.queue("shop/next").counts().ready), (b"1", EMPTY, 1))

    def test_a_handler_learns_that_its_job_is_lost(self):
        self.queue.add("job")
        errors = []

        def handle(job):
            self.nodes.http("a", "POST", f"/v1/receipts/{job.receipt}?delay=1h")
            self.assertEqual((job.cancelled.wait(PATIENCE_S), job.held(), job.stopping.is_set()), (True, False, False))
        with self.working(self.queue, handle, hold=0.6, on_error=lambda job, error: errors.append(type(error))):
            eventually(lambda: errors, "the loss is reported")
        self.assertEqual(errors, [distrikv.JobLost])

    def test_a_resent_add_brings_no_job_back(self):
        second = self.client(self.nodes)
        batch = [distrikv.increment("orders"), distrikv.add_job("shop/mail", "same"), distrikv.add_job("shop/mail", "same", delay=0.001)]
        lone, results = self.queue.add("lone", once="k1"), self.kv.execute_atomically(batch, once="k2")
        for _ in range(3):
            self.queue.take(PATIENCE_S).finish()
        self.assertEqual((second.queue("shop/mail").add("lone", once="k1"), second.execute_atomically(batch, once="k2")), (lone, results))
        self.assertEqual(self.nodes.http("a", "POST", "/v1/queues/shop/mail", b"lone", {"Idempotency-Key": "k1"}).headers["X-Job-Id"], lone)
        self.assertRaises(distrikv.Reused, self.queue.add, "another", once="k1")
        self.assertEqual((self.queue.counts(), self.kv.get("orders")), (EMPTY, b"1"))

    def test_a_proxy_that_breaks_off_shortens_no_job(self):
        proxy = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), BreakingProxy))
        proxy.nodes, value = self.nodes, os.urandom(200_000)
        threading.Thread(target=proxy.serve_forever, args=(0.01,)).start()
        self.addCleanup(proxy.shutdown)
        self.enterContext(mock.patch.object(queue_requests.QueueRequests, "_endpoints", return_value=[f"127.0.0.1:{proxy.server_port}"]))

        async def test(_, queue):
            await queue.add(value)
            job = await queue.take(PATIENCE_S, hold=0.1)
            self.assertEqual((job.try_number, job.value == value), (2, True))
            await job.give_back(3600)
        self.queue.add(value)
        job = self.queue.take(PATIENCE_S, hold=0.1)
        self.assertEqual((job.try_number, job.value == value), (2, True))
        job.give_back(3600)
        self.run_async(test)

    def test_bad_arguments_are_refused(self):
        for name in "", "shop/", "a{b}", "a\nb", "é" * 201:
            self.assertRaisesRegex(distrikv.BadRequest, "queue's name", self.kv.queue, name)
            self.assertRaisesRegex(distrikv.BadRequest, "queue's name", distrikv.add_job, name, "job")
        self.assertRaisesRegex(distrikv.TooLarge, "1 MiB", self.queue.add, bytes(2**20 + 1))
        self.assertRaisesRegex(distrikv.BadRequest, "invalid receipt", distrikv.finish_job, "bWFpbA.r.1-2.3-4")
        self.assertRaisesRegex(distrikv.BadRequest, "id", self.queue.delete_dead, "")
        self.assertRaisesRegex(ValueError, "delay", self.queue.add, "job", delay=-1)
        self.assertRaisesRegex(ValueError, "timestamp", self.queue.add, "job", delay=time.time() + 60)
        self.assertRaisesRegex(ValueError, "timestamp", distrikv.add_job, "mail", "job", delay=time.time() + 60)
        self.assertRaisesRegex(ValueError, r"dead\(\)", self.queue.jobs, "dead")
        for option, value in ("hold", 0.05), ("tries", 0), ("concurrency", 0), ("first_pause", float("nan")), ("time_limit", 0), ("grace_period", -1):
            self.assertRaisesRegex(ValueError, option, self.queue.work, print, **{option: value})
        self.assertRaisesRegex(TypeError, "AsyncClient", self.queue.work, until)
        self.assertRaisesRegex(TypeError, "generator", self.queue.work, lambda job: (yield))
        self.assertRaisesRegex(ValueError, "submit", self.kv.submit, [distrikv.add_job("mail", "job")])
        self.assertEqual(self.kv.count(), 0)

        self.queue.add(largest := os.urandom(2**20))
        self.assertEqual((job := self.queue.take()).value, largest)
        self.assertRaisesRegex(ValueError, "execute_atomically", self.kv.execute, [distrikv.finish_job(job)])
        self.assertRaisesRegex(ValueError, "timestamp", job.snooze, time.time() + 60)
        self.assertRaisesRegex(TypeError, "str or an exception", job.set_aside, 5)

    def test_ctrl_c_lets_the_handler_end_and_takes_no_more(self):
        queue = self.kv.queue("signals")
        queue.add("first")
        worker = self.enterContext(subprocess.Popen([sys.executable, "-c", WORKER, self.nodes.rpc("a")], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                                    text=True, env={**os.environ, "PYTHONPATH": str(ROOT / "gateway/python")},
                                                    preexec_fn=lambda: signal.signal(signal.SIGINT, signal.default_int_handler)))
        self.addCleanup(worker.kill)
        self.assertEqual(worker.stdout.readline(), "began\n")
        eventually(lambda: waiting_takes(self.nodes) == 1, "a take waits")
        worker.send_signal(signal.SIGINT)
        eventually(lambda: waiting_takes(self.nodes) == 0, "the take is withdrawn")
        queue.add("second")
        self.assertEqual((worker.communicate("\n", PATIENCE_S)[0], worker.returncode), ("child 1\ninterrupted\n", 0))
        self.assertEqual(((job := queue.take()).value, job.try_number, queue.take()), (b"second", 1, None))

    def test_a_stop_runs_the_job_of_a_take_that_was_just_sent(self):
        self.enterContext(mock.patch.object(queue_requests, "_WITHDRAWAL_GRACE", PATIENCE_S))
        self.enterContext(mock.patch.object(worker_requests, "_WAIT", PATIENCE_S))
        stop, got = threading.Event(), []
        with concurrent.futures.ThreadPoolExecutor() as pool:
            work = pool.submit(self.queue.work, lambda job: got.append(job.value), stop=stop)
            try:
                eventually(lambda: waiting_takes(self.nodes) == 1, "the take waits")
            finally:
                stop.set()
            concurrent.futures.wait([work], 0.3)  # the worker notices the stop
            self.queue.add("job")
            work.result(PATIENCE_S)
        self.assertEqual((got, self.queue.counts()), ([b"job"], EMPTY))

    def test_close_ends_the_worker(self):
        with self.assertRaises(distrikv.ClientClosed), self.working(self.queue, print, concurrency=2) as work:
            eventually(lambda: waiting_takes(self.nodes) == 1, "a take waits")
            self.kv.close()
            work.result(PATIENCE_S)

    def test_asyncio_retries_extends_and_commits(self):
        async def test(client, queue):
            stop, errors = asyncio.Event(), []

            async def handle(job):
                async def commit(txn):
                    txn.put("log", (await txn.get("log") or b"") + b"%s on try %d" % (job.value, job.try_number))
                    txn.add(distrikv.finish_job(job))
                if job.value == b"bad":
                    raise asyncio.CancelledError
                await asyncio.sleep(2)
                await client.transact(commit)
                stop.set()
            bad = await queue.add("bad", content_type="text/plain; charset=utf-8")
            await queue.add("slow", delay=0.05)
            await queue.work(handle, concurrency=2, hold=1.5, tries=2, first_pause=0.01, stop=stop, on_error=lambda job, _: errors.append(job.content_type))
            self.assertEqual((await client.get("log"), errors), (b"slow on try 1", ["text/plain; charset=utf-8"] * 2))
            self.assertEqual([job.id async for job in queue.dead()], [bad])
            self.assertEqual(await queue.revive(bad), 1)
            await (await queue.take()).give_back(60)
            self.assertEqual((await queue.take(0.05), await queue.counts()), (None, EMPTY._replace(delayed=1)))
        self.run_async(test)

    def test_a_cancellation_stops_and_a_second_one_cancels_the_handlers(self):
        async def test(client, queue):
            gates = {}

            async def handle(job):
                await gates.setdefault(job.value, asyncio.Event()).wait()
            await client.execute([distrikv.add_job("shop/mail", value) for value in ("ends", "hangs")])
            work = asyncio.create_task(queue.work(handle, concurrency=3))
            await until(lambda: len(gates) == 2 and waiting_takes(self.nodes) == 1)
            work.cancel()
            await until(lambda: waiting_takes(self.nodes) == 0)
            gates[b"ends"].set()
            await until(lambda: self.queue.counts().held == 1)
            self.assertFalse(work.done())
            work.cancel()
            await asyncio.wait([work])
            self.assertTrue(work.cancelled())

            take, work = asyncio.create_task(queue.take(None)), asyncio.create_task(queue.work(handle))
            await until(lambda: waiting_takes(self.nodes) == 2)
            take.cancel()
            await until(lambda: waiting_takes(self.nodes) == 1)
            await client.close()
            with self.assertRaises(distrikv.ClientClosed):
                await work
        self.run_async(test)


def waiting_takes(nodes):
    return sum(nodes.metric(node, "distrikv_http_waiting_requests") for node in nodes.running())


class Faults(QueueTest):
    def test_each_effect_happens_once_through_a_killed_primary(self):
        nodes = self.cluster({"s1": ["a", "b"], "s2": ["a", "c"]})
        nodes.wait_for_successors(*"abc")
        client, count = self.client(nodes), 120
        queue, is_killed = client.queue("shop/mail"), threading.Event()
        client.execute([distrikv.add_job("shop/mail", str(number)) for number in range(count)])

        def handle(job):
            if job.value == b"40" and not is_killed.is_set():
                is_killed.set()
                nodes.kill("a")
            job.finish([distrikv.increment(b"effect/" + job.value)])
        with self.working(queue, handle, concurrency=6, hold=1, tries=100, first_pause=0.01, on_error=lambda *_: None):
            self.wait_until_empty(queue)
        self.assertEqual(([item.value for item in client.scan("effect/")], nodes.running()), ([b"1"] * count, ["b", "c"]))

    def test_a_worker_leaves_a_frozen_node(self):
        nodes = self.cluster({"s1": ["a", "b"]})
        nodes.wait_for_successors(*"abc")
        self.enterContext(mock.patch.multiple(worker_requests, _WAIT=1.0, TAKE_PATIENCE=2.0))
        queue, got = self.client(nodes).queue("mail"), []
        with self.working(queue, lambda job: got.append(job.value), hold=1):
            eventually(lambda: nodes.metric(nodes.primary("s1"), "distrikv_http_waiting_requests") == 1, "a take waits at the primary")
            nodes.freeze(nodes.primary("s1"))
            self.client(nodes).queue("mail").add("job")
            eventually(lambda: got, "the job runs")

    def test_a_lone_worker_does_not_retake_its_own_jobs_after_an_outage(self):
        nodes = self.cluster(**ONE_NODE)
        queue, tries, is_over = self.client(nodes).queue("mail"), [], threading.Event()
        queue.add("job")

        def handle(job):
            tries.append(job)
            is_over.wait(PATIENCE_S)
        send = queue_requests.QueueRequests.send

        async def delay_extensions(requests, base, request):
            """So that a take would come first."""
            while "/receipts/" in request.target() and not may_extend.is_set():
                await requests.cluster.network.sleep(time.monotonic() + 0.05)
            return await send(requests, base, request)
        may_extend = threading.Event()
        with mock.patch.object(queue_requests.QueueRequests, "send", delay_extensions), self.working(queue, handle, concurrency=2, hold=1):
            try:
                eventually(lambda: tries, "the job runs")
                nodes.kill("a")
                eventually(lambda: not tries[0].held(), "its hold has ended")
                nodes.start("a")
                time.sleep(1.5)  # longer than the pause between a take's attempts
                may_extend.set()
                eventually(lambda: tries[-1].held(), "it is held again")
            finally:
                may_extend.set()
                is_over.set()
        self.assertEqual(([job.try_number for job in tries], queue.counts()), ([1], EMPTY))

    def test_takes_stay_at_the_primary_after_it_has_closed_an_idle_connection(self):
        nodes = self.cluster({"s1": ["a"]}, ["a", "b", "c"])
        client = self.client(nodes)
        queue = client.queue("mail")
        queue.counts()
        nodes.kill("a")
        nodes.start("a")
        queue.counts()
        with self.working(queue, print):
            eventually(lambda: nodes.metric("a", "distrikv_http_waiting_requests") == 1, "a take waits at the primary")


class Clusters(QueueTest):
    def test_a_write_grant_on_the_queue_is_enough(self):
        nodes = self.cluster(**ONE_NODE, secure=True)
        files = {right: nodes.credentials_folder / f"{right}.json" for right in ("write", "read")}
        for right, path in files.items():
            self.succeeds(nodes.cli("user", "add", f"{right}er", f"--{right}", "shop/{mail}.queue/", "--out", str(path)))
        queue = self.client(nodes, credentials=files["write"]).queue("shop/mail")
        job_id = queue.add("job", once="key")
        queue.take().give_back()

        async def work():
            async with distrikv.AsyncClient(nodes.rpc("a"), PATIENCE_S, credentials=files["write"]) as client:
                stop = asyncio.Event()

                async def handle(job):
                    await job.extend()
                    got.append((job.id, job.try_number))
                    stop.set()
                await client.queue("shop/mail").work(handle, concurrency=2, stop=stop, on_error=lambda *_: stop.set())
        got = []
        asyncio.run(work())
        self.assertEqual((got, queue.counts()), ([(job_id, 2)], EMPTY))
        self.assertRaises(distrikv.Forbidden, self.client(nodes, credentials=files["read"]).queue("shop/mail").work, print)

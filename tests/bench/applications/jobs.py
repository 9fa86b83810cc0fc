"""The Python application of ../job_queue.py: jobs.py FORM ENDPOINTS WORKERS

FORM is "distrikv" for the client's worker loop, or "blmove" for a loop on redis-py. Each worker is a thread."""

import itertools
import json
import sys
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

import distrikv
import redis

form, endpoints, worker_count = sys.argv[1:]
workers = int(worker_count)
JOBS_PER_BATCH = 1000
SPARE_JOBS = 1000  # so that the queue is never short

Handler = Callable[[bytes], None]


def batches(jobs: list[bytes]) -> list[list[bytes]]:
    return [jobs[first:first + JOBS_PER_BATCH] for first in range(0, len(jobs), JOBS_PER_BATCH)]


def run_threads(run: Callable[[], None]) -> None:
    with ThreadPoolExecutor(workers) as pool:
        for running in [pool.submit(run) for _ in range(workers)]:
            running.result()


def run_loop(name: str, jobs: list[bytes], handle: Handler, stop: threading.Event) -> int:
    """Returns the number of jobs that are left, as run_blmove() does."""
    queue = client.queue(name)
    for batch in batches(jobs):
        client.execute_atomically([distrikv.add_job(name, job) for job in batch])
    queue.work(lambda job: handle(job.value), concurrency=workers, stop=stop)
    counts = queue.counts()
    return counts.ready + counts.held


def run_blmove(name: str, jobs: list[bytes], handle: Handler, stop: threading.Event) -> int:
    """The reliable queue of Redis's manual. It has no holds, tries or delays."""
    taken = f"{name}:taken"
    for batch in batches(jobs):
        store.rpush(name, *batch)

    def run() -> None:
        while not stop.is_set():
            if (job := store.blmove(name, taken, 1)) is not None:
                handle(job)
                store.lrem(taken, 1, job)

    run_threads(run)
    return store.llen(name) + store.llen(taken)


def drain(name: str, timed: int) -> float:
    """Returns the jobs per second. Those during the workers' start are not timed."""
    untimed = 2 * workers
    jobs = [b"%0100d" % number for number in range(untimed + timed + SPARE_JOBS)]
    counter, stop, times, handled = itertools.count(1), threading.Event(), [], []

    def handle(job: bytes) -> None:
        handled.append(job)
        if next(counter) in (untimed, untimed + timed):
            times.append(time.perf_counter())
            if len(times) == 2:
                stop.set()

    left = {"distrikv": run_loop, "blmove": run_blmove}[form](name, jobs, handle, stop)
    assert len(set(handled) & set(jobs)) == len(handled), "a job ran twice, or has changed"
    assert left == len(jobs) - len(handled), "a job was lost, or not finished"
    return timed / (times[1] - times[0])


if form == "blmove":
    store = redis.Redis.from_url(f"redis://{endpoints}")
else:
    client = distrikv.Client(endpoints.split(","), timeout=60)
rate = 200.0
for number, line in enumerate(sys.stdin):
    rate = drain(f"python-{number}", max(2 * workers, round(rate * float(line))))
    print(json.dumps({"ops_per_second": rate}), flush=True)

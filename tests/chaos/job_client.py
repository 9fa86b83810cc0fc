"""A process that adds jobs or works on them: job_client.py producer|worker|python QUEUE NAME

The last kind is the Python client's worker loop, and the others use plain HTTP.
The process reports each request on its standard output, as two lines of JSON, and waits for a line after each:

    [fields of each Call]                the answer is the addresses of the nodes, in random order
    [{"status", and further fields}]     the status is 0 if the node did not answer
"""

import itertools
import json
import random
import sys
import time
from collections.abc import Callable
from typing import Any

import distrikv
from job_history import EFFECTS, ENDINGS, FINISHERS, HOLD_S, ORDERS, OWN_ERROR, PLAIN, POISON, TRIES
from nodes import NO_ANSWER, Response, request

TIMEOUT_S, WAIT_S = 2, 1
ADD_PAUSE_S, ERROR_PAUSE_S, SLOW_STEP_S = 0.4, 0.2, 0.8
SENDS = 3  # of an add or a finish
COUNT = 2  # of the jobs that a take may return
Fields = dict[str, Any]


def ask_parent(*calls: Fields) -> str:
    print(json.dumps(calls), flush=True)
    return input()


def exchange(calls: list[Fields], outcomes: Callable[[Response], list[Fields]], method: str, target: str, body: bytes | None = None,
             key: str = "") -> Response | None:
    """Returns None after an error that may pass. `outcomes` reads any answer."""
    host = ask_parent(*calls).split()[0]
    try:
        response = request(f"{host}:8080", method, target, body, {"Idempotency-Key": key} if key else {}, TIMEOUT_S + WAIT_S)
    except NO_ANSWER:
        response = None
    ask_parent(*(outcomes(response) if response else [{"status": 0}] * len(calls)))
    if response and (response.status < 300 or response.status == 412):
        return response
    time.sleep(ERROR_PAUSE_S)
    return None


def send(call: Fields, *message: Any) -> Response | None:
    return exchange([call], lambda response: [outcome(call["kind"], response)], *message)


def held_of(job: str, try_number: int, receipt: str) -> Fields:
    epoch, number = map(int, receipt.rpartition(".")[2].split("-"))
    return {"job": job, "try_number": try_number, "claim": epoch * 10**15 + number}


def outcome(kind: str, response: Response) -> Fields:
    fields: Fields = {"status": response.status}
    if response.status >= 300:
        fields["error"] = response.body.decode()
    elif kind == "add":
        fields["id"] = response.headers["X-Job-Id"] or response.json()["results"][-1]["id"]
    elif kind == "take" and response.status == 200:
        fields.update(held_of(response.body.decode(), int(response.headers["X-Try"]), response.headers["X-Receipt"]), id=response.headers["X-Job-Id"])
    return fields


def transaction(*operations: dict[str, Any]) -> tuple[str, str, bytes]:
    return "POST", "/v1/batch", json.dumps({"atomic": True, "operations": operations}).encode()


def add(queue: str, job: str, choice: random.Random) -> None:
    """With an idempotency key it is also resent after a success, when the job may be finished."""
    delay, key, has_writes = choice.choice(["0s", "0s", "0s", "700ms"]), choice.choice([job, job, ""]), choice.random() < 0.5
    message = ("POST", f"/v1/queues/{queue}?delay={delay}", job.encode())
    if has_writes:
        message = transaction({"op": "put", "key": ORDERS + job, "value": job}, {"op": "add_job", "queue": queue, "value": job, "delay": delay})
    for _ in range(SENDS if key else 1):
        is_done = send({"kind": "add", "job": job, "has_writes": has_writes}, *message, key)
        time.sleep(ADD_PAUSE_S)
        if is_done and choice.random() < 0.7:
            return


def finish(held: dict[str, Any], receipt: str, choice: random.Random) -> None:
    """It is sometimes resent after a success too."""
    job, message, key = held["job"], ("DELETE", f"/v1/receipts/{receipt}", None), ""
    if has_writes := not job.endswith(PLAIN):
        key = choice.choice(["", f"finish {job} {held['claim']}"])
        message = transaction({"op": "finish_job", "receipt": receipt}, {"op": "increment", "key": EFFECTS + job},
                              {"op": "put", "key": FINISHERS + job, "value": str(held["claim"])})
    for _ in range(SENDS):
        if send({"kind": "finish", "has_writes": has_writes, **held}, *message, key) and choice.random() < 0.8:
            return


def slow_steps(choice: random.Random) -> int:
    """The longest job outlasts its first hold."""
    return choice.choices([0, 1, 4], [30, 2, 1])[0]


def run_job(held: Fields, receipt: str, choice: random.Random) -> bool:
    """Returns whether to finish the job. It uses its receipt even after that has ended."""
    for _ in range(slow_steps(choice)):
        time.sleep(SLOW_STEP_S)
        send({"kind": "extend", **held}, "POST", f"/v1/receipts/{receipt}?hold={HOLD_S}s")
    is_poison = held["job"].endswith(POISON)
    if not is_poison and choice.random() > 0.25:
        return True
    kind, delay = choice.choices(ENDINGS, [2, 2, 1])[0], choice.choice(["0s", "300ms"])
    query = {"give back": f"delay={delay}", "snooze": f"snooze={delay}", "set aside": "dead=true"}[kind]
    text = f"{OWN_ERROR}{held['claim']}: café" if kind == "set aside" else ""
    return bool(send({"kind": kind, "text": text, **held}, "POST", f"/v1/receipts/{receipt}?{query}", text.encode())) and not is_poison


def work_once(queue: str, choice: random.Random) -> None:
    taken = send({"kind": "take"}, "POST", f"/v1/take/{queue}?wait={WAIT_S}s&hold={HOLD_S}s&tries={TRIES}")
    if taken and taken.status == 200:
        receipt = taken.headers["X-Receipt"]
        if run_job(held := held_of(taken.body.decode(), int(taken.headers["X-Try"]), receipt), receipt, choice):
            finish(held, receipt, choice)


def finish_and_take(queue: str, done: dict[str, Fields]) -> list[Fields] | None:
    """`done` has the jobs to finish, by receipt. Returns the new jobs, or None after an error."""
    def outcomes(response: Response) -> list[Fields]:
        if response.status != 200:  # that says nothing of the finishes
            return [{"status": 0}] * len(done) + [outcome("take", response)] * COUNT
        jobs = [{"status": 200, "id": job["id"], **held_of(job["value"], job["try"], job["receipt"])} for job in response.json()["jobs"]]
        return [{"status": status} for status in response.json()["finished"]] + jobs + [{"status": 204}] * (COUNT - len(jobs))

    calls = [{"kind": "finish", **held} for held in done.values()] + [{"kind": "take"}] * COUNT
    target = f"/v1/take/{queue}?count={COUNT}&hold={HOLD_S}s&tries={TRIES}{'' if done else f'&wait={WAIT_S}s'}"
    response = exchange(calls, outcomes, "POST", target, "\n".join(done).encode())
    return list(response.json()["jobs"]) if response else None


def work_in_batches(queue: str, choice: random.Random) -> None:
    """Jobs without an effect are finished by the next take. That is resent after an error, and sometimes after a success."""
    jobs = finish_and_take(queue, {}) or []
    while jobs:
        done = {}
        for job in jobs:
            if not run_job(held := held_of(job["value"], job["try"], job["receipt"]), job["receipt"], choice):
                continue
            if held["job"].endswith(PLAIN):
                done[job["receipt"]] = held
            else:
                finish(held, job["receipt"], choice)
        jobs = []
        for _ in range(SENDS if done else 0):
            jobs += (taken := finish_and_take(queue, done)) or []
            if taken is not None and choice.random() < 0.8:
                break


def commit(job: distrikv.Job, held: Fields) -> None:
    name, status = held["job"], 0
    if name.endswith(POISON):
        raise ValueError(name)
    writes = [] if name.endswith(PLAIN) else [distrikv.increment(EFFECTS + name), distrikv.put(FINISHERS + name, str(held["claim"]))]
    ask_parent({"kind": "finish", "has_writes": bool(writes), **held})
    try:
        job.finish(writes)
        status = 200
    except distrikv.JobLost:
        status = 412
        raise
    finally:
        ask_parent({"status": status})


def work_with_python(queue: str, choice: random.Random) -> None:
    """The loop's own requests cannot be seen. So a take counts from the end of the last job, and any error may give the job back."""
    def handle(job: distrikv.Job) -> None:
        held = held_of(job.value.decode(), job.try_number, job.receipt)
        ask_parent({"status": 200, "id": job.id, **held})
        time.sleep(SLOW_STEP_S * slow_steps(choice))
        try:
            commit(job, held)
        except Exception:
            ask_parent({"kind": "give back", **held})
            ask_parent({"status": 0})
            raise
        finally:
            ask_parent({"kind": "take"})

    with distrikv.Client([f"{host}:7001" for host in ask_parent({"kind": "take"}).split()], TIMEOUT_S) as client:
        while True:
            client.queue(queue).work(handle, hold=HOLD_S, tries=TRIES, first_pause=0.1)
            time.sleep(WAIT_S)


def main(role: str, queue: str, name: str) -> None:
    choice = random.Random(name)
    if role == "python":
        work_with_python(queue, choice)
    for number in itertools.count():
        if role == "producer":
            add(queue, f"{name}-{number}-{choice.choices(['effect', PLAIN, POISON], [11, 8, 1])[0]}", choice)
        elif choice.random() < 0.5:
            work_in_batches(queue, choice)
        else:
            work_once(queue, choice)


if __name__ == "__main__":
    main(*sys.argv[1:])

"""A process that adds jobs or works on them: job_client.py producer|worker|python QUEUE NAME

The last kind is the Python client's worker loop, and the others use plain HTTP. The process reports each request on its standard output,
as two lines of JSON, and waits for a line after each:

    fields of a Call                     the answer is the addresses of the nodes, in random order
    {"status", and further fields}       the status is 0 if the node did not answer
"""

import itertools
import json
import random
import sys
import time
from typing import Any

import distrikv
from job_history import EFFECTS, FINISHERS, HOLD_S, ORDERS, TRIES
from nodes import NO_ANSWER, Response, request

TIMEOUT_S, WAIT_S = 2, 1
ADD_PAUSE_S, ERROR_PAUSE_S, SLOW_STEP_S = 0.4, 0.2, 0.8
SENDS = 3  # of an add or a finish
POISON, PLAIN = "poison", "plain"  # the first always fails, and the second is finished without an effect


def ask_parent(**fields: Any) -> str:
    print(json.dumps(fields), flush=True)
    return input()


def send(call: dict[str, Any], method: str, target: str, body: bytes | None = None, key: str = "") -> Response | None:
    """Returns None after an error that may pass."""
    host = ask_parent(**call).split()[0]
    try:
        response = request(f"{host}:8080", method, target, body, {"Idempotency-Key": key} if key else {}, TIMEOUT_S + WAIT_S)
    except NO_ANSWER:
        response = None
    ask_parent(**(outcome(call["kind"], response) if response else {"status": 0}))
    if response and (response.status < 300 or response.status == 412):
        return response
    time.sleep(ERROR_PAUSE_S)
    return None


def outcome(kind: str, response: Response) -> dict[str, Any]:
    fields: dict[str, Any] = {"status": response.status}
    if response.status >= 300:
        fields["error"] = response.body.decode()
    elif kind == "add":
        fields["id"] = response.headers["X-Job-Id"] or response.json()["results"][-1]["id"]
    elif kind == "take" and response.status == 200:
        fields.update(job=response.body.decode(), id=response.headers["X-Job-Id"], try_number=int(response.headers["X-Try"]))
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
        key = choice.choice(["", f"finish {job} {held['try_number']}"])
        message = transaction({"op": "finish_job", "receipt": receipt}, {"op": "increment", "key": EFFECTS + job},
                              {"op": "put", "key": FINISHERS + job, "value": str(held["try_number"])})
    for _ in range(SENDS):
        if send({"kind": "finish", "has_writes": has_writes, **held}, *message, key) and choice.random() < 0.8:
            return


def slow_steps(choice: random.Random) -> int:
    """The longest job outlasts its first hold."""
    return choice.choices([0, 1, 4], [30, 2, 1])[0]


def work_once(queue: str, choice: random.Random) -> None:
    """It uses its receipt even after that has ended."""
    taken = send({"kind": "take"}, "POST", f"/v1/take/{queue}?wait={WAIT_S}s&hold={HOLD_S}s&tries={TRIES}")
    if not taken or taken.status == 204:
        return
    held, receipt = {"job": taken.body.decode(), "try_number": int(taken.headers["X-Try"])}, taken.headers["X-Receipt"]
    for _ in range(slow_steps(choice)):
        time.sleep(SLOW_STEP_S)
        send({"kind": "extend", **held}, "POST", f"/v1/receipts/{receipt}?hold={HOLD_S}s")
    if held["job"].endswith(POISON) or choice.random() < 0.1:
        given_back = send({"kind": "give back", **held}, "POST", f"/v1/receipts/{receipt}?delay={choice.choice(['0s', '300ms'])}")
        if held["job"].endswith(POISON) or not given_back:
            return
    finish(held, receipt, choice)


def commit(job: distrikv.Job, held: dict[str, Any]) -> None:
    name, status = held["job"], 0
    if name.endswith(POISON):
        raise ValueError(name)
    writes = [] if name.endswith(PLAIN) else [distrikv.increment(EFFECTS + name), distrikv.put(FINISHERS + name, str(job.try_number))]
    ask_parent(kind="finish", has_writes=bool(writes), **held)
    try:
        job.finish(writes)
        status = 200
    except distrikv.JobLost:
        status = 412
        raise
    finally:
        ask_parent(status=status)


def work_with_python(queue: str, choice: random.Random) -> None:
    """The loop's own requests cannot be seen. So a take counts from the end of the last job, and any error may give the job back."""
    def handle(job: distrikv.Job) -> None:
        held = {"job": job.value.decode(), "try_number": job.try_number}
        ask_parent(status=200, id=job.id, **held)
        time.sleep(SLOW_STEP_S * slow_steps(choice))
        try:
            commit(job, held)
        except Exception:
            ask_parent(kind="give back", **held)
            ask_parent(status=0)
            raise
        finally:
            ask_parent(kind="take")

    with distrikv.Client([f"{host}:7001" for host in ask_parent(kind="take").split()], TIMEOUT_S) as client:
        while True:
            client.queue(queue).work(handle, hold=HOLD_S, tries=TRIES, first_pause=0.1)
            time.sleep(WAIT_S)


def main(role: str, queue: str, name: str) -> None:
    choice = random.Random(name)
    if role == "python":
        work_with_python(queue, choice)
    for number in itertools.count():
        if role == "worker":
            work_once(queue, choice)
        else:
            add(queue, f"{name}-{number}-{choice.choices(['effect', PLAIN, POISON], [14, 5, 1])[0]}", choice)


if __name__ == "__main__":
    main(*sys.argv[1:])

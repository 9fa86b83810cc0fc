"""A user who sends bursts of requests, and often leaves before the answers. It also keeps waits, and watches that it
does not read. In an open cluster it has its own address."""

import collections
import contextlib
import http.client
import json
import pathlib
import random
import socket
import threading
import time

import distrikv
import zmq
from clients import TIMEOUT_S, Hosts
from journal import Journal
from machines import NETWORK, address_of, system
from nodes import NO_ANSWER, connect, log_in, request
from workload import FIXED

ADDRESS = f"{NETWORK}229"
CONNECTIONS, PIPELINED, MESSAGES = 8, 40, 100
IDLE_CONNECTIONS = 12
IDLE_TARGETS = ("/v1/watch?prefix=flood/", "/v1/watch?prefix=fixed/&initial=true", "/v1/kv/flood/never?wait=10m",
                "/v1/kv?prefix=flood/never&wait=10m")
PAUSE_S = 0.7
BYSTANDER_WRITES = 20


class Flooder:
    """Works from its construction until finish()."""

    def __init__(self, hosts: Hosts, choice: random.Random, journal: Journal, credentials: pathlib.Path | None) -> None:
        system(f"ip address add {ADDRESS}/24 dev switch")
        self._hosts, self._choice, self._journal, self._credentials = hosts, choice, journal, credentials
        self._context, self._stop = zmq.Context(), threading.Event()
        self._idle: collections.deque[http.client.HTTPConnection] = collections.deque()
        self._thread = journal.repeat(self._step, PAUSE_S, self._stop)

    def _step(self) -> None:
        self._choice.choice([self._flood_http, self._flood_zeromq])()
        self._add_idle_connection()

    def _add_idle_connection(self) -> None:
        if len(self._idle) == IDLE_CONNECTIONS:
            self._idle.popleft().close()
        connection = connect(f"{self._choice.choice(self._hosts())}:8080", TIMEOUT_S, self._credentials)
        connection.source_address = (ADDRESS, 0)
        self._idle.append(connection)
        with contextlib.suppress(*NO_ANSWER):
            connection.request("GET", self._choice.choice(IDLE_TARGETS), headers={"If-None-Match": '"0-0"'})
            connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)

    def _requests(self) -> bytes:
        token = self._credentials and json.loads(self._credentials.read_text(encoding="utf-8"))["token"]
        lines = self._choice.choices(["GET /v1/kv/fixed/1/001?forward=true", "PUT /v1/kv/flood/http?forward=true",
                                      "GET /v1/kv?prefix=fixed/&limit=200"], [20, 10, 1], k=PIPELINED)
        headers = "Host: node\r\nContent-Length: 0\r\n" + (f"Authorization: Bearer {token}\r\n" if token else "")
        return "".join(f"{line} HTTP/1.1\r\n{headers}\r\n" for line in lines).encode()

    def _flood_http(self) -> None:
        host = self._choice.choice(self._hosts())
        with contextlib.suppress(*NO_ANSWER), contextlib.ExitStack() as connections:
            for _ in range(CONNECTIONS):
                connection = connections.enter_context(contextlib.closing(connect(f"{host}:8080", TIMEOUT_S, self._credentials)))
                connection.source_address = (ADDRESS, 0)
                connection.send(self._requests())
                self._journal.count("flood requests", PIPELINED)
            time.sleep(self._choice.choice([0, 0.05, 0.5]))

    def _flood_zeromq(self) -> None:
        operations = [*map(distrikv.get, self._choice.sample(list(FIXED), 60)), distrikv.put("flood/zeromq", "x")]
        with self._context.socket(zmq.DEALER) as caller:
            caller.linger = 0
            if self._credentials:
                log_in(caller, self._credentials)
            caller.connect(f"tcp://{ADDRESS}:0;{address_of(self._choice.choice(self._hosts()))}:7001")
            for number in range(1, MESSAGES + 1):
                caller.send(distrikv.protocol.encode_request(distrikv.protocol.TYPE_OPERATIONS, number, operations))
            if caller.poll(1000 * TIMEOUT_S):
                self._journal.count("flood requests", MESSAGES)
                time.sleep(self._choice.choice([0, 0.05, 0.5]))

    def finish(self) -> None:
        """On a healed cluster, another user's writes are not refused beside the flood and the full quotas."""
        for number in range(BYSTANDER_WRITES):
            time.sleep(2 * PAUSE_S / BYSTANDER_WRITES)
            reply = request(f"{self._choice.choice(self._hosts())}:8080", "PUT", f"/v1/kv/many/bystander/{number}?forward=true", b"x")
            if reply.status in (429, 507):
                self._journal.violation("bystander", f"a write beside the flood was refused: {reply.body.decode()}")
        self._stop.set()
        self._thread.join()
        for connection in self._idle:
            connection.close()

"""The ways into a cluster, each made to look the same: an operation in, an Answer out.

Operations are dictionaries: {"op": "get" | "put" | "delete" | "increment" | "touch" | "check", "key": bytes,
"prefix": whether the key is one, "value": bytes, "by": int, "min": int, "max": int,
"condition": None | "exists" | "missing" | (epoch, seq) | the value as bytes, "ttl": None | "forever" | "keep" | seconds,
"content_type": of a put in a batch, "lease": an id, in place of the ttl,
"once": a name by which it is done once, "session": whether it is of the door's session, "replica": of a get}.
"""

import base64
import http.client
import json
import os
import subprocess
import threading
import tempfile
import urllib.parse
from typing import Any, Callable, Dict, List, NamedTuple, Optional, Tuple, Union

import zmq

import distrikv
from async_bridge import AsyncBridge
from cpp_coordination import CppCoordination
from cpp_transaction import CppTransaction
from distrikv import protocol
from distrikv.client import _once_id

Version = Tuple[int, int]
NAMES = {0: "ok", 1: "not_found", 3: "bad_request", 4: "too_large", 14: "condition_failed", 15: "not_a_counter",
         16: "aborted", 17: "reused", 20: "lease_ended"}


class Answer(NamedTuple):
    """What this door does not tell of an operation is None."""

    code: str
    value: Optional[bytes] = None
    version: Optional[Version] = None
    created: Optional[bool] = None
    ttl_ms: Optional[int] = None
    items: Optional[List[Tuple[bytes, Optional[bytes]]]] = None  # of a prefix, whose ETag is the version


class Unfit(Exception):
    """This door cannot say such a thing at all."""


def set_bytes(json_: Dict[str, Any], name: str, value: bytes) -> None:
    try:
        json_[name] = value.decode("utf-8")
    except UnicodeDecodeError:
        json_[name + "_b64"] = base64.b64encode(value).decode()


def get_bytes(json_: Dict[str, Any], name: str) -> Optional[bytes]:
    if name + "_b64" in json_:
        return base64.b64decode(json_[name + "_b64"])
    return json_[name].encode() if name in json_ else None


def etag(version: Version) -> str:
    return f'"{version[0]}-{version[1]}"'


def version_of(text: Optional[str]) -> Optional[Version]:
    if not text:
        return None
    epoch, seq = text.strip('"').split("-")
    return int(epoch), int(seq)


def condition_fields(condition: Any) -> Dict[str, str]:
    if condition is None:
        return {}
    if isinstance(condition, bytes):
        return {"if_value_b64": base64.b64encode(condition).decode()}
    if condition == "missing":
        return {"if_none_match": "*"}
    return {"if_match": "*" if condition == "exists" else etag(condition)}


def ttl_text(ttl: Any) -> str:
    return ttl if isinstance(ttl, str) else f"{round(ttl * 1000)}ms"


def bounds_of(operation: Dict[str, Any]) -> Dict[str, int]:
    return {name: operation[name] for name in ("min", "max") if name in operation}


def batch_json(operations: List[Dict[str, Any]], atomic: bool, **more: Any) -> str:
    all_ = []
    for operation in operations:
        one: Dict[str, Any] = {"op": operation["op"]}
        set_bytes(one, "prefix" if operation.get("prefix") else "key", operation["key"])
        if operation["op"] == "put":
            set_bytes(one, "value", operation["value"])
        if operation["op"] == "increment":
            one.update(by=operation["by"], **bounds_of(operation))
        if operation.get("ttl") is not None:
            one["ttl"] = ttl_text(operation["ttl"])
        one.update({name: operation[name] for name in ("content_type", "lease") if name in operation})
        one.update(condition_fields(operation.get("condition")))
        all_.append(one)
    return json.dumps({"operations": all_, "atomic": atomic, **more})


def batch_answers(text: str, operations: List[Dict[str, Any]]) -> List[Answer]:
    body = json.loads(text)
    if "error" in body:
        return [Answer(body["error"]["code"])] * len(operations)
    answers = []
    for operation, result in zip(operations, body["results"]):
        code = result["error"]["code"] if "error" in result else "ok"
        created = result["status"] == 201 if operation["op"] == "put" and code == "ok" else None
        answers.append(Answer(code, get_bytes(result, "value"), version_of(result.get("etag")), created,
                              result.get("ttl_ms"), list(map(pair_of, result["items"])) if "items" in result else None))
    return answers


def pair_of(item: Dict[str, Any]) -> Tuple[bytes, Optional[bytes]]:
    """Of a scan's JSON."""
    is_group = "prefix" in item or "prefix_b64" in item
    return (get_bytes(item, "prefix"), None) if is_group else (get_bytes(item, "key"), get_bytes(item, "value"))


class Door:
    name = ""
    spared_queues: List[str]

    def close(self) -> None:
        pass

    def one(self, operation: Dict[str, Any]) -> Answer:
        raise NotImplementedError

    def batch(self, operations: List[Dict[str, Any]], atomic: bool, once: Optional[str] = None) -> List[Answer]:
        raise NotImplementedError

    def scan(self, **options: Any) -> List[Tuple[bytes, Optional[bytes]]]:
        """Everything, whatever pages it comes in. `limit` is a page's. Keys and values; of a group, None."""
        raise NotImplementedError

    def count(self, **options: Any) -> int:
        raise NotImplementedError

    def delete_all(self, **options: Any) -> Union[int, str]:
        """How many were deleted, or the code of a refusal. Sets `spared_queues`."""
        raise NotImplementedError

    def transact(self, function: Callable[[Any], Any], timeout: float = 60.0) -> Any:
        """As distrikv.Client.transact(). The function may use this door too."""
        raise Unfit("only the client libraries have transact")

    def add(self, txn: Any, operation: Dict[str, Any]) -> None:
        raise NotImplementedError


class Http(Door):
    name = "http"

    def __init__(self, endpoint: str) -> None:
        self.endpoint = endpoint
        self.session = "new"

    def _ask(self, method: str, target: str, body: Optional[bytes] = None,
             headers: Optional[Dict[str, str]] = None) -> http.client.HTTPResponse:
        endpoint = self.endpoint
        if target.startswith("/v1/kv/") and not os.environ.get("DISTRIKV_CREDENTIALS"):  # a redirect would lose the token
            target += ("&" if "?" in target else "?") + "forward=false"
        for _ in range(5):
            response = self._ask_once(endpoint, method, target, body, headers)
            if response.status != 307:
                return response
            url = urllib.parse.urlsplit(response.headers["Location"])
            endpoint, target = url.netloc, url.path + ("?" + url.query if url.query else "")
        raise RuntimeError("redirected in circles")

    @staticmethod
    def _ask_once(endpoint: str, method: str, target: str, body: Optional[bytes],
                  headers: Optional[Dict[str, str]]) -> http.client.HTTPResponse:
        connection = http.client.HTTPConnection(endpoint, timeout=20)
        connection.request(method, target, body, headers or {})
        response = connection.getresponse()
        response.content = response.read()  # type: ignore[attr-defined]
        connection.close()
        return response

    def one(self, operation: Dict[str, Any]) -> Answer:
        path = "/v1/kv/" + urllib.parse.quote(operation["key"], safe="")
        op = operation["op"]
        names = {"if_match": "If-Match", "if_none_match": "If-None-Match"}
        headers = {names[name]: value for name, value in condition_fields(operation.get("condition")).items()}
        if "once" in operation:
            headers["Idempotency-Key"] = operation["once"]
        if "session" in operation:
            headers["X-Session"] = self.session
        if op == "increment":
            query = {"by": operation["by"], **bounds_of(operation)}
            if operation.get("ttl") is not None:
                query["ttl"] = ttl_text(operation["ttl"])
            response = self._ask("POST", f"{path}/incr?{urllib.parse.urlencode(query)}", b"", headers)
        elif op == "touch":
            response = self._ask("POST", f"{path}/touch?ttl={ttl_text(operation['ttl'])}", b"", headers)
        else:
            method = {"get": "GET", "put": "PUT", "delete": "DELETE"}[op]
            how = "" if operation.get("ttl") is None else "?ttl=" + ttl_text(operation["ttl"])
            how += "?lease=" + operation["lease"] if "lease" in operation else ""
            how += "?read=replica" if "replica" in operation else ""
            response = self._ask(method, path + how, operation.get("value"), headers)
        self.session = response.headers.get("X-Session", self.session)
        version = version_of(response.headers.get("ETag"))
        if response.status >= 400:
            return Answer(json.loads(response.content)["error"]["code"], None, version)
        if op == "put":
            return Answer("ok", None, version, response.status == 201)
        left = response.headers.get("X-TTL-Ms")
        return Answer("ok", response.content if op in ("get", "increment") else None, version,
                      ttl_ms=None if left is None else int(left))

    def batch(self, operations: List[Dict[str, Any]], atomic: bool, once: Optional[str] = None) -> List[Answer]:
        headers = {} if once is None else {"Idempotency-Key": once}
        response = self._ask("POST", "/v1/batch", batch_json(operations, atomic).encode(), headers)
        return batch_answers(response.content.decode(), operations)

    def scan(self, **options: Any) -> List[Tuple[bytes, Optional[bytes]]]:
        return [pair_of(item) for page in self._pages("GET", options) for item in page["items"]]

    def count(self, **options: Any) -> int:
        return sum(page["count"] for page in self._pages("GET", {**options, "count": True}))

    def delete_all(self, **options: Any) -> Union[int, str]:
        pages = self._pages("DELETE", options)
        self.spared_queues = [name for page in pages for name in page.get("spared_queues", [])]
        return pages[0]["error"]["code"] if "error" in pages[0] else sum(page["deleted"] for page in pages)

    def _pages(self, method: str, options: Dict[str, Any]) -> List[Dict[str, Any]]:
        query = {name: (str(value).lower() if isinstance(value, bool) else value) for name, value in options.items()}
        pages: List[Dict[str, Any]] = []
        while not pages or "cursor" in pages[-1]:
            pages.append(json.loads(self._ask(method, "/v1/kv?" + urllib.parse.urlencode(query)).content))
            query["cursor"] = pages[-1].get("cursor")
        return pages


class Forward(Http):
    """Any node answers for all others: a redirect would be an error."""

    name = "forward"

    def _ask(self, method: str, target: str, body: Optional[bytes] = None,
             headers: Optional[Dict[str, str]] = None) -> http.client.HTTPResponse:
        response = self._ask_once(self.endpoint, method, target, body, headers)
        assert response.status != 307, response.headers["Location"]
        return response


CODES = {"get": protocol.GET, "put": protocol.PUT, "delete": protocol.REMOVE, "increment": protocol.INCREMENT,
         "touch": protocol.TOUCH}


def python_condition(condition: Any) -> Optional[distrikv.Condition]:
    if condition is None:
        return None
    if isinstance(condition, bytes):
        return distrikv.if_value(condition)
    if condition == "missing":
        return distrikv.if_missing()
    return distrikv.if_exists() if condition == "exists" else distrikv.if_version(condition)


def python_operation(operation: Dict[str, Any]) -> distrikv.Operation:
    key, condition = operation["key"], python_condition(operation.get("condition"))
    if operation["op"] == "get":
        return distrikv.get_prefix(key) if operation.get("prefix") else distrikv.get(key)
    if operation["op"] == "check":
        return distrikv.check_prefix(key, condition.version) if operation.get("prefix") else distrikv.check(key, condition)
    if operation["op"] == "delete":
        return distrikv.delete(key, condition=condition)
    ttl = operation.get("ttl")
    seconds = None if ttl in (None, "forever", "keep") else ttl
    if operation["op"] == "increment":
        return distrikv.increment(key, operation["by"], condition=condition, ttl=seconds, **bounds_of(operation))
    if operation["op"] == "touch":
        return distrikv.touch(key, seconds, condition=condition, lease=operation.get("lease"))
    return distrikv.put(key, operation["value"], True, condition=condition, ttl=seconds, keep_ttl=ttl == "keep",
                        content_type=operation.get("content_type"), lease=operation.get("lease"))


def python_answer(operation: Dict[str, Any], result: distrikv.Result) -> Answer:
    ok = result.code == 0
    if ok and operation.get("prefix") and operation["op"] == "get":
        return Answer("ok", version=result.etag, items=[(item.key, item.value) for item in result.items])
    has_value = ok and operation["op"] in ("get", "increment")
    version = result.version if result.version not in (None, (0, 0)) and result.code in (0, 14) else None
    return Answer(NAMES.get(result.code, str(result.code)), result.value if has_value else None, version,
                  result.created if ok and operation["op"] == "put" else None, result.ttl_ms)


class Python(Door):
    name = "python"
    client_type: Any = distrikv.Client

    def __init__(self, endpoint: str, timeout: float = 20.0, **options: Any) -> None:
        self.client = self.client_type([endpoint], timeout, **options)
        self.session = distrikv.Session()
        self.lease, self.lock = self.client.lease, self.client.lock
        self.wait, self.wait_prefix = self.client.wait, self.client.wait_prefix

    def close(self) -> None:
        self.client.close()

    def notice_of_loss(self, lock: Any) -> Callable[[], bool]:
        """Returns a function that says whether the holder has been told."""
        told = threading.Event()
        lock.on_lost(told.set)
        return told.is_set

    def fenced_put(self, lock: Any, key: bytes, value: bytes) -> None:
        self.client.execute_atomically([lock.check(), distrikv.put(key, value)])

    def one(self, operation: Dict[str, Any]) -> Answer:
        session = self.session if "session" in operation else None
        results = self.client.execute([python_operation(operation)], "replica" in operation,
                                      once=operation.get("once"), session=session)
        return python_answer(operation, results[0])

    def batch(self, operations: List[Dict[str, Any]], atomic: bool, once: Optional[str] = None) -> List[Answer]:
        execute = self.client.execute_atomically if atomic else self.client.execute
        try:
            results = execute([python_operation(operation) for operation in operations], once=once)
        except distrikv.DistriKVError as error:
            code = NAMES[error.code]
            return [Answer("aborted" if error.operation not in (None, place) else code)
                    for place in range(len(operations))]
        return [python_answer(operation, result) for operation, result in zip(operations, results)]

    def scan(self, **options: Any) -> List[Tuple[bytes, bytes]]:
        options.pop("limit", None)
        return [(item.key, None if item.is_group else item.value) for item in self.client.scan(**options)]

    def count(self, **options: Any) -> int:
        return self.client.count(**options)

    def delete_all(self, **options: Any) -> Union[int, str]:
        try:
            deleted = self.client.delete_all(**options)
        except ValueError:
            return "bad_request"
        self.spared_queues = list(deleted.spared_queues)
        return deleted

    def transact(self, function: Callable[[Any], Any], timeout: float = 60.0) -> Any:
        return self.client.transact(function, timeout=timeout)

    def add(self, txn: Any, operation: Dict[str, Any]) -> None:
        txn.add(python_operation(operation))


class Asyncio(Python):
    name = "asyncio"
    client_type = AsyncBridge


class Rpc(Door):
    """The protocol itself: one socket per node, no library but the codec. Follows MOVED."""

    name = "rpc"

    def __init__(self, endpoint: str) -> None:
        self.context = zmq.Context()
        self.sockets: Dict[str, zmq.Socket] = {}
        self.endpoint = endpoint
        self.last_id = 0
        self.session = distrikv.Session()

    def close(self) -> None:
        for socket in self.sockets.values():
            socket.close(linger=0)
        self.context.term()

    def prepare(self, socket: zmq.Socket) -> None:
        """Sets options before the socket connects."""

    def _ask(self, endpoint: str, type_: int, operations: List[distrikv.Operation], **more: Any) -> Any:
        if endpoint not in self.sockets:
            self.sockets[endpoint] = self.context.socket(zmq.DEALER)
            self.prepare(self.sockets[endpoint])
            self.sockets[endpoint].connect(f"tcp://{endpoint}")
        socket = self.sockets[endpoint]
        self.last_id += 1
        socket.send(protocol.encode_request(type_, self.last_id, operations, **more))
        if not socket.poll(20_000):
            raise RuntimeError(f"no answer from {endpoint}")
        reply = protocol.decode_reply(socket.recv(), [operation.code for operation in operations])
        self.session.take(reply.session)
        return reply.body

    def one(self, operation: Dict[str, Any]) -> Answer:
        more: Dict[str, Any] = {"session": self.session} if "session" in operation else {}
        if "replica" in operation:
            more["read"] = protocol.REPLICA
        return self.batch([operation], False, operation.get("once"), **more)[0]

    def batch(self, operations: List[Dict[str, Any]], atomic: bool, once: Optional[str] = None,
              **more: Any) -> List[Answer]:
        client_id, number = _once_id(once) if once is not None else (0, 0)
        packed = [python_operation(operation) for operation in operations]
        endpoint, answers = self.endpoint, [None] * len(packed)
        todo = list(range(len(packed)))
        for _ in range(20):
            numbers = [number + i for i in todo] if number and not atomic else []
            body = self._ask(endpoint, protocol.TYPE_OPERATIONS, [packed[i] for i in todo], atomic=atomic,
                             client_id=client_id, number=number, numbers=numbers, **more)
            if isinstance(body, protocol.Refusal):
                return [Answer(NAMES.get(body.code, str(body.code)))] * len(packed)
            moved = []
            for place, result in zip(todo, body):
                if result.code == distrikv.errors.MOVED:
                    moved.append(place)
                    endpoint = result.moved.rpc
                else:
                    answers[place] = python_answer(operations[place], result)
            todo = moved
            if not todo:
                return answers  # type: ignore[return-value]
        raise RuntimeError("moved in circles")

    def scan(self, **options: Any) -> List[Tuple[bytes, bytes]]:
        raise Unfit("whoever speaks the protocol puts the shards' pages together for itself")

    count = delete_all = scan  # type: ignore[assignment]


class Cpp(Door, CppCoordination):
    name = "c++"

    def __init__(self, endpoint: str, driver: str) -> None:
        self.process = subprocess.Popen([driver, endpoint], stdin=subprocess.PIPE, stdout=subprocess.PIPE)

    def close(self) -> None:
        self.process.stdin.close()
        self.process.wait(20)
        self.process.stdout.close()

    def _ask(self, line: str) -> str:
        self.process.stdin.write(line.encode() + b"\n")
        self.process.stdin.flush()
        return self.process.stdout.readline().decode()

    def one(self, operation: Dict[str, Any]) -> Answer:
        more = {name: operation[name] for name in ("once", "session") if name in operation}
        if "replica" in operation:
            more["read"] = "replica"
        return batch_answers(self._ask(batch_json([operation], False, **more)), [operation])[0]

    def batch(self, operations: List[Dict[str, Any]], atomic: bool, once: Optional[str] = None) -> List[Answer]:
        more = {} if once is None else {"once": once}
        return batch_answers(self._ask(batch_json(operations, atomic, **more)), operations)

    def scan(self, **options: Any) -> List[Tuple[bytes, bytes]]:
        return [pair_of(item) for item in self._ask_range("scan", options)["items"]]

    def count(self, **options: Any) -> int:
        return self._ask_range("scan", {**options, "count": True})["count"]

    def delete_all(self, **options: Any) -> Union[int, str]:
        answer = self._ask_range("remove_all", options)
        self.spared_queues = answer.get("spared_queues", [])
        return answer["error"]["code"] if "error" in answer else answer["deleted"]

    def transact(self, function: Callable[[Any], Any], timeout: float = 60.0) -> Any:
        return CppTransaction(lambda line: json.loads(self._ask(json.dumps(line)))).run(function, timeout)

    def add(self, txn: Any, operation: Dict[str, Any]) -> None:
        txn.add(batch_json([operation], True))

    def _ask_range(self, what: str, options: Dict[str, Any]) -> Dict[str, Any]:
        asked: Dict[str, Any] = {}
        for name, value in options.items():
            set_bytes(asked, name, value) if isinstance(value, bytes) else asked.update({name: value})
        return json.loads(self._ask(json.dumps({what: asked})))


class CommandLine(Door):
    name = "cli"

    def __init__(self, endpoint: str, program: str) -> None:
        self.program, self.endpoint = program, endpoint
        self.folder = tempfile.TemporaryDirectory()

    def close(self) -> None:
        self.folder.cleanup()

    def _run(self, command: str, arguments: List[bytes], stdin: bytes = b"") -> subprocess.CompletedProcess:
        words: List[Any] = [self.program, command, "--json", "--node", self.endpoint, *arguments]
        return subprocess.run(words, input=stdin, stdout=subprocess.PIPE, stderr=subprocess.PIPE, timeout=60,
                              check=False)

    def one(self, operation: Dict[str, Any]) -> Answer:
        op, key, condition = operation["op"], operation["key"], operation.get("condition")
        if b"\0" in key:
            raise Unfit("an argument cannot hold a NUL byte")
        words: List[bytes] = []
        if condition is not None:
            words = [b"--if-" + condition.encode()] if isinstance(condition, str) else [
                b"--if-version", etag(condition).strip('"').encode()]
        words += [f"--{name}={bound}".encode() for name, bound in bounds_of(operation).items()]
        if op in ("put", "increment") and operation.get("ttl") is not None:
            words += [b"--ttl", ttl_text(operation["ttl"]).encode()]
        if "lease" in operation:
            words += [b"--lease", operation["lease"].encode()]
        if "once" in operation:
            words += [b"--once", operation["once"].encode()]
        if "session" in operation:
            words += [b"--session", os.path.join(self.folder.name, "session").encode()]
        if "replica" in operation:
            words.append(b"--replica")
        words += [b"--", key]
        if op == "put":
            words.append(b"-")
        if op == "touch":
            words.append(ttl_text(operation["ttl"]).encode())
        if op == "increment":
            words.append(str(operation["by"]).encode())
        command = {"get": "get", "put": "set", "delete": "del", "increment": "incr",
                   "touch": "touch"}[op]
        done = self._run(command, words, operation.get("value", b""))
        body = json.loads(done.stdout)
        if "error" in body:
            return Answer(body["error"]["code"])
        if False in (body.get("found"), body.get("deleted"), body.get("touched")):
            return Answer("not_found")
        value = str(body["number"]).encode() if op == "increment" else get_bytes(body, "value")
        return Answer("ok", value if op in ("get", "increment") else None, version_of(body["version"]),
                      body["created"] if op == "put" else None, body.get("ttl_ms"))

    def batch(self, operations: List[Dict[str, Any]], atomic: bool, once: Optional[str] = None) -> List[Answer]:
        words = [] if once is None else [b"--once", once.encode()]
        done = self._run("batch", words, batch_json(operations, atomic).encode())
        return batch_answers(done.stdout.decode(), operations)

    def scan(self, **options: Any) -> List[Tuple[bytes, bytes]]:
        options.pop("limit", None)
        lines = self._run("scan", self._range(options)).stdout.decode().splitlines()
        return [pair_of(json.loads(line)) for line in lines]

    def count(self, **options: Any) -> int:
        return json.loads(self._run("count", self._range(options)).stdout)["count"]

    def delete_all(self, **options: Any) -> Union[int, str]:
        answer = json.loads(self._run("del-all", self._range(options)).stdout)
        self.spared_queues = answer.get("spared_queues", [])
        return answer["error"]["code"] if "error" in answer else answer["deleted"]

    @staticmethod
    def _range(options: Dict[str, Any]) -> List[bytes]:
        if any(b"\0" in value for value in options.values() if isinstance(value, bytes)):
            raise Unfit("an argument cannot hold a NUL byte")
        words: List[bytes] = []
        for name in ("start", "end", "delimiter"):
            if name in options:
                words += [b"--" + name.encode(), options[name]]
        if options.get("reverse"):
            words.append(b"--reverse")
        if options.get("with_queues"):
            words.append(b"--with-queues")
        return words + [b"--", options.get("prefix", b"")]

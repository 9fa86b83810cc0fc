"""Python's urllib."""

import urllib.error
import urllib.request
from typing import Iterator

from program import SECONDS, Answer, Request, serve


def ask(request: Request) -> Answer:
    body = request.pieces() if request.stream else request.content()
    sent = urllib.request.Request(request.url, body, request.headers, method=request.method)
    try:
        with urllib.request.urlopen(sent, timeout=SECONDS) as answer:
            return Answer(answer.status, answer.read().decode())
    except urllib.error.HTTPError as answer:
        return Answer(answer.code, answer.read().decode())


def watch(url: str, headers: dict[str, str]) -> Iterator[str]:
    with urllib.request.urlopen(urllib.request.Request(url, headers=headers)) as stream:
        for line in stream:
            yield line.decode().rstrip("\n")


serve(ask, watch)

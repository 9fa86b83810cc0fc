"""Python's requests: a session, which keeps its connections."""

from typing import Iterator

import requests
from program import SECONDS, Answer, Request, serve

session = requests.Session()


def ask(request: Request) -> Answer:
    body = request.pieces() if request.stream else request.content()
    answer = session.request(request.method, request.url, headers=request.headers, data=body, timeout=SECONDS)
    return Answer(answer.status_code, answer.content.decode())


def watch(url: str, headers: dict[str, str]) -> Iterator[str]:
    with session.get(url, headers=headers, stream=True) as stream:
        for line in stream.iter_lines(chunk_size=1):
            yield line.decode()


serve(ask, watch)

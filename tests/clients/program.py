"""What the Python programs here share: how they are told what to ask, and tell what they got (README.md)."""

import json
import sys
from typing import Callable, Iterable, Iterator, NamedTuple, Optional

SECONDS = 30  # that a request may take
PIECE = 64 * 1024  # of a stream


class Answer(NamedTuple):
    status: int
    body: str


class Request(NamedTuple):
    method: str
    url: str
    headers: dict[str, str] = {}
    body: Optional[str] = None
    stream: bool = False  # the body is sent without saying how long it is

    def content(self) -> Optional[bytes]:
        return None if self.body is None else self.body.encode()

    def pieces(self) -> Iterator[bytes]:
        content = self.content() or b""
        return (content[at:at + PIECE] for at in range(0, len(content), PIECE))


def serve(ask: Callable[[Request], Answer], watch: Callable[[str, dict[str, str]], Iterable[str]]) -> None:
    """`watch` takes a URL and headers, and yields the lines of an event stream as they come."""
    for line in sys.stdin:
        asked = json.loads(line)
        try:
            if "watch" in asked:
                for text in watch(asked["watch"], asked["headers"]):
                    print(json.dumps({"line": text}), flush=True)
            else:
                print(json.dumps(ask(Request(**asked))._asdict()), flush=True)
        except Exception as problem:  # which is what the client got
            print(json.dumps({"error": f"{type(problem).__name__}: {problem}"}), flush=True)

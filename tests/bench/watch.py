"""scripts/bench watch: what watches that match nothing cost a write. On one cluster, in turn: writes while nobody watches,
and while 2,000 clients watch prefixes of their own over HTTP and one more has 10,000 subscriptions on the watch port, all
of them at the shard's primary.

The watchers are in this program, and only wait. Every other round takes the two modes in the opposite order."""

import socket
import sys
import time
from contextlib import ExitStack, contextmanager, nullcontext
from pathlib import Path

import zmq
from cluster import PAIR, Cluster
from rounds import RATE, Figures, ratio, ratio_text, summarize, turns
from servers import Failed, machine, measure_command, raise_file_limit
from session import add_keys, conduct, parser_of, say
from tables import LOAD_HEADINGS, LOAD_NOTES, aligned, load_cells

FOLDER = "watch"
PRIMARY = next(iter(PAIR.values()))[0]
MODES = ("unwatched", "watched")
STREAMS, SUBSCRIPTIONS = 2_000, 10_000
OPEN_SECONDS = 60
WATCH_PORT = 7004
BATCHES = {"32 callers on one client": 1, "32 batches of 64 on one client": 64}


@contextmanager
def watchers(cluster: Cluster):
    """All of them there, and begun."""
    primary = cluster.nodes[PRIMARY]
    with ExitStack() as held:
        streams = [held.enter_context(socket.create_connection((primary.host, 8080), OPEN_SECONDS))
                   for _ in range(STREAMS)]
        for number, stream in enumerate(streams):
            stream.sendall(f"GET /v1/watch?prefix=nobodys-{number:05}- HTTP/1.1\r\nHost: bench\r\n\r\n".encode())
        for stream in streams:
            told = b""
            while b"event: open" not in told:
                more = stream.recv(4096)
                if not more:
                    raise Failed(f"a watch was closed: {told.decode(errors='replace')}")
                told += more
        context = held.enter_context(zmq.Context())
        subscriber = held.enter_context(context.socket(zmq.SUB))
        subscriber.linger = 0
        subscriber.sndhwm = 0  # or libzmq drops subscriptions beyond a thousand
        subscriber.rcvtimeo = OPEN_SECONDS * 1000
        subscriber.connect(f"tcp://{primary.host}:{WATCH_PORT}")
        for number in range(SUBSCRIPTIONS - 1):
            subscriber.subscribe(f"kno-ones-{number:06}-".encode())
        wait_for_subscriptions(subscriber, primary)
        yield


def wait_for_subscriptions(subscriber, primary):
    """They arrive in their order: once the last one has, all have."""
    subscriber.subscribe(b"kthe-last-one")
    subscriber.rcvtimeo = 100
    end = time.monotonic() + OPEN_SECONDS
    while time.monotonic() < end:
        primary.ask("/set?key=the-last-one&value=1")
        try:
            subscriber.recv_multipart()
            return
        except zmq.Again:
            pass
    raise Failed("the subscriptions did not reach the node")


def measure(options, run_dir: Path) -> Figures:
    raise_file_limit()
    found: dict[tuple[str, str], list[Figures]] = {(title, mode): [] for title in BATCHES for mode in MODES}
    with Cluster(run_dir / FOLDER, options.programs, PAIR) as cluster:
        primary = cluster.nodes[PRIMARY]
        primary.fill(options.keys)
        for label, mode in turns(MODES, options.rounds):
            with watchers(cluster) if mode == "watched" else nullcontext():
                for title, batch in BATCHES.items():
                    command = primary.bench("load", "--batch", batch, "--keys", options.keys, "--seconds", options.seconds)
                    found[title, mode].append(measure_command(primary, command))
                    say(f"{label} {title}, {mode}: {found[title, mode][-1][RATE]:,.0f}/s")
    rows = []
    for title in BATCHES:
        modes = {mode: summarize(found[title, mode]) for mode in MODES}
        rows.append({"title": title, **modes, "ratio": ratio(modes["watched"], modes["unwatched"])})
    return {"bench": "watch", "quick": options.quick, "rounds": options.rounds, "seconds": options.seconds,
            "machine": machine(), "rows": rows}


def table(report: Figures) -> str:
    lines: list[tuple[str, ...]] = [("", *LOAD_HEADINGS, "ratio")]
    for row in report["rows"]:
        lines += [(row["title"],), ("  unwatched", *load_cells(row["unwatched"])),
                  ("  watched", *load_cells(row["watched"]), ratio_text(row["ratio"]))]
    return "\n".join([*aligned(lines), "", LOAD_NOTES,
                      f"watched: the primary has {STREAMS:,} HTTP event streams and {SUBSCRIPTIONS:,} ZeroMQ subscriptions, "
                      "none of which matches a written key."])


def main(arguments: list[str]) -> int:
    parser = parser_of("scripts/bench watch", arguments, rounds=(5, 1), seconds=(10, 0.3))
    add_keys(parser, arguments)
    options = parser.parse_args(arguments)
    return conduct(options, (FOLDER,), lambda run_dir: measure(options, run_dir), table)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))

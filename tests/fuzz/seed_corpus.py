#!/usr/bin/env python3
"""Writes what the test vectors hold into the corpus: one small file each. Run after a change of the vectors."""
import json
import pathlib
import re

HERE = pathlib.Path(__file__).resolve().parent
VECTORS = json.loads((HERE.parents[1] / "messages/vectors.json").read_text())
STREAM_VECTORS = json.loads((HERE.parents[1] / "messages/stream_vectors.json").read_text())
CODES = {"get": 1, "put": 2, "delete": 3, "remove": 3, "increment": 4, "touch": 5, "check": 6}


def write(target, name, content):
    folder = HERE / "corpus" / target
    folder.mkdir(parents=True, exist_ok=True)
    (folder / re.sub(r"[^a-z0-9]+", "-", name.lower()).strip("-")[:60]).write_bytes(content)


def asked(vector):
    """What stands before a reply: see rpc_reply in messages.cpp."""
    codes = [CODES[one] - 1 for one in vector.get("asked", [])][:7]
    return bytes([len(codes), *codes])


def frame(first: int, payload: bytes) -> bytes:
    """A client's WebSocket frame. Its mask of zeros lets the fuzzer see the payload."""
    length = bytes([0x80 | len(payload)]) if len(payload) < 126 else b"\xfe" + len(payload).to_bytes(2)
    return bytes([first]) + length + bytes(4) + payload


message = b""
for vector in STREAM_VECTORS["calls"] + STREAM_VECTORS["calls_refused"] + STREAM_VECTORS["cancels"]:
    message += bytes.fromhex(vector["hex"])
    write("stream_call", vector["name"], bytes.fromhex(vector["hex"]))
write("stream_frames", "one message", frame(0x82, message))
write("stream_frames", "fragments and a ping", frame(0x02, message[:9]) + frame(0x89, b"ping") + frame(0x80, message[9:]))
write("stream_frames", "a pong and a close", frame(0x8a, b"") + frame(0x82, b"\x91\x01") + frame(0x88, b"\x03\xe8"))

for group, target in {"rpc_requests": "rpc_request", "rpc_replies": "rpc_reply", "frames": "frame", "peer": "peer",
                      "records": "records"}.items():
    for kind in ("", "_accepted", "_refused"):
        for vector in VECTORS.get(group + kind, []):
            content = bytes.fromhex(vector["hex"])
            if not content or len(content) > 2048:
                continue
            if target == "rpc_reply":
                content = asked(vector) + content
            if target == "frame":
                write("log_segment", vector["name"], b"\xff" + content)
            write(target, vector["name"], content)

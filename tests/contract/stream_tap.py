"""Follows the calls on one unencrypted stream, for a relay."""

from collections.abc import Iterator
from typing import Any

import msgpack

IS_CONTROL, IS_MASKED = 0x08, 0x80
LENGTH_BYTES = {126: 2, 127: 8}  # by the length in a frame's second byte
MASK_BYTES = 4


class ValueReader:
    """Finds the msgpack values in one direction of a WebSocket."""

    def __init__(self) -> None:
        self._unread = bytearray()
        self._values = msgpack.Unpacker(raw=True)

    def read(self, data: bytes) -> Iterator[Any]:
        self._unread += data
        while self._take_frame():
            yield from self._values

    def _take_frame(self) -> bool:
        """Returns false if it is incomplete."""
        frame = self._unread
        if len(frame) < 2:
            return False
        length = frame[1] & ~IS_MASKED
        mask_at = 2 + LENGTH_BYTES.get(length, 0)
        start = mask_at + (MASK_BYTES if frame[1] & IS_MASKED else 0)
        end = start + (int.from_bytes(frame[2:mask_at]) if length in LENGTH_BYTES else length)
        if len(frame) < end:
            return False
        if not frame[0] & IS_CONTROL:
            mask = frame[mask_at:start] or bytes(MASK_BYTES)
            self._values.feed(bytes(byte ^ mask[place % MASK_BYTES] for place, byte in enumerate(frame[start:end])))
        del frame[:end]
        return True


class StreamTap:
    def __init__(self) -> None:
        self.open_calls: set[int] = set()  # they have neither a reply nor a cancel
        self._from_client, self._from_node = ValueReader(), ValueReader()

    def calls_in(self, data: bytes) -> list[bytes]:
        """Takes a read from the client. Returns the calls that it completes, in msgpack."""
        calls = []
        for value in self._from_client.read(data):
            match value:
                case [request_id]:
                    self.open_calls.discard(request_id)
                case [_, _, [_, _, request_id, *_]]:
                    self.open_calls.add(request_id)
                    calls.append(msgpack.packb(value))
        return calls

    def note_replies(self, data: bytes) -> None:
        """Takes a read from the node."""
        for value in self._from_node.read(data):
            match value:
                case [_, _, request_id, *_]:
                    self.open_calls.discard(request_id)

"""Damages one file of a data folder, aiming at bytes that are in use. The chaos test uses it too."""

import collections
import dataclasses
import pathlib
import random
import re
import struct
from collections.abc import Sequence

BLOCK = 4096  # what a disk zeroes or misplaces, in files without pages of their own
KINDS = ("flip", "zero", "swap", "truncate")
WEIGHTS = {"store leaf": 25, "store branch": 12, "store overflow": 8, "store meta": 8, "store free list": 6,
           "store catalog": 4, "store dictionary": 8, "store unused": 1, "log": 20}
OTHER_FILE_WEIGHT = 2
NO_PAGE = 2**64 - 1


@dataclasses.dataclass(frozen=True)
class Block:
    """A page of a file. A flipped bit hits one of the `spans`, each with the same chance."""
    file: pathlib.Path
    start: int
    size: int
    spans: Sequence[range]


@dataclasses.dataclass(frozen=True)
class Damage:
    part: str
    kind: str
    file: pathlib.Path  # within the data folder
    offset: int
    size: int = 1
    argument: int = 0  # the bit, or the offset of the other page

    def apply(self, folder: pathlib.Path) -> None:
        with open(folder / self.file, "r+b", buffering=0) as file:
            def read(offset: int) -> bytes:
                file.seek(offset)
                return file.read(self.size)

            def write(offset: int, data: bytes) -> None:
                file.seek(offset)
                file.write(data)

            old = read(self.offset)
            if self.kind == "flip":
                write(self.offset, bytes(byte ^ 1 << self.argument for byte in old))
            elif self.kind == "zero":
                write(self.offset, bytes(len(old)))
            elif self.kind == "swap":
                write(self.offset, read(self.argument))
                write(self.argument, old)
            else:
                file.truncate(self.offset)

    def __str__(self) -> str:
        what = {"flip": f"flip bit {self.argument}", "zero": f"zero {self.size} bytes", "truncate": "truncate",
                "swap": f"swap {self.size} bytes with those at {self.argument},"}[self.kind]
        return f"{what} at {self.offset} of {self.file} ({self.part})"


class StorePages:
    """The pages of a sound LMDB file, by their role. actors/store/lmdb/format/pages.hpp has the format."""

    def __init__(self, file: pathlib.Path, data: bytes) -> None:
        self.parts: dict[str, list[Block]] = collections.defaultdict(list)
        self._file, self._data = file, data
        [self._size] = self._read("I", 40)
        self._unused = set(range(len(data) // self._size))
        for number in 0, 1:
            self._add("store meta", number, [range(152), range(80, 88), range(128, 152)])
        meta = max(0, self._size, key=lambda start: self._read("Q", start + 144))
        self._walk(*self._read("Q", meta + 80), "store free list")
        self._walk(*self._read("Q", meta + 128), "store catalog")
        for number in sorted(self._unused):
            self._add("store unused", number, [range(self._size)])

    def _read(self, fields: str, offset: int) -> tuple[int, ...]:
        return struct.unpack_from("<" + fields, self._data, offset)

    def _add(self, part: str, number: int, spans: list[range]) -> None:
        self._unused.remove(number)
        self.parts[part].append(Block(self._file, number * self._size, self._size, spans))

    def _walk(self, number: int, part: str = "") -> None:
        if number == NO_PAGE:
            return
        start = number * self._size
        flags, lower, upper = self._read("HHH", start + 10)
        is_branch = flags & 1
        nodes = self._read(f"{(lower - 16) // 2}H", start + 16)
        heads = []
        for at in nodes:
            low, node_flags, key_size = self._read("IHH", start + at)
            heads.append(range(at, at + 8 + key_size))
            value = start + at + 8 + key_size
            if is_branch:
                self._walk(low, part)
            elif node_flags & 2:  # a named tree
                self._walk(*self._read("Q", value + 40))
            elif node_flags & 1:
                is_dictionary = self._data[value - key_size:value] == b"dictionary"
                self._add_overflow(*self._read("Q", value), low, "store dictionary" if is_dictionary else part or "store overflow")
        spans = [range(16), range(16, lower), range(upper, self._size), random.Random(number).choice(heads)]
        self._add(part or ("store branch" if is_branch else "store leaf"), number, spans)

    def _add_overflow(self, first: int, value_size: int, part: str) -> None:
        for number, start in enumerate(range(0, 16 + value_size, self._size), first):
            used = range(min(self._size, 16 + value_size - start))
            self._add(part, number, [range(16), range(16, 64), used] if start == 0 else [used])


def log_blocks(file: pathlib.Path, data: bytes) -> list[Block]:
    """The blocks with a segment's header and turns. The header and the last turn are listed again, as likelier targets."""
    markers, end = [], 48
    while data[end:end + 4] == b"dkvt":
        markers.append(end)
        end += 24 + int.from_bytes(data[end + 4:end + 8], "little")
    end = min(end, len(data))
    blocks = []
    for start in range(0, end, BLOCK):
        spans = [range(min(BLOCK, end - start))]
        spans += [range(at - start, at - start + 24) for at in markers if start <= at < start + BLOCK][-1:]
        blocks.append(Block(file, start, BLOCK, spans))
    return blocks + [Block(file, 0, BLOCK, [range(48)]), blocks[-1]] * (1 + len(blocks) // 4)


def parts_of(folder: pathlib.Path, pattern: str = "**/*") -> dict[str, list[Block]]:
    """What can be damaged in the files that match, by kind of file or page."""
    parts = collections.defaultdict(list)
    for path in sorted(folder.glob(pattern)):
        if not path.is_file() or not (data := path.read_bytes()):
            continue
        file = path.relative_to(folder)
        if path.name == "data.mdb":
            for part, blocks in StorePages(file, data).parts.items():
                parts[part] += blocks
        elif path.name.startswith("log-"):
            parts["log"] += log_blocks(file, data)
        else:
            size = min(BLOCK, len(data))
            parts[re.sub(r"-(\d+|[ab])$", "", path.name)].append(Block(file, 0, size, [range(min(size, 1024))]))
    return parts


def choose_damage(parts: dict[str, list[Block]], choice: random.Random, kinds: Sequence[str] = ("flip", *KINDS)) -> Damage:
    [part] = choice.choices(list(parts), [WEIGHTS.get(part, OTHER_FILE_WEIGHT) for part in parts])
    block, kind = choice.choice(parts[part]), choice.choice(kinds)
    offset = block.start + choice.choice(choice.choice(block.spans))
    if kind == "flip":
        return Damage(part, kind, block.file, offset, argument=choice.randrange(8))
    if kind == "truncate":
        return Damage(part, kind, block.file, choice.choice([offset, block.start]))
    if kind == "zero":
        return Damage(part, kind, block.file, block.start, block.size)
    # A page of the same role, or a stale one, is the hardest to tell from the right one.
    others = [[other for other in parts.get(name, []) if other.file == block.file and other.start != block.start]
              for name in (part, "store unused", "store leaf")]
    if others := [blocks for blocks in others if blocks]:
        return Damage(part, kind, block.file, block.start, block.size, choice.choice(choice.choice(others)).start)
    half = max(block.spans[0].stop // 2, 1)  # the file has only this page
    return Damage(part, kind, block.file, block.start, half, block.start + half)

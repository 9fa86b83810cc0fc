"""Reads limits.txt, and compares it with the sources of the Go and TypeScript clients."""

import dataclasses
import pathlib
import re
from collections.abc import Iterator, Mapping, Sequence

TABLE = pathlib.Path(__file__).resolve().with_name("limits.txt")
GATEWAY = TABLE.parents[2] / "gateway"
SOURCES = {"go": ("go", "*.go"), "ts": ("typescript/src", "**/*.ts")}
# These have only formats, hashes and random names, or serve a framework through the client's public methods.
OTHER_FILES = re.compile(r"(.*_test|xxh3|msgpack|websocket|stream_format|lineage|version|versions|slots|word|sha256|random|bytes|credentials|errors|express_session)\.(go|ts)")
# A job queue's format, and the defaults and bounds of its options. The queue's other files are checked.
JOB_FILES = re.compile(r"job_(format|options)\.go|(layout|job_options)\.ts")
COMMENT_OR_TEXT = re.compile(r"""/\*.*?\*/|//[^\n]*|"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*'|`[^`]*`|(?<=[ (!])/[^ /*](?:\\.|[^/\\\n])*/""", re.DOTALL)
# Numbers that are no limits.
OTHER_NUMBERS = re.compile("|".join((
    r"(status|StatusCode) [<>=!]+ \d{3}|expect\([\d, ]+\)|443 : 80|status: \d{3}|path\.split\(, 3\)",  # HTTP
    r"(Parse|Format|Append)(Int|Uint)\(.*?, 10(, \d+)?\)|0x7f|colon \+ 2|\[2\]uint|= \[2\]shardID|slotCount = \d+|maxKeyBytes = \d+",  # formats
    r"\) [*/] time\.\w+|[%/]time\.\w+|(Truncate|Round)\(time\.\w+|percent / 100|1000 \* Math",  # units
    r"random\(\) [*/] [\d *]+|\[16\]byte",  # random values
    r"= (0, )?1, 2(, \d)*|RANKS = .*")))  # enumerations
NUMBER = re.compile(r"(?<![\w.])(?![01]n?(?![\w.]))\d|\btime\.(Nanosecond|Microsecond|Millisecond|Second|Minute|Hour)\b")
UNITS_MS = {"Millisecond": 1, "Second": 1000, "Minute": 60_000, "Hour": 3_600_000}
MARGIN = 0.1  # of a deadline that is just below or above a limit


@dataclasses.dataclass(frozen=True)
class Limit:
    client: str
    file: str
    times_ms: tuple[int, ...]  # empty for a size or a count
    code: str

    @property
    def is_of_queues(self) -> bool:
        """Then no other call meets it."""
        return self.file.startswith(("job", "worker"))


def limits() -> list[Limit]:
    rows = (line.split(None, 3) for line in TABLE.read_text(encoding="utf-8").splitlines() if line and not line.startswith("#"))
    return [Limit(client, file, () if times == "-" else tuple(map(int, times.split(","))), code) for client, file, times, code in rows]


def time_limits_ms(library: str) -> list[int]:
    return sorted({ms for limit in limits() if library.startswith(limit.client) and not limit.is_of_queues for ms in limit.times_ms})


def around(ms: int) -> tuple[int, int]:
    step = max(1, round(MARGIN * ms))
    return ms - step, ms + step


def sources() -> dict[tuple[str, str], str]:
    """By client and file."""
    return {(client, str(path.relative_to(GATEWAY / folder))): path.read_text(encoding="utf-8")
            for client, (folder, pattern) in SOURCES.items() for path in sorted((GATEWAY / folder).glob(pattern))
            if not OTHER_FILES.fullmatch(path.name) and not JOB_FILES.fullmatch(path.name)}


def stated_ms(code: str) -> tuple[int, ...]:
    """The times that a row's code states directly."""
    in_go = tuple(int(count or 1) * UNITS_MS[unit] for count, unit in re.findall(r"(?<=[=,] )(?<!>= )(?:(\d+) \* )?time\.(\w+)(?=,|$)", code))
    return in_go or tuple(map(int, re.findall(r"_MS = ([\d_]+)$", code)))


def differences(rows: Sequence[Limit], texts: Mapping[tuple[str, str], str]) -> Iterator[str]:
    """Takes each row's code out of its file. No number but 0 and 1 may remain."""
    rest = {name: re.sub(r"[ \t]+", " ", COMMENT_OR_TEXT.sub("", text)) for name, text in texts.items()}
    for row in rows:
        name = row.client, row.file
        rest[name], count = re.subn(rf"(?<!\w){re.escape(row.code)}(?![\w.])", "", rest.get(name, ""), count=1)
        if count == 0:
            yield f"{row.file} no longer has: {row.code}"
        if stated_ms(row.code) not in ((), row.times_ms):
            yield f"the row has other milliseconds than its code: {row.code}"
    for (_, file), text in rest.items():
        yield from (f"{file} has a number without a row: {line.strip()}" for line in text.splitlines() if NUMBER.search(OTHER_NUMBERS.sub("", line)))

"""What a library's hook got for one call, as a driver reports it."""

import dataclasses


@dataclasses.dataclass(frozen=True)
class CallRecord:
    operation: str
    key: str
    duration_ms: float
    attempts: int
    node: str
    error: str  # its text. Empty: none
    retry_cause: str
    dump: str = dataclasses.field(repr=False)  # all that a logger could print of it

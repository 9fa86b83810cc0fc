"""The error of a call, as a driver reports it."""

import dataclasses


@dataclasses.dataclass(frozen=True)
class Failure:
    kind: str  # the class, or Go's code, in lower case and without underscores
    text: str  # without Go's prefix
    key: str
    index: int | None  # of a batch's operation
    dump: str = dataclasses.field(repr=False)  # all that a logger could print of it, with its stack and causes

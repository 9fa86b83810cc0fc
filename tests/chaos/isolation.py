"""Checks the transactions of a chaos run, and those of its restored backups. It needs no cluster.

Every key outside the bank's accounts holds a list of unique words, and a write appends one. So the final lists give
the order of all writes, and each read names the last write that it saw. Each function returns the problems that it finds.
"""

import bisect
import collections
import dataclasses
import graphlib
import json
import math
from collections.abc import Iterator

KEYS = "live/txn/"
ACCOUNTS, LISTS, ENTRIES = KEYS + "account/", KEYS + "list/", KEYS + "entry/"
MONEY = 6000
FEWEST_ACCOUNTS, MOST_ACCOUNTS = 4, 6
State = dict[str, str]  # a missing list is empty


@dataclasses.dataclass
class Transaction:
    client: str
    invoked: float
    returned: float = math.inf  # stays so if the outcome is unknown
    has_failed: bool = False  # it must have no effect
    reads: State = dataclasses.field(default_factory=dict)
    writes: State = dataclasses.field(default_factory=dict)  # whole lists

    @property
    def has_committed(self) -> bool:
        return self.returned < math.inf and not self.has_failed

    def writes_in(self, state: State) -> list[str]:
        return [key for key, value in self.writes.items() if value.split()[-1] in state.get(key, "").split()]


def is_start_of(earlier: str, later: str) -> bool:
    return not earlier or f"{later} ".startswith(f"{earlier} ")


def audit_problems(accounts: State) -> Iterator[str]:
    """Of one atomic read of all accounts. Each transaction checks its limit, so only a phantom can exceed it."""
    balances = [int(value) for value in accounts.values()]
    if sum(balances) != MONEY or min(balances) < 0:
        yield f"torn transfer: the accounts hold {sum(balances)} of {MONEY}: {accounts}"
    if not FEWEST_ACCOUNTS <= len(accounts) <= MOST_ACCOUNTS:
        yield f"phantom: there are {len(accounts)} accounts: {accounts}"


def ledger_problems(state: State) -> Iterator[str]:
    """Each bank transaction also writes an entry with its amounts. They must add up to the balances."""
    accounts = {key: value for key, value in state.items() if key.startswith(ACCOUNTS)}
    sums: collections.Counter[str] = collections.Counter()
    for key, value in state.items():
        if key.startswith(ENTRIES):
            sums.update(json.loads(value))
    if accounts:
        yield from audit_problems(accounts)
    for key in sorted({*accounts, *sums}):
        if int(accounts.get(key, 0)) != sums[key]:
            yield f"ledger: {key} holds {accounts.get(key)}, but its entries add up to {sums[key]}"


def state_problems(history: list[Transaction], state: State, earliest: float, latest: float) -> Iterator[str]:
    """A crash between the two times could have left this state.

    It has whole transactions, all that they read, and all that had committed before one of them began."""
    written = {(key, value.split()[-1]) for one in history for key, value in one.writes.items()}
    for key, value in state.items():
        words = [] if key.startswith(ACCOUNTS) else value.split()
        if len(set(words)) < len(words) or not all((key, word) in written for word in words):
            yield f"unknown write: {key} is {value!r}"
    present = [(one, one.writes_in(state)) for one in history if one.writes]
    reached = max([earliest, *(one.invoked for one, keys in present if keys)])
    for one, keys in present:
        if not keys:
            if one.has_committed and one.returned < reached:
                yield f"lost update: nothing is left of {one}"
        elif one.has_failed or one.invoked > latest:
            yield f"aborted or later write: {keys} have the words of {one}"
        elif len(keys) < len(one.writes):
            yield f"torn transaction: only {keys} have the words of {one}"
        else:
            yield from (f"lost update: {key} is {state.get(key)!r} after {one}"
                        for key, value in [*one.reads.items(), *one.writes.items()] if not is_start_of(value, state.get(key, "")))
    yield from ledger_problems(state)


def order_problems(history: list[Transaction], final: State) -> Iterator[str]:
    """Strict serializability: the dependencies and the real-time order form no cycle."""
    effective = sorted((one for one in history if one.has_committed or one.writes_in(final)), key=lambda one: one.returned)
    writer = {(key, value.split()[-1]): number for number, one in enumerate(effective) for key, value in one.writes.items()}
    writers = {key: [writer.get((key, word)) for word in value.split()] for key, value in final.items()}
    returns = [one.returned for one in effective]
    # Node n is a transaction. Node ~n is the moment of its return, which saves an edge for each pair.
    reasons: dict[tuple[int | None, int | None], str] = {}
    for number, one in enumerate(effective):
        reasons[number, ~number] = "returned before the start of"
        reasons[~number, ~(number + 1)] = ""
        if returned_before := bisect.bisect_left(returns, one.invoked):
            reasons[~(returned_before - 1), number] = ""
        for key, value in one.reads.items():
            if not is_start_of(value, final.get(key, "")):
                yield f"dirty read: {key} became {final.get(key)!r} after {one}"
                continue
            order, seen = writers.get(key, []), len(value.split())
            if seen:
                reasons[order[seen - 1], number] = f"wrote {key} for"
            if seen < len(order):
                reasons[number, order[seen]] = f"read {key} before the write of" if seen else f"missed the phantom {key} of"
    for key, order in writers.items():
        reasons.update(dict.fromkeys(zip(order, order[1:]), f"wrote {key} before"))
    graph: graphlib.TopologicalSorter[int] = graphlib.TopologicalSorter()
    for first, second in reasons:
        if first is not None and second is not None and first != second:
            graph.add(second, first)
    try:
        graph.prepare()
    except graphlib.CycleError as error:
        cycle = error.args[1]
        steps = [f"{effective[first]} {reasons[first, second]}" for first, second in zip(cycle, cycle[1:]) if first >= 0]
        yield "cycle: " + "\n    ".join([*steps, "the first"])


def final_problems(history: list[Transaction], final: State) -> list[str]:
    """`final` is read after the last transaction has ended."""
    return [*state_problems(history, final, math.inf, math.inf), *order_problems(history, final)]

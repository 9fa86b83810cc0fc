"""Checks job queues from what producers and workers were told, and from the stored keys. It shares no code with the product."""

import collections
import dataclasses
import itertools
import math
import re
from collections.abc import Iterator, Mapping, Set

JOBS = "jobs/"
ORDERS = f"{JOBS}order/"  # written in the transaction that adds a job
EFFECTS, FINISHERS = f"{JOBS}effect/", f"{JOBS}finisher/"  # written with a finish: a counter, and the claim
LOOPS = "loops/"
LOOP_QUEUE, LOOP_EFFECTS = f"{LOOPS}work", f"{LOOPS}effect/"
QUEUE_KEY = re.compile(r"\w+/\{\w+\}\.queue/(\w+)/(.*)")
POISON, PLAIN = "poison", "plain"  # the ends of jobs that always fail, and that are finished without an effect
OWN_ERROR = "set aside by "  # begins the errors that the test's own requests store
ENDINGS = "give back", "snooze", "set aside"
BY_ID = "cancel", "start"
HOLD_S, TRIES = 3, 4
EARLY_S = 1  # by which a hold may end early
State = dict[str, str]


@dataclasses.dataclass
class Call:
    """One request. Its times enclose it. A take has a job only if it was given one."""

    kind: str  # add, take, extend, finish, revive, or one of ENDINGS or BY_ID. Without a job: pause, resume or list
    job: str = ""  # the job's value, which is unique
    try_number: int = 0
    claim: int = 0  # the version in the receipt. It rises with each take, also if a snooze or a revival repeats the try's number
    queue: str = ""
    id: str = ""
    text: str = ""  # the error that a job is set aside with, or that the list showed before its revival
    has_writes: bool = False  # it is a transaction that also writes the job's order or effect
    outcome: str = "unknown"  # or ok, refused, or missing: the search has found no such job
    invoked: float = 0
    returned: float = math.inf


class JobCalls:
    """The calls about one job, without those that were refused."""

    def __init__(self, calls: list[Call]) -> None:
        self._calls = [call for call in calls if call.outcome not in ("refused", "missing")]
        self.misses = [call for call in calls if call.outcome == "missing"]
        self.takes = sorted(self.done("take"), key=lambda take: take.claim)
        self.ids = {call.id for call in self._calls if call.id}
        self.first_add = min((add.invoked for add in self.possible("add")), default=0)

    def possible(self, kind: str, begun_by: float = math.inf) -> list[Call]:
        return [call for call in self._calls if call.kind == kind and call.invoked <= begun_by]

    def done(self, kind: str, before: float = math.inf) -> list[Call]:
        return [call for call in self.possible(kind) if call.outcome == "ok" and call.returned < before]

    def endings(self, take: Call, begun_by: float = math.inf) -> dict[str, Call]:
        """The calls that may have ended the take's receipt, by kind."""
        return {kind: call for kind in ENDINGS for call in self.possible(kind, begun_by) if call.claim == take.claim}

    def early_s(self, take: Call, claimed: float, call: Call) -> float:
        """By how much the call has returned before the take's hold ended, if nothing excuses that. The hold began after `claimed`."""
        held_until = HOLD_S + max([claimed, *(one.invoked for one in self.done("extend") if one.claim == take.claim)])
        return held_until - call.returned if call.returned < held_until - EARLY_S and not self.endings(take, call.returned) else 0

    def may_be_revived(self, after: float, begun_by: float) -> bool:
        return any(call.outcome == "unknown" or call.returned > after for call in self.possible("revive", begun_by))


def by_job(history: list[Call]) -> dict[str, JobCalls]:
    calls = collections.defaultdict(list)
    for call in history:
        if call.job:
            calls[call.job].append(call)
    return {job: JobCalls(own) for job, own in calls.items()}


def try_problems(calls: JobCalls, take: Call, following: Call) -> Iterator[str]:
    """A take whose reply was lost may lie between the two. It has used a try, and has held the job."""
    endings, may_be_revived = calls.endings(take, following.returned), calls.may_be_revived(take.invoked, following.returned)
    if following.claim == take.claim or following.returned < take.invoked:
        yield f"got try {take.try_number} after try {following.try_number}"
    elif following.try_number < take.try_number + ("snooze" not in endings) and not may_be_revived:
        yield f"got try {following.try_number} after try {take.try_number}"
    for kind, next_try in ("snooze", take.try_number), ("set aside", 1):
        if kind in endings and endings[kind].outcome == "ok":
            if kind == "set aside" and not may_be_revived:
                yield f"was taken after try {take.try_number} had set it aside"
            elif following.try_number > next_try + (following.returned - endings[kind].invoked) // (HOLD_S - EARLY_S):
                yield f"got try {following.try_number} instead of {next_try} after its {kind}"


def take_problems(calls: JobCalls) -> Iterator[str]:
    if len(calls.ids) > 1:
        yield f"has several ids: {sorted(calls.ids)}"
    if calls.takes and not calls.possible("add"):
        yield "was taken, but never added"
    yield from (f"got try {take.try_number} of {TRIES}" for take in calls.takes if take.try_number > TRIES)
    claimed = calls.first_add  # a waiting take may have begun earlier
    for take, following in zip(calls.takes, calls.takes[1:]):
        yield from try_problems(calls, take, following)
        claimed = max(claimed, take.invoked)
        if early_s := calls.early_s(take, claimed, following):
            yield f"was retaken {early_s:.1f} s before the hold of try {take.try_number} ended"


def receipt_problems(calls: JobCalls) -> Iterator[str]:
    for finish in calls.done("finish"):
        if calls.takes[-1].claim > finish.claim:
            yield f"was finished by try {finish.try_number}, but also got try {calls.takes[-1].try_number}"
    for call in (call for kind in ("extend", "finish", *ENDINGS) for call in calls.done(kind)):
        if (any(take.claim > call.claim for take in calls.done("take", call.invoked))
                or any(ending.claim == call.claim for kind in ENDINGS for ending in calls.done(kind, call.invoked))):
            yield f"accepted the ended receipt of try {call.try_number} to {call.kind}"


def cancel_problems(calls: JobCalls) -> Iterator[str]:
    cancels = calls.done("cancel")
    if cancels and calls.done("finish"):
        yield "was both cancelled and finished"
    if len(cancels) > 1:
        yield f"was cancelled {len(cancels)} times"
    for cancel, take in itertools.product(cancels, calls.takes):
        if early_s := calls.early_s(take, max(calls.first_add, take.invoked), cancel):
            yield f"was cancelled {early_s:.1f} s before the hold of try {take.try_number} ended"
    for miss in calls.misses:
        if not calls.possible("finish", miss.returned) and not calls.possible("cancel", miss.returned):
            yield f"was missing for a {miss.kind}, although nobody had finished or cancelled it"
    gone = min((call.returned for call in (*cancels, *calls.misses)), default=math.inf)
    for kind in "take", "extend", "revive", *ENDINGS, *BY_ID:
        if any(call.invoked > gone for call in calls.done(kind)):
            yield f"was cancelled or missing, but a later {kind} has succeeded"


def error_problems(calls: JobCalls, text: str, earliest: float, latest: float) -> Iterator[str]:
    """The job was dead with this error, at one moment between the two times."""
    if not text:
        yield "is dead without an error"
    elif text.startswith(OWN_ERROR) and not any(call.text == text for call in calls.possible("set aside", latest)):
        yield f"is dead with an error that nobody gave it: {text!r}"
    for call in calls.done("set aside", earliest):
        if text != call.text and not calls.may_be_revived(call.invoked, latest):
            yield f"is dead with {text!r} instead of {call.text!r}"


def listing_problems(calls: JobCalls) -> Iterator[str]:
    """Of the first list that had the job. An earlier revival could overlap a later one."""
    for revival in calls.possible("revive")[:1]:
        yield from error_problems(calls, revival.text, -math.inf, revival.invoked)


def certain_pauses(history: list[Call]) -> Iterator[tuple[str, float, float]]:
    """The queue, and two times between which it was paused. A resume with an unknown outcome may take effect at any later time."""
    for pause in (call for call in history if call.kind == "pause" and call.outcome == "ok"):
        ends = min((call.invoked for call in history if (call.kind, call.queue) == ("resume", pause.queue) and call.outcome != "refused"
                    and (call.outcome == "unknown" or call.returned > pause.invoked)), default=math.inf)
        if pause.returned < ends:
            yield pause.queue, pause.returned, ends


def history_problems(history: list[Call]) -> list[str]:
    pauses, problems = list(certain_pauses(history)), []
    for job, calls in by_job(history).items():
        while_paused = (f"was taken while {queue} was paused" for take in calls.takes for queue, began, ended in pauses
                        if take.queue == queue and began < max(take.invoked, calls.first_add) and take.returned < ended)
        problems += [f"{job} {problem}" for problem in (*take_problems(calls), *receipt_problems(calls), *cancel_problems(calls), *while_paused,
                                                        *listing_problems(calls))]
    return problems


def effect_problems(job: str, calls: JobCalls, state: State, earliest: float, latest: float) -> Iterator[str]:
    effects, finisher = int(state.get(EFFECTS + job, 0)), int(state.get(FINISHERS + job, 0))
    if effects and calls.done("cancel"):
        yield "was cancelled, but has the effect of a finish"
    if effects > 1:
        yield f"took effect {effects} times"
    elif not effects and any(finish.has_writes for finish in calls.done("finish", earliest)):
        yield "was finished without its effect"
    elif effects and not any(finish.claim == finisher for finish in calls.possible("finish", latest)):
        yield f"has an effect of claim {finisher}, whose finish was refused or never sent"
    elif effects and finisher < calls.takes[-1].claim:
        yield f"has an effect of claim {finisher}, but also got try {calls.takes[-1].try_number}"


def presence_problems(job: str, calls: JobCalls, state: State, folders: list[str], earliest: float, latest: float) -> Iterator[str]:
    """`folders` are those of the queue that have the job."""
    adds, has_effect, has_order = calls.possible("add", latest), EFFECTS + job in state, ORDERS + job in state
    is_known = bool(folders) or has_effect
    may_have_gone = any(not finish.has_writes for finish in calls.possible("finish", latest)) or bool(calls.possible("cancel", latest))
    if len(folders) > 1:
        yield f"is stored several times: {folders}"
    if folders and (has_effect or calls.done("finish", earliest)):
        yield f"was finished, but is still in {folders[0]}/"
    if folders and (calls.done("cancel", earliest) or any(miss.returned < earliest for miss in calls.misses)):
        yield f"was cancelled or missing, but is still in {folders[0]}/"
    if (is_known or has_order) and not adds:
        yield "exists, although its add was refused or never sent"
    if (has_order or calls.done("add", earliest) or calls.done("take", earliest)) and not (is_known or may_have_gone):
        yield "was lost"
    if is_known and not has_order and any(add.has_writes for add in adds):
        yield "was added without its order"


class StoredJobs:
    """What the queues' keys in a state say, by the job's value."""

    def __init__(self, state: State) -> None:
        keys = {match.groups(): value for key, value in state.items() if (match := QUEUE_KEY.fullmatch(key))}
        self.folders: dict[str, list[str]] = collections.defaultdict(list)
        for (folder, _), job in keys.items():
            if folder in ("ready", "later", "dead"):
                self.folders[job].append(folder)
        self.errors = {job: keys.get(("errors", name), "0 0 ").split(" ", 2)[2] for (folder, name), job in keys.items() if folder == "dead"}
        owners = {"holds": ("ready", "later"), "tries": ("ready", "later"), "errors": ("dead",)}
        self.problems = [f"{folder}/{name} has no job" for folder, name in keys
                         if folder in owners and not any((owner, name) in keys for owner in owners[folder])]


def state_problems(history: list[Call], state: State, earliest: float = math.inf, latest: float = math.inf) -> list[str]:
    """`state` has the keys under JOBS at one moment between the two times. By default that is after all calls."""
    stored = StoredJobs(state)
    problems = stored.problems
    for job, calls in {**dict.fromkeys(stored.folders, JobCalls([])), **by_job(history)}.items():
        errors = error_problems(calls, stored.errors[job], earliest, latest) if job in stored.errors else ()
        problems += [f"{job} {problem}" for problem in (*presence_problems(job, calls, state, stored.folders[job], earliest, latest),
                                                        *effect_problems(job, calls, state, earliest, latest), *errors)]
    return problems


def loop_problems(adds: Mapping[str, bool], returned: Set[str], state: State) -> list[str]:
    """For the drained queue of the libraries' loops. `adds` says of each job's text whether it was acknowledged.

    `returned` has the names of the jobs whose handler has run to its end."""
    stored = StoredJobs(state)
    problems = stored.problems
    for job, is_acknowledged in adds.items():
        name, folders = job.split()[0], stored.folders[job]
        effects = int(state.get(LOOP_EFFECTS + name, 0))
        if "permanent=" in job:
            is_done = bool(folders)
            if folders and (folders != ["dead"] or name not in stored.errors[job]):
                problems.append(f"{name} is not dead once with its error: {folders}, {stored.errors.get(job)!r}")
        else:
            is_done = effects > 0 if "finish=" in job else name in returned
            if folders and (is_acknowledged or is_done):  # an add with an unknown outcome may have just arrived
                problems.append(f"{name} is still in {folders[0]}/")
        if effects > 1:
            problems.append(f"{name} took effect {effects} times")
        if not is_done and (is_acknowledged or name in returned):
            problems.append(f"{name} was lost")
    return problems

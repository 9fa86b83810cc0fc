"""An upgrade of a client breaks nothing: in each scenario, it must do as well as the best release, in each count.

All versions run at the same time on one cluster. So they meet the same fault, and the same load on the machine.
"""

import collections
import itertools
import os
import random
import sys
import time
from collections.abc import Callable, Iterator, Mapping, Sequence

from application import Call, FurtherClient
from contender import Contender
from contract_test import NODES, ContractTest
from libraries import checkout_of, has_commit
from nodes import PATIENCE_S, poll
from score import WITH_DEADLINE, Score, in_order, table, within
from workload import STEP_S, Request

RELEASES = {"0.5.0": "5a38a0e", "0.6.0": "52aa5cb", "0.7.0": "7706ab1", "0.8.0": "7fdb8f0"}
CANDIDATE = "candidate"
SEED = int(os.environ.get("DISTRIKV_SEED", 1))
MIN_ROUNDS = int(os.environ.get("DISTRIKV_ROUNDS", 1))
MAX_ROUNDS = max(MIN_ROUNDS, 4)
RELEASES_GRACE_S = 3
WARM_UP_ROUNDS = 20
FIRST_PROXY_PORT = 8010

# The releases that contradict each other, by library, scenario and count. README.md has the reasons.
CONTRADICTIONS = {
    **{("go", scenario, "connections"): ("0.5.0", "0.6.0") for scenario in ("refused writes", "dead shard", "frozen node")},
    **{(library, "unknown shards", "connections"): ("0.5.0", "0.6.0", "0.7.0") for library in ("ts", "ts-node")},
}
# The faults that the comparison must find, by library and scenario: a release, and the count in which it is worse than an earlier one.
KNOWN_FAULTS = {
    ("go", "refused writes"): ("0.6.0", "rare get on s2"),
    ("go", "dead shard"): ("0.6.0", "rare put on s1"),
    ("go", "restrictive proxy"): ("0.6.0", "get on s1"),
    ("ts-node", "failover"): ("0.6.0", "late overwrites"),
    ("ts-node", "stall"): ("0.6.0", "locks in order"),
    ("ts-node", "frozen node"): ("0.6.0", "exits"),
    ("go", "wide batches"): ("0.7.0", "rare batch"),
    ("go", "cold start"): ("0.7.0", within("put over 200 ms", 550)),
    ("go", "deadlines"): ("0.7.0", within("put near 250 ms", 225)),
    ("ts-node", "quiet service"): ("0.7.0", within("healthy get every 3 s", 200)),
    ("go", "slow puts"): ("0.7.0", "connections"),
    **{(library, "unknown shards"): ("0.7.0", "rare put") for library in ("ts", "ts-node")},
    **{(library, "short proxy timeout"): ("0.7.0", "get beside waiters") for library in ("ts", "ts-node")},
}
# A fault of short deadlines shows only on a machine that can meet them: some version must succeed in this share of the calls.
FAST_ENOUGH = 0.85


def on_schedule(steps: int) -> Iterator[int]:
    began = time.monotonic()
    for step in range(steps):
        time.sleep(max(0, began + step * STEP_S - time.monotonic()))
        yield step


class Contest(ContractTest):
    """What the parts of the comparison share."""

    def judge(self, scenario: str, play_round: Callable[[int], None]) -> None:
        """Judges the sums of all rounds. A further round evens out noise, but cannot hide a client that is always worse."""
        if not all(map(has_commit, RELEASES.values())):
            self.skipTest("needs the git history")
        totals: dict[str, Score] = collections.defaultdict(Score)
        for rounds in range(1, MAX_ROUNDS + 1):
            play_round(SEED + rounds - 1)
            for contender in self.contenders:
                contender.count_connections()
                totals[contender.name].add_all(contender.score)
            problems = self.problems(scenario, totals)
            if rounds == MAX_ROUNDS or (rounds >= MIN_ROUNDS and not problems):
                break
            self.doCleanups()
        report = "\n".join(["", f"rounds: {rounds}, from seed {SEED}", table(totals), *problems])
        if problems:
            self.fail(report)
        print(report, file=sys.stderr)

    def problems(self, scenario: str, totals: Mapping[str, Score]) -> list[str]:
        def is_worse(client: str, count: str) -> bool:
            earlier = {name: totals[name] for name in itertools.takewhile(lambda name: name != client, RELEASES)}
            return totals[client].is_worse(count, earlier, CONTRADICTIONS.get((self.library.name, scenario, count), ()))

        counts = in_order({count for score in totals.values() for count in score.chances})
        problems = [f"worse than a release: {count}" for count in counts if is_worse(CANDIDATE, count)]
        problems += [f"a longer deadline does worse: {longer}, against {shorter}" for shorter, longer in totals[CANDIDATE].drops()]
        if (known := KNOWN_FAULTS.get((self.library.name, scenario))) and not is_worse(*known):
            release, count = known
            if WITH_DEADLINE.fullmatch(count) and all(score.counts[count] < FAST_ENOUGH * score.chances[count] for score in totals.values()):
                print(f"\nthe machine is too busy to show the known fault of {release}: {count}", file=sys.stderr)
            else:
                problems.append(f"the known fault of {release} was not found: {count}")
        if not max(score.counts["get on s1"] for score in totals.values()):
            problems.append("no client has read anything")
        return problems

    def start_contenders(self, seed: int, nodes: str = NODES, proxy: str = "", further: Sequence[FurtherClient] = ()) -> None:
        """With `proxy`, each has an nginx of its own, with these locations."""
        checkouts = {name: checkout_of(commit) for name, commit in RELEASES.items()} | {CANDIDATE: self.checkout}
        self.order = random.Random(seed)
        started: dict[int, Contender] = {}
        # In random order, because the last one is the least warm.
        for port, (name, checkout) in self.order.sample(list(enumerate(checkouts.items(), FIRST_PROXY_PORT)), len(checkouts)):
            url = self.start_nginx(proxy, port) if proxy else ""
            started[port] = Contender(name, self.application(nodes, url=url, checkout=checkout, further=further))
            started[port].score.further_clients = len(further)
        self.contenders = [started[port] for port in sorted(started)]
        self.warm_up("get")

    def warm_up(self, verb: str) -> None:
        """Node is several times slower at first."""
        for _ in range(WARM_UP_ROUNDS):
            calls = [call for one in self.contenders for call in one.application.start_all(Call(verb, self.key) for _ in range(4))]
            self.assertTrue(all(call.succeeds() for call in calls))

    def start_everywhere(self, requests: Sequence[Request]) -> None:
        for contender in self.order.sample(self.contenders, len(self.contenders)):
            contender.add(requests)
            contender.advance()

    def await_calls(self) -> None:
        """Some calls of the released Python clients last for minutes. Those count as failed."""
        def running() -> dict[str, list[Call]]:
            return {contender.name: contender.advance() for contender in self.contenders}

        poll(lambda: not running()[CANDIDATE], PATIENCE_S, STEP_S)
        self.assertEqual(running()[CANDIDATE][:3], [], "calls that do not end")
        poll(lambda: not any(running().values()), PATIENCE_S if self.library.uses_http else RELEASES_GRACE_S, STEP_S)

"""An upgrade of a client breaks nothing: in each scenario, it must do as well as the newest release, in each count.

Both versions run at the same time on one cluster. So they meet the same fault, and the same load on the machine.
"""

import collections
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
from score import Score, in_order, table
from workload import STEP_S, Request

RELEASE, RELEASE_COMMIT = "0.9.0", "0c52350"
CANDIDATE = "candidate"
SEED = int(os.environ.get("DISTRIKV_SEED", 1))
MIN_ROUNDS = int(os.environ.get("DISTRIKV_ROUNDS", 1))
MAX_ROUNDS = max(MIN_ROUNDS, 4)
RELEASE_GRACE_S = 3
WARM_UP_ROUNDS = 20
FIRST_PROXY_PORT = 8010


def on_schedule(steps: int) -> Iterator[int]:
    began = time.monotonic()
    for step in range(steps):
        time.sleep(max(0, began + step * STEP_S - time.monotonic()))
        yield step


class Contest(ContractTest):
    """What the parts of the comparison share."""

    def judge(self, scenario: str, play_round: Callable[[int], None]) -> None:
        """Judges the sums of all rounds. A further round evens out noise, but cannot hide a client that is always worse."""
        if not has_commit(RELEASE_COMMIT):
            self.skipTest("needs the git history")
        totals: dict[str, Score] = collections.defaultdict(Score)
        for rounds in range(1, MAX_ROUNDS + 1):
            play_round(SEED + rounds - 1)
            for contender in self.contenders:
                contender.count_connections()
                totals[contender.name].add_all(contender.score)
            problems = self.problems(totals)
            if rounds == MAX_ROUNDS or (rounds >= MIN_ROUNDS and not problems):
                break
            self.doCleanups()
        report = "\n".join(["", f"{scenario}, rounds: {rounds}, from seed {SEED}", table(totals), *problems])
        if problems:
            self.fail(report)
        print(report, file=sys.stderr)

    def problems(self, totals: Mapping[str, Score]) -> list[str]:
        counts = in_order({count for score in totals.values() for count in score.chances})
        problems = [f"worse than {RELEASE}: {count}" for count in counts if totals[CANDIDATE].is_worse(count, totals[RELEASE])]
        problems += [f"a longer deadline does worse: {longer}, against {shorter}" for shorter, longer in totals[CANDIDATE].drops()]
        if not max(score.counts["get on s1"] for score in totals.values()):
            problems.append("no client has read anything")
        return problems

    def start_contenders(self, seed: int, nodes: str = NODES, proxy: str = "", further: Sequence[FurtherClient] = ()) -> None:
        """With `proxy`, each has an nginx of its own, with these locations."""
        checkouts = {RELEASE: checkout_of(RELEASE_COMMIT), CANDIDATE: self.checkout}
        self.order = random.Random(seed)
        started: dict[int, Contender] = {}
        # In random order, because the last one is the least warm.
        for port, (name, checkout) in self.order.sample(list(enumerate(checkouts.items(), FIRST_PROXY_PORT)), len(checkouts)):
            url = self.start_nginx(proxy, port) if proxy else ""
            started[port] = Contender(name, self.application(nodes, url=url, checkout=checkout, further=further, is_offered_stream=not proxy))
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
        """Some calls of the released Python client last for minutes. Those count as failed."""
        def running() -> dict[str, list[Call]]:
            return {contender.name: contender.advance() for contender in self.contenders}

        poll(lambda: not running()[CANDIDATE], PATIENCE_S, STEP_S)
        self.assertEqual(running()[CANDIDATE][:3], [], "calls that do not end")
        poll(lambda: not any(running().values()), PATIENCE_S if self.library.uses_http else RELEASE_GRACE_S, STEP_S)

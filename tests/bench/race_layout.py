"""The group default-layout of scripts/race: one shard for each of three nodes, on this machine's disk and with slower syncs.

Valkey or Redis runs beside it with one primary and with three. Each layout has its own column, and the group its own part of the page."""

from dataclasses import replace
from pathlib import Path

import page
import race_report
import slow_sync
from cluster import NAMES
from contest import NOT_INSTALLED, OURS, Contest, Row, Schedule, Store
from engine_servers import APIS, SESSIONS, Work
from race_report import DEFAULT, SLOW, SYSTEMS, Lines, title_of
from rounds import RATE, Figures, ratio, spread_text
from servers import Group, Server
from session import say
from tables import aligned

NAME = "default-layout"
PART = page.Part(f"scripts/race --only {NAME} --write")
SECONDS = 1  # of a measurement, unless --seconds is given; a round has about 50
CLIENTS, BATCH = 32, 64
PRIMARIES = {1: "1 primary", len(NAMES): f"{len(NAMES)} primaries"}
SESSION_WRITE_SHARE = 0.1
IDLE_AFTER = "3s"  # shortens the wait for the checkpoint after a fill; a load never pauses so long


class LayoutRow(Row):
    def works_of(self, system: str) -> dict[str, Work]:
        if system == OURS or self.work.nodes == 1:
            return {"": self.work}
        return {f", {name}": replace(self.work, shards=count) for count, name in PRIMARIES.items()}


def rows(keys: int, peers: tuple[str, ...], orders: Path) -> list[Row]:
    """`peers` has Valkey or Redis."""
    single = Work("set", CLIENTS, 1, keys, True, len(NAMES))
    sessions = replace(single, operation=SESSIONS, values=orders)
    three = [(f"{CLIENTS}", "three nodes, SET", single),
             (f"{CLIENTS}x{BATCH}", f"three nodes, batches of {BATCH}", replace(single, batch=BATCH)),
             (SESSIONS, "three nodes, sessions", sessions)]
    solo = [(f"solo-{CLIENTS}", "one node, SET", replace(single, nodes=1)),
            (f"solo-{SESSIONS}", "one node, sessions", replace(sessions, nodes=1))]
    return [LayoutRow(f"{group}-{name}", title, work, peers)
            for group, works in ((DEFAULT, three), (SLOW, three + solo)) for name, title, work in works]


def servers_of(store: Store) -> list[Server]:
    return list(store.members) if isinstance(store, Group) else [store]


def least_syncs(work: Work, operations: float) -> float:
    """A sync covers at most one call of each client, and every copy syncs each write.
    Half of that allows for a copy that lags, and for the random share of writes among sessions."""
    writes = operations * (SESSION_WRITE_SHARE if work.operation == SESSIONS else 1)
    return work.nodes * writes / (work.callers * work.batch) / 2


class LayoutContest(Contest):
    def new_store(self, system: str, work: Work) -> Store:
        store = super().new_store(system, work)
        for server in servers_of(store):
            server.environment = {"DISTRIKVD_IDLE_AFTER": IDLE_AFTER}
        return store


class SlowContest(LayoutContest):
    """Fails unless the delay has reached all syncs."""

    def __init__(self, folder: Path, programs: Path, rows: list[Row], schedule: Schedule):
        super().__init__(folder, programs, rows, schedule)
        self.library = slow_sync.build(folder)
        self.servers: list[Server] = []  # of the current turn

    def new_store(self, system: str, work: Work) -> Store:
        store = super().new_store(system, work)
        self.servers += servers_of(store)
        for server in self.servers:
            slow_sync.preload(self.library, server)
        return store

    def run_turn(self, number: int, system: str, works: list[Work]) -> None:
        self.servers = []
        with slow_sync.explaining_kills(self.servers):
            super().run_turn(number, system, works)

    def measure_forms(self, server: Store, work: Work, number: int) -> dict[str, Figures]:
        before = slow_sync.delayed_syncs(self.servers)
        found = super().measure_forms(server, work, number)
        operations = sum(one[RATE] * one["seconds"] for one in found.values())
        syncs = slow_sync.require_syncs(self.servers, before, least_syncs(work, operations))
        say(f"    {syncs:,} syncs took {slow_sync.DELAY_MS} ms longer")
        return found


def measure(run_dir: Path, programs: Path, wanted: list[Row], schedule: Schedule) -> Figures:
    contests = [kind(run_dir, programs, chosen, schedule) for group, kind in ((DEFAULT, LayoutContest), (SLOW, SlowContest))
                if (chosen := [row for row in wanted if row.name.startswith(group)])]
    for number in range(1, schedule.rounds + 1):
        for contest in contests:
            contest.run_round(number)
    return {"seconds": schedule.write_seconds, "keys": wanted[0].work.keys, "sync_delay_ms": slow_sync.DELAY_MS,
            "rows": [contest.compare(row) for contest in contests for row in contest.rows]}


def peer_forms(row: Figures, peer: str) -> list[tuple[str, Figures] | None]:
    """The name and summary of the fastest form, for each number of primaries. A single server counts as one primary."""
    found = row["systems"][peer]
    forms = {} if found == NOT_INSTALLED else found["forms"]
    layouts = [{form.removesuffix(f", {name}"): one for form, one in forms.items() if form.endswith(name)} for name in PRIMARIES.values()]
    layouts[0] = layouts[0] or forms
    return [max(each.items(), key=lambda form: form[1][RATE], default=None) for each in layouts]


def tables(report: Figures) -> tuple[Lines, Lines]:
    """The rates and their ratios."""
    [peer] = (system for system in report["rows"][0]["systems"] if system != OURS)
    rates: Lines = [(f"Operations/s, {CLIENTS} clients", *(f"{SYSTEMS[OURS]}, {api}" for api in APIS.values()),
                     *(f"{SYSTEMS[peer]}, {name}" for name in PRIMARIES.values()))]
    ratios: Lines = [("Ratio of the medians", *(f"{api} / {name}" for name in PRIMARIES.values() for api in APIS.values()))]
    for row in report["rows"]:
        ours, others = [row["systems"][OURS]["forms"][form] for form in APIS], peer_forms(row, peer)
        rates.append((title_of(row), *map(spread_text, ours), *(race_report.form_cell(*other) if other else "" for other in others)))
        ratios.append((title_of(row), *(f"{ratio(one, other[1])['median']:.2f}" if other else "" for other in others for one in ours)))
    return rates, ratios


def conditions(report: Figures) -> str:
    """The page omits the line with the hardware if it repeats, so the first line has the time of a sync."""
    systems = report["rows"][0]["systems"]
    versions = ", ".join(f"{SYSTEMS[system]} {version}" for system, version in report["versions"].items() if system in systems)
    machine = dict(report["machine"])
    subject = f"{versions}; {report['keys']:,} keys; this disk syncs a small write in {machine.pop('sync_ms'):.2g} ms"
    return page.conditions(report | {"machine": machine}, subject, race_report.summaries(report))


def own_report(race: Figures) -> Figures:
    return {name: race[name] for name in ("date", "rounds", "machine", "versions")} | race["layout"]


def details(race: Figures) -> str:
    report = own_report(race)
    return "\n\n".join([*("\n".join(aligned(lines)) for lines in (race_report.form_lines(report), *tables(report))), conditions(report)])


def write(race: Figures, root: Path) -> None:
    report = own_report(race)
    rates, _ = tables(report)
    PART.write(root, page.markdown(rates), conditions(report))

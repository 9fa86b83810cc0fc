"""On a secure cluster: a user loses its token or its grant while Node or Go has a stream open with it."""

import contextlib
import itertools
import json
import random

import clients
import go_door
import typescript_door
from commands import Commands
from machines import Machines
from nodes import eventually, poll, request
from stream_calls import offers_stream
from workload import FIXED, get

KEY = next(iter(FIXED))
STEP_S = 5  # under faults, a round is given up after that
LANGUAGES = [name for name, absence in (("ts-node", typescript_door.ABSENCE), ("go", go_door.ABSENCE)) if not absence]
COMMANDS = {"user remove {}": "unauthenticated", "user rotate {}": "unauthenticated", "user revoke {} --prefix fixed/": "forbidden"}


class RevokedStreams:
    def __init__(self, cluster: Machines, commands: Commands, choice: random.Random) -> None:
        self.cluster, self.commands, self.choice, self.journal = cluster, commands, choice, cluster.journal
        self._names = (f"streamer{number}" for number in itertools.count(1))

    def revoke_one(self) -> None:
        if LANGUAGES:
            self._play_round(self.choice.choice(LANGUAGES))

    def check(self) -> None:
        """After healing, a round must complete in each language."""
        if all(offers_stream(self.cluster.hosts[node]) for node in self.cluster.nodes()):
            for language in LANGUAGES:
                eventually(lambda: self._play_round(language), f"a {language} client loses its rights on an open stream")

    def _play_round(self, language: str) -> bool:
        """Once a node refuses the user a plain request, it must also refuse its calls. Returns whether it got that far."""
        user, node = next(self._names), self.choice.choice(self.cluster.nodes())
        file, host, process = self.cluster.folder / f"{user}.json", self.cluster.hosts[node], self.cluster.processes[node]
        if not self.commands.run(f"user add {user} --read fixed/ --out {file}", STEP_S):
            return False
        token = json.loads(file.read_text())["token"]
        command, code = self.choice.choice(list(COMMANDS.items()))

        def is_refused() -> bool:
            reply = request(f"{host}:8080", "GET", f"/v1/kv/{KEY.decode()}", headers={"Authorization": f"Bearer {token}"}, timeout_s=clients.TIMEOUT_S)
            return reply.status >= 400 and reply.json()["error"]["code"] == code

        door = clients.Go(lambda: [host], token) if language == "go" else clients.TypeScript(lambda: [host], language, token)
        with contextlib.closing(door):
            if not (poll(lambda: door.one(get(KEY)) and door.stream_calls, STEP_S) and self.commands.run(command.format(user), STEP_S)
                    and poll(is_refused, STEP_S)):
                return False
            answer = door.one(get(KEY))
        if self.cluster.processes[node] is not process:  # after a restart, it may have had older rights for a moment
            return False
        if answer.code not in (code, *clients.TRANSIENT):
            self.journal.violation("revoked stream", f"{language} got {answer} from {node} after: distrikv {command.format(user)}")
        self.journal.count("revoked streams", answer.code == code)
        return answer.code == code

"""Completion in an interactive zsh, by pressing Tab. test_completion.py has more cases of the code that bash shares."""

import os
import pathlib
import pty
import shutil
import subprocess
import tempfile
import unittest

SCRIPT = pathlib.Path(__file__).resolve().parents[3] / "gateway/cli/distrikv.bash"
# Enter records the line instead of running it, and exits on an empty one. Keys are typed once the line editor has the terminal.
SETUP = """
record() { [[ -n $BUFFER ]] || exit 0; print -r -- ${BUFFER% } >>lines; BUFFER= }
zle-line-init() { print ready }
zle -N accept-line record
zle -N zle-line-init
autoload compinit
"""
COMPLETIONS = {
    "distrikv stat": "distrikv status",
    "distrikv --json shard w": "distrikv --json shard weigh",
    "distrikv help topology n": "distrikv help topology new",
    "distrikv set city Delhi --if-m": "distrikv set city Delhi --if-missing",
    "distrikv import --format m": "distrikv import --format msgpack",
    "distrikv credentials rotate --days 9 dir ca s": "distrikv credentials rotate --days 9 dir ca switch",
    "distrikv status --topology clu": "distrikv status --topology cluster.toml",
    "distrikv --node stat": "distrikv --node stat",
    "distrikvd --existing": "distrikvd --existing-cluster",
}


class ZshCompletion(unittest.TestCase):
    def completed(self, activation: str) -> list[str]:
        home = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        shutil.copy(SCRIPT, home / "_distrikv")
        (home / "cluster.toml").touch()
        (home / ".zshrc").write_text(SETUP + activation, encoding="utf-8")
        environment = {"HOME": str(home), "TERM": "dumb", "PATH": f"{os.environ['DKV_PROGRAMS']}:{os.environ['PATH']}"}
        keyboard, terminal = pty.openpty()
        self.addCleanup(os.close, keyboard)
        self.addCleanup(os.close, terminal)
        with subprocess.Popen(["timeout", "--signal=KILL", "120", "zsh", "--no-globalrcs", "--no-monitor", "-i"], cwd=home, env=environment,
                              stdin=terminal, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, start_new_session=True) as shell:
            assert shell.stdout
            self.assertEqual(shell.stdout.readline(), "ready\n")
            os.write(keyboard, "".join(f"{line}\t\n" for line in COMPLETIONS).encode() + b"\n")
            self.assertEqual(shell.communicate(), ("", ""))
        return (home / "lines").read_text(encoding="utf-8").splitlines()

    def test_installed_in_fpath(self) -> None:
        self.assertEqual(self.completed("fpath=(~ $fpath); compinit -u -D"), list(COMPLETIONS.values()))

    def test_sourced(self) -> None:
        self.assertEqual(self.completed("compinit -u -D; source ~/_distrikv"), list(COMPLETIONS.values()))

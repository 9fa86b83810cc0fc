"""Acts between a command's preview and its confirmation."""

import re
import subprocess
from collections.abc import Callable, Sequence


def confirm_after(command: Sequence[str], action: Callable[[], object]) -> subprocess.CompletedProcess[str]:
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as process:
        assert process.stderr is not None
        preview = ""
        while not (prompt := re.search(r"name \((.*)\) to confirm: $", preview)):
            character = process.stderr.read(1)
            assert character, f"the command did not ask: {preview}"
            preview += character
        action()
        stdout, stderr = process.communicate(f"{prompt[1]}\n")
    return subprocess.CompletedProcess(command, process.returncode, stdout, preview + stderr)

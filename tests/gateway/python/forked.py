"""Work in a forked process."""

import ctypes
import gc
import os
import select
import signal
from typing import Callable


def fork_in_c() -> int:
    """As uWSGI does, without Python's hooks. No other Python thread may be running."""
    return int(ctypes.PyDLL(None).fork())


def in_child(work: Callable[[], object], fork: Callable[[], int] = os.fork) -> str:
    """What `work` returns or raises there, as text."""
    outcome, told = os.pipe()
    child = fork()
    if child == 0:
        try:
            text = str(work())
            gc.collect()
        except BaseException as error:  # of any kind: nothing of the parent's may run on here
            text = repr(error)
        os.write(told, text.encode())
        os._exit(0)
    os.close(told)
    try:
        if not select.select([outcome], [], [], 60)[0]:
            os.kill(child, signal.SIGKILL)
            return "it hangs"
        return os.read(outcome, 10_000).decode()
    finally:
        os.close(outcome)
        os.waitpid(child, 0)

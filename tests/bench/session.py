"""What all programs behind scripts/bench share: their options, a locked run folder that is cleaned up however they end,
and their output as a table and as JSON."""

import argparse
import fcntl
import json
import math
import os
import shutil
import signal
import sys
from pathlib import Path
from typing import Callable

import idle
from servers import Failed


def say(text: str):
    print(text, file=sys.stderr, flush=True)


def positive(kind: Callable[[str], float]) -> Callable[[str], float]:
    def number(text: str) -> float:
        if not 0 < (value := kind(text)) < math.inf:
            raise argparse.ArgumentTypeError("must be a number above 0")
        return value
    return number


def is_quick(arguments: list[str]) -> bool:
    """Known before parsing, because the defaults depend on it."""
    return "--quick" in arguments


def parser_of(program: str, arguments: list[str], rounds: tuple[int, int] | None = None,
              seconds: tuple[float, float] | None = None) -> argparse.ArgumentParser:
    """`rounds` and `seconds` add those options. Each is the default without --quick, and the default with it."""
    parser = argparse.ArgumentParser(prog=program, allow_abbrev=False)
    parser.add_argument("--programs", type=lambda text: Path(text).resolve(), required=True,
                        help="folder of distrikvd and distrikv-bench")
    parser.add_argument("--run-dir", required=True, help="folder for the servers' data")
    parser.add_argument("--quick", action="store_true", help="a short smoke test")
    parser.add_argument("--json", help="also write all results to this file")
    parser.add_argument("--require-idle", action="store_true", help="repeat a measurement that other programs have disturbed")
    if rounds:
        parser.add_argument("--rounds", type=positive(int), default=rounds[is_quick(arguments)], help="number of rounds")
    if seconds:
        parser.add_argument("--seconds", type=positive(float), default=seconds[is_quick(arguments)],
                            help="duration of each measurement")
    return parser


def add_keys(parser: argparse.ArgumentParser, arguments: list[str]) -> None:
    parser.add_argument("--keys", type=positive(int), default=20_000 if is_quick(arguments) else 1_000_000, help="number of keys")


def add_only(parser: argparse.ArgumentParser, names: list[str], default: list[str], action: str = "store") -> None:
    def rows(text: str) -> list[str]:
        if unknown := [name for name in text.split(",") if name not in names]:
            parser.error(f"unknown row {unknown[0]}; choose from " + ", ".join(names))
        return text.split(",")
    parser.add_argument("--only", type=rows, action=action, default=default, help="rows to measure: " + ", ".join(names))


def add_baseline(parser: argparse.ArgumentParser) -> None:
    def folder(text: str) -> Path:
        if not Path(text, "distrikvd").is_file():
            raise argparse.ArgumentTypeError(f"there is no distrikvd in {text}")
        return Path(text).resolve()
    parser.add_argument("--baseline", type=folder, help="folder with the distrikvd of another build")


def conduct(options, folders: tuple[str, ...], measure: Callable[[Path], dict], table: Callable[[dict], str]) -> int:
    """Measures in the run folder, of which the named folders are this program's, and prints the table. Returns the
    exit code."""
    stop_on_signals()
    idle.is_required = options.require_idle
    run_dir = Path(options.run_dir).resolve()
    try:
        lock = claim(run_dir, folders)
    except (Failed, OSError) as problem:
        say(f"error: {problem}")
        return 1
    try:
        if options.json:
            open(options.json, "a").close()  # better now than after half an hour
        found = measure(run_dir)
        if options.json:
            Path(options.json).write_text(json.dumps(found, indent=2) + "\n")
        print(table(found))
        return 0
    except KeyboardInterrupt:
        say("\ninterrupted; the servers were stopped and their data deleted")
        return 130
    except (Failed, idle.Disturbed, OSError) as problem:
        say(f"error: {problem}")
        return 1
    finally:
        for folder in folders:
            shutil.rmtree(run_dir / folder, ignore_errors=True)
        os.unlink(run_dir / "lock")
        lock.close()
        try:
            run_dir.rmdir()
        except OSError:
            pass  # there is something of somebody else in it


def claim(run_dir: Path, folders: tuple[str, ...]):
    """One benchmark at a time: two would spoil each other's figures. Clears away what a killed one left."""
    run_dir.mkdir(parents=True, exist_ok=True)
    lock = open(run_dir / "lock", "w")  # held until this process ends
    try:
        fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except OSError:
        raise Failed(f"another benchmark is running in {run_dir}") from None
    for folder in folders:
        shutil.rmtree(run_dir / folder, ignore_errors=True)
    return lock


def stop_on_signals():
    """All three end this program by an exception, so with everything cleared away."""
    def interrupt(*_):
        raise KeyboardInterrupt
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):  # SIGINT too: a background job has it ignored
        signal.signal(number, interrupt)

"""Keeps a test program and everything it starts away from the machine's network."""

import os
import sys

LAN = "10.117.0"  # browsers trust it less than 127.0.0.1


def enter_own_network() -> None:
    """Restarts this program in a network that has only local addresses, unless it is there. Whatever it starts ends with it."""
    if sys.argv[1] == "--inside":
        del sys.argv[1]
        return
    make = "ip link set lo up && ip address add \"$0.1/24\" dev lo && exec \"$@\""
    user = () if os.geteuid() == 0 else ("--map-root-user",)
    os.execvp("unshare", ["unshare", "--net", "--pid", "--fork", "--kill-child", "--mount-proc", *user,
                          "sh", "-c", make, LAN, sys.executable, sys.argv[0], "--inside", *sys.argv[1:]])

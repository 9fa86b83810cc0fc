"""What a seed's number decides. The cycle of five is independent of those for disks, host names and memory."""


def is_unaided(seed: int) -> bool:
    """No command is forced, no folder is rolled back, and most keepers keep their folders."""
    return seed % 5 in (0, 1, 3)


def wants_wipe(seed: int) -> bool:
    return seed % 5 == 1


def releases_back(seed: int) -> int:
    """1 if the seed upgrades from the newest release, 2 or 3 if from an older one, and 0 if it does not upgrade."""
    return {3: 1, 8: 2, 13: 1, 18: 3}.get(seed % 20, 0)

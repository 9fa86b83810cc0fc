"""What a seed's number decides. The cycle of five is independent of those for disks, host names and memory."""


def is_unaided(seed: int) -> bool:
    """No command is forced, no folder is rolled back, and most keepers keep their folders."""
    return seed % 5 in (0, 1, 3)


def wants_wipe(seed: int) -> bool:
    return seed % 5 == 1


def wants_upgrade(seed: int) -> bool:
    return seed % 5 == 3

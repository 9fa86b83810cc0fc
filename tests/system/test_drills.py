"""The drills that CI runs. drills.py has all of them."""

from drills import IN_CI, DrillTest


class Drills(DrillTest, drills=IN_CI):
    pass

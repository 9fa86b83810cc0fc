"""Every TTL and timeout is a number of seconds or a timedelta."""

from datetime import timedelta
from typing import Optional, Union

Duration = Union[float, timedelta]


def seconds_of(duration: Optional[Duration]) -> Optional[float]:
    return duration.total_seconds() if isinstance(duration, timedelta) else duration

"""The time zone in which nodes read this process's days."""

import os
import re
from datetime import datetime
from functools import cache

ZONE_HEADER = "stemedb-time-zone"


def local_zone() -> str:
    """Return the name of the local zone, and its offset for nodes that do not know the name."""
    offset = datetime.now().astimezone().strftime("%z")
    return f"{_name(os.environ.get('TZ', '/etc/localtime'))},{offset[:3]}:{offset[3:5]}".lstrip(",")


@cache
def _name(setting: str) -> str:
    name = setting.removeprefix(":")
    if name.startswith("/"):
        name = os.path.realpath(name).partition("zoneinfo/")[2]
    return name if re.fullmatch(r"[A-Za-z0-9/_+-]+", name) else ""

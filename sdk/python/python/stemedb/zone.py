"""The time zone in which nodes read this process's days."""

import os
import re
from contextlib import suppress
from datetime import UTC, datetime
from functools import cache
from pathlib import Path

from stemedb import _model

ZONE_HEADER = "stemedb-time-zone"
_FILE_BYTES_MAX = 1 << 16


def local_zone() -> str:
    """Return the name of the local zone, and its offset for nodes that do not know the name."""
    offset = datetime.now().astimezone().strftime("%z")
    return f"{_name(os.environ.get('TZ', '/etc/localtime'))},{offset[:3]}:{offset[3:5]}".lstrip(",")


@cache
def _name(setting: str) -> str:
    name = setting.removeprefix(":")
    if name.startswith("/"):
        linked = os.path.realpath(name).partition("zoneinfo/")[2]
        # In a container, the host's file is often mounted over the one of UTC.
        if not linked or linked.endswith("UTC"):
            return _name_of_copy(Path(name))
        name = linked
    name = name.removeprefix("posix/")
    is_name = re.fullmatch(r"[A-Za-z_+-]+|[A-Za-z]+/[A-Za-z0-9/_+-]+", name)
    return name if is_name else _model.zone_of_rule(name) or ""


def _name_of_copy(file: Path) -> str:
    with suppress(OSError), file.open("rb") as tzif:
        return _model.zone_of_file(tzif.read(_FILE_BYTES_MAX), datetime.now(UTC)) or ""
    return ""

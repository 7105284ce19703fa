"""The write tokens of receipts, by which every node shows a client its own writes."""

from __future__ import annotations

import re
import threading

_PART = re.compile(r"([A-Za-z0-9-]{1,40})\.([0-9a-f]{16})")
_PARTS_MAX = 128
"""So that proxies take the header. The parts of the oldest writes go."""


class JoinedTokens:
    """One token for the writes of several: of parts with one name, the largest number counts."""

    def __init__(self) -> None:
        """Begin without writes."""
        self.text = ""
        self._lock = threading.Lock()

    def add(self, token: str | None) -> None:
        """Add the writes of a token."""
        if not token:
            return
        if not all(_PART.fullmatch(part.strip()) for part in token.split(",")):
            raise ValueError(f"not a write token: {token!r}")
        with self._lock:
            largest = dict(sorted(_PART.findall(f"{self.text},{token}")))
            newest = sorted(largest, key=largest.__getitem__)[-_PARTS_MAX:]
            self.text = ",".join(f"{name}.{largest[name]}" for name in sorted(newest))

    def header(self) -> dict[str, str]:
        """Return what a request sends."""
        return {"stemedb-write-token": self.text} if self.text else {}

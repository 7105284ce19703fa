"""What can go wrong."""

from __future__ import annotations

from typing import Any


class StemeError(Exception):
    """A request was not answered as it should be."""

    def __init__(self, message: str, problem: dict[str, Any] | None = None) -> None:
        """Keep the problem document of the node (RFC 9457), if there is one."""
        super().__init__(message)
        self.problem = problem or {}


class RefusedError(StemeError):
    """The request breaks a rule and will never be taken as it is. `problem` names the field."""


class UnavailableError(StemeError):
    """No node answered in time. The same can be tried again."""

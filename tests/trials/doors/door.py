"""What the cases ask of a door, which is a way to use the database."""

from abc import ABC, abstractmethod
from dataclasses import dataclass, field
from typing import Any

from stemedb import AgentKey

PREDICATE = "entry"
REASON = "checked"
UNDATED = "undated"


@dataclass(frozen=True)
class User:
    """A curator at one node."""

    url: str
    access_key: str
    key: AgentKey
    key_dir: str

    def settings(self) -> dict[str, str]:
        return {
            "STEMEDB_URL": self.url,
            "STEMEDB_ACCESS_KEY": self.access_key,
            "STEMEDB_KEY_DIR": self.key_dir,
        }


@dataclass(frozen=True)
class Step:
    """A step of `cases.toml`, on one subject."""

    subject: str
    act: str = ""
    read: str = ""
    values: list[str | float] = field(default_factory=list)
    unit: str | None = None
    period: str | None = None
    words: str = ""

    def terms(self) -> dict[str, Any]:
        """Those of its act."""
        reason = REASON if self.act == "decide" else None
        return given(unit=self.unit, period=self.period, reason=reason)

    def value(self) -> Any:
        return self.values[0] if len(self.values) == 1 else self.values or None


@dataclass(frozen=True)
class SpoiltCall:
    """A call of `arguments.toml`. An argument without a value is `None`."""

    name: str
    spoilt: str
    """The name of the spoilt argument; empty if the call is whole."""
    arguments: dict[str, Any]
    is_optional: bool = False

    @property
    def omits_an_option(self) -> bool:
        """Whether the call is a good one where `None` is the way to leave an argument out."""
        return self.is_optional and self.arguments[self.spoilt] is None

    @property
    def is_act(self) -> bool:
        return self.name in ("say", "correct", "add", "remove", "end", "forget")

    @property
    def values(self) -> list[str]:
        return ["tea"] if self.is_act and self.name not in ("end", "forget") else []


class Door(ABC):
    """Each method returns what `cases.toml` calls `is`."""

    def offers(self, step: Step) -> bool:
        """False for an act that this door does not have."""
        return True

    def takes(self, call: SpoiltCall) -> bool:
        """Whether a call is carried out. False also if this door cannot express it."""
        return False

    @abstractmethod
    def act(self, step: Step) -> list[str]: ...

    @abstractmethod
    def holds(self, step: Step) -> list[str]: ...

    @abstractmethod
    def periods(self, step: Step) -> list[str]: ...

    @abstractmethod
    def contested(self, step: Step) -> list[str]: ...

    @abstractmethod
    def search(self, step: Step) -> list[str]: ...


def given(**terms: Any) -> dict[str, Any]:
    return {name: term for name, term in terms.items() if term is not None}


def shown(value: object, unit: str | None) -> str:
    return f"{value} {unit}" if unit else str(value)

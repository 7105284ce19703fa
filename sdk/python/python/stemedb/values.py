"""Values, times and vectors, as Python has them and as records do."""

from __future__ import annotations

import json
import struct
from collections.abc import Iterable, Mapping, Sequence
from datetime import UTC, date, datetime, timedelta
from decimal import Decimal
from math import isfinite
from typing import Any, TypeAlias
from unicodedata import normalize

_DAY_LENGTH = len("2027-01-15")
_DAY_WORDS = {"yesterday": -1, "today": 0, "tomorrow": 1}


class Subject(str):
    """Another subject as a value: `Subject("person://ada")`, and not the text of that name."""

    __slots__ = ()


Value: TypeAlias = str | bool | int | float | Decimal | date
"""What a claim can say. A `datetime` is a `date`, and a `Subject` is a `str`."""

Values: TypeAlias = Value | Sequence[Value]

Time: TypeAlias = date | str
"""A moment, a day, or a word such as `today`. A `datetime` without a zone is local time."""


def nfc(text: str) -> str:
    """Return a text as commands sign it: with composed letters."""
    return normalize("NFC", text)


def to_json(value: object) -> str:
    """Return JSON that composing letters leaves as it is: names of files may have others."""
    text = json.dumps(value, ensure_ascii=False)
    return text if nfc(text) == text else json.dumps(value)


def to_values(value: Value | Iterable[Value]) -> list[Value]:
    """Return the values that hold side by side: those of a list, or the only one."""
    single = str | int | float | Decimal | date
    if not isinstance(value, single) and hasattr(value, "tolist"):
        value = value.tolist()  # a number or an array of NumPy, or a column of pandas
    if isinstance(value, single):
        return [value]
    if not isinstance(value, Iterable) or isinstance(value, Mapping | bytes | bytearray):
        raise TypeError(
            f"a value is a string, a number, a boolean, a time or a list, not {type(value)}"
        )
    values = [one for each in value for one in to_values(each)]
    if not values:
        raise ValueError("an empty list is not a value: use `forget` to retract claims")
    return values


def to_object(value: Value) -> dict[str, Any]:
    """Return the `object` of a claim with this value.

    Days and times become texts. So does a `Decimal` that a 64-bit float cannot hold.
    """
    if isinstance(value, Subject):
        return {"type": "Reference", "value": nfc(value)}
    if isinstance(value, str):
        return {"type": "Text", "value": nfc(value)}
    if isinstance(value, bool):
        return {"type": "Boolean", "value": value}
    if isinstance(value, date):
        return {"type": "Text", "value": to_time(value)}
    if isinstance(value, Decimal):
        if not value.is_finite() or Decimal(repr(float(value))) != value:
            return {"type": "Text", "value": str(value)}
        value = float(value)
    if not isfinite(value):
        raise ValueError(f"a number is finite: {value}")
    return {"type": "Number", "value": value}


def from_object(stated: dict[str, Any]) -> Value:
    """Return the value of a claim's `object`."""
    value: Value = stated["value"]
    return Subject(value) if stated["type"] == "Reference" else value


def to_time(time: Time) -> str:
    """Return a moment in UTC, or a day as it is."""
    if not isinstance(time, datetime):
        return str(time)
    # A pandas.Timestamp without a zone knows no local time.
    moment: datetime = time.to_pydatetime() if hasattr(time, "to_pydatetime") else time
    return moment.astimezone(UTC).isoformat().replace("+00:00", "Z")


def to_ms(field: str, time: Time | int) -> int:
    """Return milliseconds since the Unix epoch. A date begins in UTC, and `today` locally."""
    if time == "now":
        time = datetime.now(UTC)
    elif isinstance(time, str) and time in _DAY_WORDS:
        day = datetime.now().astimezone().date() + timedelta(days=_DAY_WORDS[time])
        time = datetime.combine(day, datetime.min.time())
    elif isinstance(time, str):
        try:
            time = (
                date.fromisoformat(time)
                if len(time) <= _DAY_LENGTH
                else datetime.fromisoformat(time)
            )
        except ValueError:
            raise ValueError(f"{field}: expected a day or an ISO 8601 time: {time!r}") from None
    if not isinstance(time, date):
        return time
    moment = to_time(time) if isinstance(time, datetime) else f"{time}T00:00Z"
    return (datetime.fromisoformat(moment) - from_ms(0)) // timedelta(milliseconds=1)


def from_ms(ms: int) -> datetime:
    """Return the moment that is so many milliseconds after the Unix epoch."""
    return datetime(1970, 1, 1, tzinfo=UTC) + timedelta(milliseconds=ms)


def to_text(value: Value) -> str:
    """Return a value as a named model is given it: a number or a boolean is spelt as in JSON."""
    return value if isinstance(value, str) else json.dumps(value).removesuffix(".0")


def to_whole_numbers(vector: list[float]) -> list[int]:
    """Scale a vector to numbers up to 127, as a node's index does, which keeps records small."""
    largest = max(map(abs, vector))
    return [round(element / largest * 127) for element in vector]


def to_vector(numbers: Iterable[float]) -> list[float]:
    """Return a vector as claims have it: each number is a 32-bit float."""
    exact = [float(number) for number in numbers]
    return list(struct.unpack(f"{len(exact)}f", struct.pack(f"{len(exact)}f", *exact)))

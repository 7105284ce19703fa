# The part that is shared with the nodes: signing and the one acceptance rule.
#
# Records are envelopes as JSON. A refusal is a `ValueError` with three arguments: the code of
# the rule, the field, and what is expected there.

from collections.abc import Callable
from datetime import datetime, timedelta
from typing import TypedDict

class _Vectors(TypedDict):
    # For each of the first texts, its vector, or why it has none.
    vectors: list[list[float] | BaseException]
    # Why the other texts have none.
    failure: BaseException | None

# Asks an embeddings service by the rules of all clients. `post` gets a body, a timeout, and a pause
# to make first, both in seconds. A job waits for minutes while the service is busy.
def embed_texts(
    post: Callable[[str, float, float], object],
    model: str,
    texts: list[str],
    timeout: timedelta,
    is_job: bool,
) -> _Vectors: ...

# The names for requests of a time zone that is given as a POSIX rule, or as a copy of its file.
def zone_of_rule(rule: str) -> str | None: ...
def zone_of_file(tzif: bytes, now: datetime) -> str | None: ...

# The id of the agent with this secret key, 64 hex digits.
def public_key(seed: bytes) -> str: ...

# Signs a record with the keys of all its authors, in place of the signatures that it has. Returns
# its id and its envelope.
def sign(envelope: str, seeds: list[bytes]) -> tuple[str, str]: ...

# The id of a record; refuses what a node would refuse. With a `kind` that need not be in it.
def accept(envelope: str, kind: str | None = None) -> str: ...

# Whether a node signed that it has a record on its disk.
def holds(record: str, node: str, received_at: str, epoch: int, signature: str) -> bool: ...

# The name of a period, with words such as `today` replaced by their dates in a time zone.
def period_name(text: str, now: int, zone: str) -> str: ...

# Refuses a reply of `POST /v1/acts` whose drafts are not what the request asked for.
def check_act(request: str, reply: str) -> None: ...

# The reply of a node to a `say`, if it could read no earlier claim.
def draft_unread(request: str, marks: bool) -> str: ...

# `valid_from` and `valid_to` of a claim in milliseconds, also where it has signed day codes.
def validity(envelope: str) -> list[int | None]: ...

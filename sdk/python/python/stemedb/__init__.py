"""A memory of signed claims that many agents share and may contradict.

from stemedb import Memory

memory = Memory("ann")
memory.say("project://apollo", "deadline", "2027-01-15")
print(memory.ask("project://apollo", "deadline"))
"""

from stemedb.answers import (
    Answer,
    Answers,
    Claim,
    Conflict,
    Decision,
    Period,
    Position,
    Receipt,
    Spread,
)
from stemedb.blocking import Memory
from stemedb.embedders import Embedder, EmbeddingError, EmbeddingService
from stemedb.errors import RefusedError, StemeError, UnavailableError
from stemedb.keys import AgentKey
from stemedb.memory import AsyncMemory
from stemedb.signing import verify_receipt, verify_record
from stemedb.tables import Cell, Row, Table
from stemedb.values import Subject

__all__ = [
    "AgentKey",
    "Answer",
    "Answers",
    "AsyncMemory",
    "Cell",
    "Claim",
    "Conflict",
    "Decision",
    "Embedder",
    "EmbeddingError",
    "EmbeddingService",
    "Memory",
    "Period",
    "Position",
    "Receipt",
    "RefusedError",
    "Row",
    "Spread",
    "StemeError",
    "Subject",
    "Table",
    "UnavailableError",
    "verify_receipt",
    "verify_record",
]

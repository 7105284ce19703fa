"""Secret keys of agents, in the files that the command `stemedb` uses, too."""

from __future__ import annotations

import hashlib
import hmac
import json
import os
import re
import secrets
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path

from stemedb import _model
from stemedb.values import nfc

DEFAULT_KEY = "default.key"
_HEADING = "# A StemeDB secret key: its holder can sign as this agent."
_NAME = "# name: "
_READABLE_MAX = 48
_SEED = re.compile("[0-9a-f]{64}")
_NAMES_MAX = 10_000
_in_process: dict[str, str] = {}


@dataclass(frozen=True, slots=True)
class AgentKey:
    """The secret key of an agent. Its `id` is the public key, by which others know the agent."""

    seed: bytes = field(repr=False)
    name: str = ""
    id: str = field(init=False)

    def __post_init__(self) -> None:
        """Compute the id."""
        object.__setattr__(self, "id", _model.public_key(self.seed))

    @classmethod
    def create(cls, name: str = "") -> AgentKey:
        """Make a new key, which is in no file yet."""
        return cls(secrets.token_bytes(32), name)

    @classmethod
    def read(cls, path: Path) -> AgentKey:
        """Read a key file."""
        if path.stat().st_mode & 0o077:
            raise PermissionError(f"others may read the key {path}: run `chmod 600 {path}`")
        name, digits = "", []
        for line in path.read_text(encoding="utf-8").splitlines():
            if line.startswith(_NAME):
                name = json.loads(line.removeprefix(_NAME))
            elif line.strip() and not line.startswith("#"):
                digits.append(line.strip())
        if len(digits) != 1 or not _SEED.fullmatch(digits[0]):
            raise ValueError(f"{path} holds no secret key: 64 hex digits")
        return cls(bytes.fromhex(digits[0]), name)

    def write(self, path: Path) -> None:
        """Write a key file that does not exist yet. Only its owner may read it."""
        path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        draft = path.with_name(f".{path.name}.{secrets.token_hex(4)}")
        lines = (_HEADING, f"# agent_id: {self.id}", _NAME + json.dumps(self.name), self.seed.hex())
        with os.fdopen(os.open(draft, os.O_CREAT | os.O_EXCL | os.O_WRONLY, 0o600), "w") as file:
            file.writelines(f"{line}\n" for line in lines)
            file.flush()
            os.fsync(file.fileno())
        try:
            os.link(draft, path)
        finally:
            draft.unlink()


def key_folder() -> Path:
    """Return where keys lie: `STEMEDB_KEY_DIR`, or where the user keeps data."""
    if given := os.environ.get("STEMEDB_KEY_DIR"):
        return Path(given)
    data = os.environ.get("XDG_DATA_HOME") or Path.home() / ".local/share"
    return Path(data) / "stemedb/keys"


def keys_in(folder: Path) -> dict[str, AgentKey]:
    """Return the keys in a folder by the ids of their agents, but for files that have none."""
    keys = {}
    for path in sorted(folder.glob("*.key")):
        try:
            key = AgentKey.read(path)
        except (OSError, ValueError):
            continue
        keys[key.id] = key
    return keys


class LocalNames:
    """The names of the agents of this process, and of those with a key in the key folder."""

    def __init__(self, own: AgentKey, folder: Path | None = None) -> None:
        """Make the name of `own` known to the other memories of this process."""
        self._own, self._folder = own, folder or key_folder()
        self._files = list[Path]()
        self._in_folder = dict[str, str]()
        if own.name and len(_in_process) < _NAMES_MAX:
            _in_process[own.id] = own.name

    def get(self, agent: str) -> str | None:
        """Return the name of an agent, also if its key was made a moment ago."""
        if agent == self._own.id:
            return self._own.name or "me"
        if name := _in_process.get(agent) or self._in_folder.get(agent):
            return name
        if (files := sorted(self._folder.glob("*.key"))) != self._files:
            self._files = files
            self._in_folder = {key.id: key.name for key in keys_in(self._folder).values()}
        return self._in_folder.get(agent)


def find_key(name: str | None, folder: Path | None = None) -> AgentKey:
    """Return the key of this name, or the default one.

    With `STEMEDB_KEY_SEED` no file is needed: it is the secret of the default key, and the others
    follow from it and their names. Else the default key has its file in `STEMEDB_KEY`, and a key
    that does not exist yet is made and kept.
    """
    folder, seed = folder or key_folder(), os.environ.get("STEMEDB_KEY_SEED", "").strip()
    if seed:
        if not _SEED.fullmatch(seed):
            raise ValueError("STEMEDB_KEY_SEED is the secret of a key: 64 lower-case hex digits")
        secret = bytes.fromhex(seed)
        if name is None:
            return AgentKey(secret)
        return AgentKey(hmac.digest(secret, _as_read(name).encode(), "sha256"), name)
    if name is None:
        path = Path(os.environ.get("STEMEDB_KEY") or folder / DEFAULT_KEY)
    else:
        known = [key for key in keys_in(folder).values() if _as_read(key.name) == _as_read(name)]
        if known:
            return known[0]
        readable = re.sub("[^a-z0-9._]", "-", name.lower())[:_READABLE_MAX]
        digest = hashlib.sha256(_as_read(name).encode()).hexdigest()[:16]
        path = folder / f"{readable}-{digest}.key"
    if not path.exists():
        with suppress(FileExistsError):  # another process has just made it
            AgentKey.create(name or "me").write(path)
    return AgentKey.read(path)


def _as_read(name: str) -> str:
    """Return a name as people read it, whatever its case and the blanks in it."""
    return nfc(" ".join(name.split())).lower()

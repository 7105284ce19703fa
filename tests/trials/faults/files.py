"""What happens to files that no program wrote: blocks that are old, lost or elsewhere, and disks
that lose power or room."""

import contextlib
import random
import struct
import subprocess
from collections.abc import Callable
from pathlib import Path

from nodes import run

BLOCK = 16 * 1024  # what a disk or its controller loses or misplaces at once
SEGMENT_HEADER, BATCH_HEADER, FRAME_HEADER = 64, 32, 24  # as docs/internals/formats.md has them
RECORD, ROW = 1, 13  # types of frame


def segments(folder: Path) -> list[Path]:
    """The files of a node's claim log, the one that grows last."""
    return sorted((folder / "wal").glob("*.log"))


def put_back(path: Path, old: bytes, step: int) -> int:
    """Writes every `step`th block that changed since `old` was read as it was then. Returns
    how many."""
    now = path.read_bytes()
    changed = [
        at
        for at in range(0, min(len(old), len(now)), BLOCK)
        if old[at : at + BLOCK] != now[at : at + BLOCK]
    ]
    overwrite(path, {at: old[at : at + BLOCK] for at in changed[::step]})
    return len(changed[::step])


def shuffle(path: Path, step: int, chance: random.Random) -> int:
    """Writes another block of the file over every `step`th. Returns how many."""
    content = path.read_bytes()
    starts = range(0, len(content) - BLOCK + 1, BLOCK)
    elsewhere = {
        at: chance.choice([other for other in starts if other != at])
        for at in starts[::step]
        if len(starts) > 1
    }
    overwrite(path, {at: content[other : other + BLOCK] for at, other in elsewhere.items()})
    return len(elsewhere)


def lose(path: Path, first: int, step: int) -> int:
    """Fills every `step`th block from `first` on with zeros. Returns how many."""
    size = path.stat().st_size
    lost = {at: bytes(min(BLOCK, size - at)) for at in range(first * BLOCK, size, step * BLOCK)}
    overwrite(path, lost)
    return len(lost)


def flip(path: Path, content: bytes) -> bool:
    """Changes one bit of the first place where `content` is. Returns whether there is one."""
    at = path.read_bytes().find(content)
    if at >= 0:
        overwrite(path, {at: bytes([content[0] ^ 1])})
    return at >= 0


def damage_middle(path: Path) -> Callable[[], None]:
    """Changes a byte in the middle of what a file holds. Returns what sets it right again."""
    content = path.read_bytes()
    at = len(content.rstrip(bytes(1))) // 2
    overwrite(path, {at: bytes([content[at] ^ 0xFF])})
    return lambda: overwrite(path, {at: content[at : at + 1]})


def misplace_frame(path: Path) -> bool:
    """Writes a whole record, with its checksum, over another one of the same length. Returns
    whether there are two such."""
    content = path.read_bytes()
    by_length: dict[int, int] = {}
    for at, length in records(content):
        if length in by_length:
            overwrite(path, {at: content[by_length[length] : by_length[length] + length]})
            return True
        by_length[length] = at
    return False


def records(content: bytes):
    """Where the records and rows of a segment are, and how long each frame is."""
    at = SEGMENT_HEADER
    while content[at : at + 4] == b"BTCH":
        (length,) = struct.unpack_from("<I", content, at + 4)
        frame, end = at + BATCH_HEADER, at + BATCH_HEADER + length
        while frame < end:
            (payload,) = struct.unpack_from("<I", content, frame)
            if content[frame + 9] in (RECORD, ROW):
                yield frame, FRAME_HEADER + payload
            frame += FRAME_HEADER + payload
        at = (end + 7) // 8 * 8


def overwrite(path: Path, changes: dict[int, bytes]) -> None:
    with open(path, "r+b") as file:
        for at, content in changes.items():
            file.seek(at)
            file.write(content)


class Disk:
    """A disk in a file, mounted on a folder. Its power can fail: data that the file system had not
    written by then is gone."""

    def __init__(self, folder: Path, size: str):
        self.folder, self.image = folder, folder.with_suffix(".disk")
        folder.mkdir()
        run("truncate", "--size", size, self.image)
        run("mkfs.ext4", "-q", "-F", "-m", 0, self.image)
        self.mount()

    def mount(self) -> None:
        run("mount", "-o", "loop", self.image, self.folder)

    def detach(self) -> None:
        """Takes the disk away, at once for new look-ups and in truth once no process has a file of
        it open."""
        subprocess.run(["umount", "--lazy", self.folder], capture_output=True)

    def photograph(self) -> Path:
        """Copies what is on the disk now, without what the file system keeps in memory."""
        copy = self.image.with_suffix(".copy")
        run("cp", "--sparse=always", self.image, copy)
        return copy

    def go_back(self, copy: Path) -> None:
        """Has the disk be as it was in `copy`. No process may have a file of it open."""
        run("umount", self.folder)
        copy.replace(self.image)
        self.mount()

    def fill(self) -> Path:
        """Has somebody else's file take all the room there is. Returns the file."""
        ballast = self.folder / "ballast"
        with contextlib.suppress(OSError), open(ballast, "wb", buffering=0) as file:
            while file.write(bytes(BLOCK)):
                pass
        return ballast

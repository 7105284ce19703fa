"""Makes the disk of a real node slow, or hangs it. Needs `cc`, but not root."""

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from nodes import Cluster, Processes, run

DISK_FAULTS = {
    "slow": "each fsync takes 4 s",
    "hung": "fsync hangs",
    "frozen": "every read, write, open and stat hangs, also on standard error",
}


class SickDisk:
    """The disk under a data folder. Its node must start with `settings` in its environment."""

    def __init__(self, data_dir: Path) -> None:
        self.switches = data_dir.with_name(f"faults-of-{data_dir.name}")
        self.switches.mkdir()
        library = self.switches / "sick_disk.so"
        run("cc", "-shared", "-fPIC", "-o", library, Path(__file__).with_suffix(".c"), "-ldl")
        self.settings = {
            "LD_PRELOAD": str(library),
            "SICK_DISK": str(data_dir),
            "SICK_DISK_FAULTS": str(self.switches),
        }

    @contextmanager
    def fault(self, name: str) -> Iterator[None]:
        """Gives the disk one of `DISK_FAULTS` until the block ends."""
        (self.switches / name).touch()
        try:
            yield
        finally:
            (self.switches / name).unlink()


class SickDiskCluster(Cluster):
    """Three nodes, each on a `SickDisk`."""

    def __init__(self, program: Path, processes: Processes) -> None:
        super().__init__(program, processes, 3)
        self.disks = [SickDisk(self.folder(node)) for node in range(3)]
        self.own = {node: disk.settings for node, disk in enumerate(self.disks)}

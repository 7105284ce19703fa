"""The blocks of commands in docs/guide/kubernetes.md, which the steps run as they are typed."""

import shlex
import subprocess
import sys
import textwrap

import lab
from nodes import ROOT, fail, say

PAGE = "docs/guide/kubernetes.md"
NAMESPACE = "stemedb"
# The lab has an image of this name, so it asks no registry.
REPOSITORY = "registry.example.com/stemedb"
# Words of each block, in the order of the page.
BLOCKS = ("helm install", "set-context", "STEMEDB_ACCESS_KEY", "replicas=5", "delete pod")


class Guide:
    """Reading it ends the trial if the page lacks one of the BLOCKS, or has another."""

    def __init__(self) -> None:
        command = [sys.executable, f"{ROOT}/.ci/pages.py", "--blocks", "kubernetes", PAGE, *BLOCKS]
        read = subprocess.run(command, capture_output=True, text=True)
        if read.returncode != 0:
            fail(read.stderr.strip())
        self.blocks = dict(zip(BLOCKS, read.stdout.split("\0")))

    def follow(self, words: str, *flags: str) -> None:
        """Runs the block that has these words, with more flags after them, and shows its output."""
        commands = self.blocks[words].replace(words, f"{words} {shlex.join(flags)}".strip(), 1)
        say(textwrap.indent(lab.shell(commands).rstrip(), "    "))

    def access_key(self) -> str:
        """The access key that the page puts into the shell."""
        return lab.shell(self.blocks["STEMEDB_ACCESS_KEY"] + 'printf %s "$STEMEDB_ACCESS_KEY"')

"""A runbook as a program reads it: the commands of its blocks, where each is for, and what
it shows.

    ```sh
    # on the new machine          which one; `on each node` is for several, one after the other
    stemedb status                the commands
    ```
    ```text                       right after them: lines that they show in the end;
                                  `…` stands for anything

Nothing else is a block of code, so that every command on a page is executed.
"""

import re
from dataclasses import dataclass

from nodes import ROOT

PAGES = ROOT / "docs/runbooks"
ALERTS = ROOT / "deploy/prometheus/alerts.rules.yml"
FENCE = re.compile(r"^ *```(.*)$")
PLACE = "# on "


@dataclass
class Block:
    section: str
    line: int
    place: str  # "the new node"
    commands: str
    shows: list


def read(name):
    """The blocks of a page, and what is wrong with their form."""
    blocks, faults, section, opened = [], [], "", None
    for number, line in enumerate((PAGES / f"{name}.md").read_text().splitlines(), 1):
        fence = FENCE.match(line)
        if opened is None and line.startswith("#"):
            section = line.lstrip("# ")
        elif opened is None and fence:
            opened = number, fence[1], []
        elif opened and fence:
            (begun, language, lines), opened = opened, None
            place, _, commands = unindent(lines).partition("\n")
            if language == "sh" and place.startswith(PLACE):
                blocks.append(Block(section, begun, place.removeprefix(PLACE), commands, []))
            elif (
                language == "text"
                and blocks
                and blocks[-1].section == section
                and not blocks[-1].shows
            ):
                blocks[-1].shows = unindent(lines).splitlines()
            else:
                faults.append(
                    f"line {begun}: neither commands that say `# on` which machine "
                    "nor the text that they show"
                )
        elif opened:
            opened[2].append(line)
    if opened:
        faults.append(f"line {opened[0]}: the block has no end")
    return blocks, faults


def unindent(lines):
    """Lines as they are outside of a list."""
    depth = min((len(line) - len(line.lstrip()) for line in lines if line.strip()), default=0)
    return "\n".join(line[depth:] for line in lines)


def names():
    return sorted(page.stem for page in PAGES.glob("*.md") if page.stem != "README")


def dead_links():
    """The alerts whose runbook does not exist, each with the page that it names."""
    dead = {}
    alert = None
    for line in ALERTS.read_text().splitlines():
        if named := re.match(r"\s+- alert: (\w+)", line):
            alert = named[1]
        elif runbook := re.match(r"\s+runbook: .*/([\w-]+)\.md", line):
            if runbook[1] not in names():
                dead[alert] = [f"{runbook[1]}.md"]
    return dead


def lacks(shown, lines):
    """The lines of a block of text that an output does not show."""
    shown = "\n".join(" ".join(line.split()) for line in shown.splitlines())
    patterns = {
        line: ".*".join(re.escape(" ".join(part.split())) for part in line.split("…"))
        for line in lines
    }
    return [line for line, pattern in patterns.items() if not re.search(pattern, shown)]

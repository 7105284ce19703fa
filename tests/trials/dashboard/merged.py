"""A merge into a folder, opened by the command that its summary names."""

import json
import shlex
import subprocess
from pathlib import Path

from browser import Tab
from pictures import look_at
from playwright.sync_api import expect
from stage import Stage, require

FILES = {
    "erp.csv": "name,employees\nAvalon Mills North,120\nCorvina Steel Works,70\nBrixa,5\n",
    "crm.csv": "name,employees\nAvalon Mills South,119\nCorvina Steel Trade,69\nBrixa,5\n",
}


def the_owner_of_a_merge_answers_pairs_and_undoes_a_join(stage: Stage, _: Tab) -> None:
    folder = stage.cluster.processes.work / "merge"
    folder.mkdir()
    for name, text in FILES.items():
        (folder / name).write_text(text)
    with start(stage, folder, "merge", *FILES) as merge:
        summary = merge.communicate()[0]
    line = next(line for line in summary.splitlines() if "--dashboard" in line)
    words = shlex.split(line[line.index("stemedb ") :], comments=True)[1:]
    # The command ends when its input is closed.
    with start(stage, folder, *words, "--json") as opened:
        report = json.loads(opened.stdout.readline() if opened.stdout else "")
        tab = stage.tab(f"{report['url']}/")
        tab.page.goto(report["dashboard"])
        columns = ["Subject", "name", "employees"]
        expect(tab.card("Rows").get_by_role("columnheader")).to_have_text(columns)
        require("_key" not in tab.page.url, "the keys leave the address")
        answer_the_pairs(stage, tab)
        undo_a_join(stage, tab)
        tab.close()
        with start(stage, folder, "merge") as merge:
            merge.communicate()
    table = (folder / "merged.csv").read_text()
    apart = [name in table for name in ("crm/Avalon", "crm/Corvina", "crm/Brixa")]
    require(apart == [False, True, True], f"the answers last: {table}")


def start(stage: Stage, folder: Path, *words: str) -> subprocess.Popen[str]:
    command = [str(stage.cluster.program), *words]
    pipe = subprocess.PIPE
    settings = {"HOME": str(folder.parent)}
    return subprocess.Popen(command, cwd=folder, env=settings, stdin=pipe, stdout=pipe, text=True)


def answer_the_pairs(stage: Stage, tab: Tab) -> None:
    tab.page.get_by_role("link", name="2 doubtful pairs").click()
    asked, done = tab.card("Are they the same?"), tab.card("Done")
    expect(asked.get_by_role("row", name="name")).to_contain_text("NorthAvalon Mills South")
    look_at(tab, "pairs", stage.pictures)
    for key, shown in (("n", "2 of 2"), ("u", "1 of 2"), ("y", "2 of 2"), ("n", "2 answers")):
        tab.settle()
        tab.page.keyboard.press(key)
        expect(tab.main).to_contain_text(shown)
    tab.open("pairs", prefix="merged://")
    expect(done).to_contain_text("0 answers")


def undo_a_join(stage: Stage, tab: Tab) -> None:
    tab.open("subject", subject="merged://erp/Brixa")
    heads = tab.card("Source rows").get_by_role("columnheader")
    expect(heads).to_have_count(2)
    look_at(tab, "source-rows", stage.pictures)
    heads.last.get_by_role("button", name="Separate").click()
    tab.press("Sign and separate")
    expect(heads).to_have_count(1)

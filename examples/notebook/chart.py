"""From a file to a chart of what its sources disagree on."""

import io
import subprocess

import pandas

subprocess.run(
    ["stemedb", "import", "doses.csv", "--subject", "drug://{Name}", "--source", "{Source}"],
    check=True,
)
asked = ["stemedb", "query", "--prefix", "drug://", "--predicate", "max_dose", "--all", "--jsonl"]
claims = pandas.read_json(io.StringIO(subprocess.check_output(asked, text=True)), lines=True)
table = claims.pivot(index="subject", columns="source", values="number")
table.plot.barh(xlabel="mg").figure.savefig("doses.png", bbox_inches="tight")

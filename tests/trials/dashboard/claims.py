"""The made-up claims that the checks look at."""

import json
from pathlib import Path

KZ = "geo://country/KZ"
PERU = "geo://country/PE"
TOWN = "town://Aldmere"
MARKUP = "<img src=x onerror=document.title='run'><script>document.title='run'</script>"
HOSTILE = f"web://{MARKUP}&a=#'\u202e"
SECRET = "hr://team-a/ada"
SOURCES = ("Atlas", "Gazetteer", "Almanac", "Wiki")
# What each source says, in the order of SOURCES.
TABLE: dict[tuple[str, str], tuple[str | int | None, ...]] = {
    (KZ, "name"): ("Kazakhstan",) * 4,
    (KZ, "currency"): ("KZT",) * 4,
    (KZ, "population"): (18_276_499, 18_272_430, 18_276_499, None),
    ("geo://country/BO", "name"): ("Bolivia", None, None, None),
    ("geo://country/BO", "capital"): ("Sucre", "La Paz", "Sucre", "La Paz"),
    ("geo://country/CM", "name"): ("Cameroon", None, None, None),
    ("geo://country/CM", "capital"): ("Yaoundé", "Yaounde", "Yaoundé", None),
    ("geo://country/LK", "name"): ("Sri Lanka", None, None, None),
    ("geo://country/LK", "capital"): ("Colombo", None, "Kotte", "Colombo"),
    ("geo://country/MM", "name"): ("Myanmar", None, None, None),
    ("geo://country/MM", "capital"): ("Naypyidaw", None, "Naypyidaw", None),
    ("geo://former/Burma", "capital"): (None, "Rangoon", None, "Mandalay"),
    (SECRET, "salary"): (91_000, 52_000, None, None),
}
# The day, the source and its word on the capital of Kazakhstan; each is an import of its own.
HISTORY = (
    ("2017-05-02", "Atlas", "Astana"),
    ("2018-02-11", "Gazetteer", "Astana"),
    ("2019-06-20", "Atlas", "Nur-Sultan"),
    ("2020-01-15", "Almanac", "Nur-Sultan"),
    ("2023-03-08", "Atlas", "Astana"),
    ("2024-09-30", "Wiki", "Astana"),
)


def write_imports(folder: Path) -> list[Path]:
    """Writes the files to import, in their order."""
    table = [
        claim(subject, predicate, value, source, "2016-04-01")
        for (subject, predicate), values in TABLE.items()
        for source, value in zip(SOURCES, values)
        if value is not None
    ]
    table += [
        claim(HOSTILE, "name", MARKUP, MARKUP, "2016-04-01"),
        claim(HOSTILE, MARKUP, f"{MARKUP}\u202e", MARKUP, "2016-04-01"),
        claim(HOSTILE, MARKUP, "javascript:document.title='run'", "Wiki", "2016-04-01"),
    ]
    for year in (2019, 2020):
        period = {"valid_from": f"{year}-01-01", "valid_to": f"{year + 1}-01-01"}
        for source, value in (("Atlas", year * 100), ("Almanac", year * 70)):
            table.append(claim(PERU, "exports", value, source, "2021-04-01", **period))
    history = [[claim(KZ, "capital", value, source, day)] for day, source, value in HISTORY]
    files = []
    for number, lines in enumerate([table, *history]):
        files.append(folder / f"claims-{number}.ndjson")
        files[-1].write_text("\n".join(lines) + "\n")
    return files


def claim(
    subject: str, predicate: str, value: str | int, source: str, day: str, **more: str
) -> str:
    stated = {"type": "Text" if isinstance(value, str) else "Number", "value": value}
    fields = {"subject": subject, "predicate": predicate, "object": stated, "source": source}
    return json.dumps(
        fields | more | {"published": day, "confidence": 0.8 if source == "Atlas" else 0.7}
    )

#!/usr/bin/env python3
"""Writes wb.csv and wpp.xlsx for docs/guide/joins.md into the current folder.

The layouts and the spellings of names are those of the World Bank and of the UN's World Population
Prospects. The figures are made up, near the true ones.
"""

import csv
import zipfile
from dataclasses import dataclass
from xml.sax.saxutils import escape

YEARS = (2017, 2018, 2019, 2020)


@dataclass(frozen=True)
class Country:
    """A country as both publishers list it."""

    code: str
    bank_name: str
    un_name: str
    population: int  # in the first year
    growth: float  # per year
    # The UN's figure divided by the Bank's. Far from 1 where they draw the borders differently.
    ratio: float
    # The Bank has no figure from this year on.
    missing_from: int | None = None


COUNTRIES = (
    Country("BOL", "Bolivia", "Bolivia (Plurinational State of)", 11_192_853, 0.014, 1),
    Country("COD", "Congo, Dem. Rep.", "Democratic Republic of the Congo", 81_398_765, 0.032, 1),
    Country("COG", "Congo, Rep.", "Congo", 5_110_701, 0.026, 1),
    Country("EGY", "Egypt, Arab Rep.", "Egypt", 96_442_590, 0.020, 1),
    Country("ERI", "Eritrea", "Eritrea", 3_412_894, 0.012, 1, missing_from=2019),
    Country("DEU", "Germany", "Germany", 82_657_002, 0.002, 1.004),
    Country("KOR", "Korea, Rep.", "Republic of Korea", 51_361_911, 0.003, 0.991),
    Country(
        "PRK",
        "Korea, Dem. People's Rep.",
        "Dem. People's Republic of Korea",
        25_429_816,
        0.005,
        1,
    ),
    Country("MDA", "Moldova", "Republic of Moldova", 2_755_158, -0.015, 1.49),
    Country("NER", "Niger", "Niger", 21_602_388, 0.038, 1),
    Country("NGA", "Nigeria", "Nigeria", 190_873_247, 0.026, 1),
    Country("SRB", "Serbia", "Serbia", 7_020_858, -0.005, 1.26),
    Country("SVK", "Slovak Republic", "Slovakia", 5_439_232, 0.001, 1),
    Country("VNM", "Vietnam", "Viet Nam", 94_600_643, 0.010, 1),
)

Cell = str | int | float


def main() -> None:
    with open("wb.csv", "w", encoding="utf-8-sig", newline="") as file:
        csv.writer(file, quoting=csv.QUOTE_ALL).writerows(bank_rows())
    write_workbook("wpp.xlsx", un_rows())


def population(country: Country, year: int) -> int:
    return round(country.population * (1 + country.growth) ** (year - YEARS[0]))


def bank_rows() -> list[list[Cell]]:
    """A row for each country and a column for each year, in persons."""
    rows: list[list[Cell]] = [
        ["Data Source", "World Development Indicators", ""],
        [],
        ["Last Updated Date", "2021-07-30", ""],
        [],
        ["Country Name", "Country Code", "Indicator Name", "Indicator Code", *YEARS, ""],
    ]
    for country in COUNTRIES:
        end = country.missing_from or YEARS[-1] + 1
        figures: list[Cell] = [population(country, year) if year < end else ".." for year in YEARS]
        names = [country.bank_name, country.code, "Population, total", "SP.POP.TOTL"]
        rows.append([*names, *figures, ""])
    return rows


def un_rows() -> list[list[Cell]]:
    """A row for each place and year, in thousands, with regions among the countries."""
    places: list[list[Cell]] = [["WORLD", "World", year, 7_600_000, "..."] for year in YEARS]
    for country in sorted(COUNTRIES, key=lambda country: country.un_name):
        for year in YEARS:
            thousands = round(population(country, year) * country.ratio / 1000)
            places.append([country.un_name, "Country/Area", year, thousands, "..."])
    return [
        ["United Nations"],
        ["Population Division"],
        [],
        ["Demographic indicators by region, subregion and country"],
        [],
        [
            "Index",
            "Variant",
            "Location",
            "Type",
            "Year",
            "Total Population, as of 1 July (thousands)",
            "Median Age, as of 1 July (years)",
        ],
        *([index, "Estimates", *place] for index, place in enumerate(places, 1)),
    ]


def write_workbook(name: str, rows: list[list[Cell]]) -> None:
    """The least that a spreadsheet program opens: one sheet, with its texts in the cells."""
    schemas = "http://schemas.openxmlformats.org"
    main = f'xmlns="{schemas}/spreadsheetml/2006/main"'
    relations = f"{schemas}/officeDocument/2006/relationships"
    types = "application/vnd.openxmlformats"

    def cell(at: str, value: Cell) -> str:
        if isinstance(value, str):
            return f'<c r="{at}" t="inlineStr"><is><t>{escape(value)}</t></is></c>'
        return f'<c r="{at}"><v>{value}</v></c>'

    def row(number: int, values: list[Cell]) -> str:
        cells = (cell(f"{chr(ord('A') + at)}{number}", value) for at, value in enumerate(values))
        return f'<row r="{number}">{"".join(cells)}</row>'

    def relation(kind: str, target: str) -> str:
        return (
            f'<Relationships xmlns="{schemas}/package/2006/relationships">'
            f'<Relationship Id="r1" Type="{relations}/{kind}" Target="{target}"/></Relationships>'
        )

    def part(path: str, kind: str) -> str:
        content = f"{types}-officedocument.spreadsheetml.{kind}+xml"
        return f'<Override PartName="/xl/{path}" ContentType="{content}"/>'

    data = "".join(row(number, values) for number, values in enumerate(rows, 1))
    parts = {
        "[Content_Types].xml": f'<Types xmlns="{schemas}/package/2006/content-types">'
        f'<Default Extension="rels" ContentType="{types}-package.relationships+xml"/>'
        f"{part('workbook.xml', 'sheet.main')}{part('worksheets/sheet1.xml', 'worksheet')}</Types>",
        "_rels/.rels": relation("officeDocument", "xl/workbook.xml"),
        "xl/workbook.xml": f'<workbook {main} xmlns:r="{relations}"><sheets>'
        '<sheet name="Estimates" sheetId="1" r:id="r1"/></sheets></workbook>',
        "xl/_rels/workbook.xml.rels": relation("worksheet", "worksheets/sheet1.xml"),
        "xl/worksheets/sheet1.xml": f"<worksheet {main}><sheetData>{data}</sheetData></worksheet>",
    }
    with zipfile.ZipFile(name, "w", zipfile.ZIP_DEFLATED) as archive:
        for path, text in parts.items():
            archive.writestr(path, text)


if __name__ == "__main__":
    main()

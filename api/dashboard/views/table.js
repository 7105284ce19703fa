// Table: the values that hold, with a row for each subject and period. A cell opens its question.

import { addressOf, questionAddress, withQuery } from "../address.js";
import { fill, h } from "../dom.js";
import { command, counted } from "../format.js";
import { askForStream, Refusal } from "../login.js";
import { badge, field, heading, nothing, notice } from "../parts/blocks.js";
import { toastFailure } from "../parts/dialog.js";
import { gapNotices } from "../parts/gaps.js";
import { failure, more } from "../parts/loading.js";
import { inOrder, mergeOf } from "../parts/merges.js";
import { cellValues, valueList } from "../parts/values.js";
import { localZone } from "../stemedb.js";

/** @import { TableRow, Terms } from "../shapes.d.ts" */
/** @import { Visit } from "../visit.js" */

const ROWS_PER_PAGE = 50;
/** How many pages are read for that many rows, before the view asks whether to go on. */
const PAGES_MAX = 5;
const COLUMNS_MAX = 60;
/** The label and the placeholder of each parameter. */
const FILTERS = {
  prefix: ["Subject prefix", "All subjects"],
  where: ["Where", "country = Peru and elevation > 3000 m"],
  columns: ["Columns", "All, or: name, elevation"],
  valid_at: ["Valid at", "Each period"],
};

/** @param {Visit} visit */
export async function show(visit) {
  const { prefix, where, columns, valid_at, as_of, order } = visit.terms;
  const terms = { prefix, where, columns, valid_at, as_of, order };
  visit.title = "Table";
  // A day in a condition is the reader's day, as in `show table`.
  if (where) visit.headers["stemedb-time-zone"] = localZone();
  const chosen = columns?.split(",").map((name) => name.trim()) ?? [];
  const flags = chosen.map((predicate) => command("", [], { predicate }).replace("stemedb ", ""));
  visit.command = command("show table", [], { ...terms, columns: undefined }) + flags.join("");
  const lead = "The values that hold. Open a cell to see who claims what.";
  return [
    heading("Table", lead, download(visit, "CSV", terms), download(visit, "Parquet", terms)),
    filters(visit),
    // The filters stay, so that a faulty condition can be corrected.
    await sheet(visit, terms, chosen).catch((error) => {
      if (error instanceof Refusal && error.status === 400) return failure(error);
      throw error;
    }),
  ];
}

/** @param {Visit} visit @param {Terms} terms @param {string[]} chosen */
async function sheet(visit, terms, chosen) {
  /** @type {TableRow[]} */
  const rows = [];
  /** @type {string | undefined} */
  let cursor;
  let as_of = "";
  const scroller = h("section.card.sheet", { "aria-label": "Rows", tabindex: 0 });
  const [summary, tail] = [h("div"), h("div")];
  /** @type {ReturnType<typeof mergeOf> | undefined} */
  let merge;
  const readOn = async () => {
    const wanted = rows.length + ROWS_PER_PAGE;
    for (let pages = 0; pages < PAGES_MAX && rows.length < wanted; pages += 1) {
      const asked = { ...terms, marks: true, limit: wanted - rows.length, cursor };
      const { result, meta } = await visit.get("v1/table", asked);
      rows.push(...result.rows);
      ({ cursor, as_of } = meta);
      if (!cursor) break;
    }
    // The table is of use without its merge, too.
    merge ??= mergeOf(visit, visit.terms.prefix ?? rows[0]?.subject ?? "").catch(() => undefined);
    const first = chosen.length ? chosen : (await merge)?.columns ?? [];
    fill(scroller, rows.length ? grid(visit, rows, first) : nothing("No row was found."));
    fill(tail, cursor && more("More rows", readOn));
    return null;
  };
  await readOn();
  total(visit, { ...terms, as_of, order: undefined }).catch(failure).then((it) =>
    fill(summary, it)
  );
  return h("div", doubts(await merge), summary, scroller, tail);
}

/** @param {Awaited<ReturnType<typeof mergeOf>>} merge */
function doubts(merge) {
  if (!merge?.doubtful) return null;
  const href = addressOf("pairs", { prefix: merge.prefix });
  const link = h("a.link", { href }, counted(merge.doubtful, "doubtful pair"));
  return notice("plain", "info", "The last merge left ", link, " of rows apart.");
}

/** How many rows there are in all, and what they lack. @param {Visit} visit @param {Terms} terms */
async function total(visit, terms) {
  const { result, meta } = await visit.get("v1/table/count", terms);
  return [gapNotices(meta), h("p.footnote", counted(result.rows, "row"))];
}

/** @param {Visit} visit @param {TableRow[]} rows @param {string[]} first */
function grid(visit, rows, first) {
  const all = inOrder(rows.flatMap((row) => Object.keys(row.cells)), first);
  const names = all.slice(0, COLUMNS_MAX);
  const hasPeriods = rows.some((row) => row.period);
  const numeric = new Set(names.filter((name) => hasNumbers(rows, name)));
  const headers = [
    header(visit, "Subject", "subject"),
    hasPeriods && header(visit, "Period", "period"),
    names.map((name) => header(visit, name, `"${name.replaceAll('"', '""')}"`, numeric.has(name))),
  ];
  const lines = rows.map((row) =>
    h(
      "tr",
      h(
        "th",
        { scope: "row" },
        h("a", { href: addressOf("subject", { subject: row.subject }) }, h("bdi", row.subject)),
      ),
      hasPeriods && h("td", row.period?.label),
      names.map((name) => cell(visit, row, name, numeric.has(name))),
    )
  );
  const hidden = all.length - names.length;
  return [
    hidden > 0 && nothing(`${counted(hidden, "further column")}: choose some above.`),
    h("table", h("thead", h("tr", headers)), h("tbody", lines)),
  ];
}

/** Whether most cells of a column are numbers. @param {TableRow[]} rows @param {string} name */
function hasNumbers(rows, name) {
  const filled = rows.filter((row) => Object.hasOwn(row.cells, name));
  const numbers = filled.filter((row) => typeof row.cells[name].value === "number");
  return numbers.length > filled.length / 2;
}

/** It sorts by its column. @param {Visit} visit @param {string} label @param {string} column */
function header(visit, label, column, isNumeric = false) {
  const { order } = visit.terms;
  const sort = order === column ? "ascending" : order === `${column} desc` && "descending";
  const href = visit.link({ order: order === column ? `${column} desc` : column });
  return h(
    isNumeric ? "th.numeric" : "th",
    { scope: "col", "aria-sort": sort },
    h("a", { href }, h("bdi", label)),
  );
}

/** @param {Visit} visit @param {TableRow} row @param {string} predicate */
function cell(
  { terms: { as_of, valid_at } },
  { subject, period, cells },
  predicate,
  isNumeric = false,
) {
  if (!Object.hasOwn(cells, predicate)) return h("td");
  const { tie, contested, decided_at, sources_changed } = cells[predicate];
  const href = questionAddress({ subject, predicate, period, valid_at }, { as_of });
  // A decision that a later claim challenges is contested again.
  const standing = decided_at && !contested ? "decided" : tie ? "tie" : contested && "contested";
  const mark = sources_changed ? "sources changed" : standing;
  const tone = mark === "decided" ? mark : "opposes";
  return h(
    isNumeric ? "td.numeric" : "td",
    { class: mark && tone },
    h("a", { href }, valueList(cellValues(cells[predicate])), mark && badge(tone, mark)),
  );
}

/** @param {Visit} visit */
function filters(visit) {
  const fields = Object.entries(FILTERS).map(([name, [label, placeholder]]) =>
    field(label, h("input", { name, placeholder, value: visit.terms[name], spellcheck: "false" }))
  );
  /** @param {Event} event */
  const onsubmit = (event) => {
    event.preventDefault();
    const given = [...new FormData(form)].map(([name, text]) => [name, String(text).trim()]);
    const before = location.hash;
    location.hash = visit.link(Object.fromEntries(given));
    if (location.hash === before) visit.refresh();
  };
  const form = h("form.sheet-filters", { onsubmit }, fields, h("button.button", "Show"));
  return form;
}

/** A link would lack the access key.
 * @param {Visit} visit @param {string} format @param {Terms} terms */
function download({ signal, headers }, format, terms) {
  const name = `table.${format.toLowerCase()}`;
  const save = async () => {
    button.disabled = true;
    const response = await askForStream(withQuery(`v1/${name}`, terms), { signal, headers });
    const href = URL.createObjectURL(await response.blob());
    h("a", { href, download: name }).click();
    signal.addEventListener("abort", () => URL.revokeObjectURL(href));
  };
  const onclick = () => void save().catch(toastFailure).finally(() => button.disabled = false);
  const button = h("button.button", { onclick }, `Download ${format}`);
  return button;
}

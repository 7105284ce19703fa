// Changes: the answers that differ between two times, or that one import changed.

import { fill, h } from "../dom.js";
import { counted, grouped, moment, msOf, shortId } from "../format.js";
import { badge, card, field, heading, nothing, tabs, tile } from "../parts/blocks.js";
import { failure, more, soon } from "../parts/loading.js";
import { questionRow } from "../parts/subjects.js";
import { heldValues, transition } from "../parts/values.js";
import { termsOf } from "./facets.js";
import { liveFeed } from "./feed.js";

/** @import { Change, Terms } from "../shapes.d.ts" */
/** @import { Visit } from "../visit.js" */

const HOUR_MS = 3_600_000;
/** @type {Record<string, number>} */
const SPANS_MS = { hour: HOUR_MS, day: 24 * HOUR_MS, week: 168 * HOUR_MS, month: 720 * HOUR_MS };
/** How many pages are read before the view asks whether to go on. */
const PAGES_MAX = 30;
/** Of each page but the first, which is to come soon. */
const CHANGES_MAX = 500;
const ROWS_PER_PAGE = 20;
/** In the order of their interest. */
const KINDS = /** @type {const} */ (["changed", "gone", "new"]);

/** @param {Visit} visit */
export async function show(visit) {
  const { from, to, source, prefix, all, last = "day" } = visit.terms;
  const isSpan = !from && !source;
  const start = isSpan ? since(SPANS_MS[last] ?? SPANS_MS.day) : from;
  const only = all || source ? undefined : "claimed";
  const terms = { from: start, to, source, prefix, only, aliases: "follow" };
  visit.title = "Changes";
  const { toggle, panel } = liveFeed(visit);
  const spans = Object.keys(SPANS_MS).map((span) => ({
    href: visit.link({ last: span, from: undefined, to: undefined, source: undefined }),
    isHere: isSpan && span === last,
    content: [h("span.roomy", "Last "), span],
  }));
  const between = {
    href: visit.link({ last: undefined, from: start ?? since(SPANS_MS.day), source: undefined }),
    isHere: Boolean(from),
    content: "Between…",
  };
  const comparison = await soon(compare(visit, terms));
  return [
    heading("Changes", "Answers that changed between two times, or by one import.", toggle),
    panel,
    h("div.toolbar", tabs("Time span", [...spans, between]), importChoice(visit)),
    filters(visit),
    comparison,
  ];
}

/** The time so long ago. @param {number} ms */
function since(ms) {
  return new Date(Date.now() - ms).toJSON();
}

/**
 * Shows the first page, and adds the following ones as they come.
 *
 * @param {Visit} visit
 *
 * @param {Terms} terms
 */
async function compare(visit, terms) {
  const counts = { changed: 0, gone: 0, new: 0 };
  const lists = { changed: listOf(visit), gone: listOf(visit), new: listOf(visit) };
  const [summary, status] = [h("div.tiles"), h("div")];
  let checked = 0;
  /** @type {string | undefined} */
  let cursor;
  const readPage = async () => {
    const { result, meta } = await visit.get("v1/changes", {
      ...terms,
      cursor,
      limit: cursor ? CHANGES_MAX : ROWS_PER_PAGE,
    });
    /** @type {Change[]} */
    const changes = [...result.changes, ...result.periods ?? []];
    cursor = meta.cursor ?? undefined;
    checked += result.checked;
    for (const kind of KINDS) {
      counts[kind] += result.counts[kind] + (result.period_counts?.[kind] ?? 0);
      lists[kind].add(changes.filter((change) => change.kind === kind));
    }
    const soFar = (/** @type {number} */ count) => grouped(count) + (cursor ? "+" : "");
    fill(
      summary,
      tile("Changed", soFar(counts.changed), "have another value"),
      tile("Gone", soFar(counts.gone), "have no value any more"),
      tile("New", soFar(counts.new), "had no value before"),
      tile("Compared", soFar(checked), "questions"),
    );
    return meta;
  };
  const readOn = async () => {
    status.ariaBusy = "true";
    try {
      for (let pages = 0; cursor && pages < PAGES_MAX; pages += 1) {
        fill(status, h("p.progress", `Still comparing: ${counted(checked, "question")} so far`));
        await readPage();
      }
      const goOn = h("button.link", { onclick: readOn }, "Go on");
      fill(status, cursor && h("p.footnote", "More questions remain to be compared. ", goOn));
      if (!cursor) fill(status, remark(counts, terms));
    } catch (error) {
      fill(status, failure(error));
    }
    status.ariaBusy = null;
  };
  const { from, to } = await readPage();
  readOn();
  const end = terms.to || terms.source ? moment(msOf(to)) : "now";
  const span = `From ${moment(msOf(from))} to ${end}`;
  return h(
    "div.stack.wide.changes",
    summary,
    card("Answers", span, status, KINDS.map((kind) => lists[kind].element)),
  );
}

/** @param {Record<string, number>} counts @param {Terms} terms */
function remark(counts, { source, only }) {
  if (!KINDS.some((kind) => counts[kind])) {
    const scope = " in a subject with a new claim. Under Options you can include other changes";
    return nothing(`No answer changed${only ? scope : ""}.`);
  }
  const advice = "All of these are new in this time. Pick one import to see what it changed.";
  return !counts.changed && !counts.gone && !source && h("p.footnote", advice);
}

/** A list that grows, and shows a page of its changes at a time. @param {Visit} visit */
function listOf(visit) {
  /** @type {Change[]} */
  const waiting = [];
  const [rows, tail] = [h("div"), h("div")];
  let room = ROWS_PER_PAGE;
  /** @param {Change[]} changes */
  const add = (changes) => {
    waiting.push(...changes);
    rows.append(...waiting.splice(0, room - rows.children.length).map((one) => row(visit, one)));
    const extend = () => (room += ROWS_PER_PAGE, add([]), Promise.resolve(null));
    fill(tail, waiting.length > 0 && more(`Show more (${waiting[0].kind})`, extend));
  };
  return { element: h("div", rows, tail), add };
}

/** @param {Visit} visit @param {Change} change */
function row(visit, change) {
  const { kind, before, after } = change;
  const cell = kind === "new" ? h("span.held", heldValues(after)) : transition(before, after);
  return questionRow(visit, change, cell, badge("plain", kind));
}

/** @param {Visit} visit */
function importChoice(visit) {
  const { source } = visit.terms;
  const onchange = () => {
    location.hash = visit.link({ source: choice.value, from: undefined, to: undefined });
  };
  const choice = h(
    "select",
    { onchange },
    h("option", { value: "" }, "By one import…"),
    source && h("option", { value: source, selected: true }, shortId(source)),
  );
  // Without the list, the times still work.
  termsOf(visit, "source", {}).then(({ terms }) => {
    const options = terms.map(({ name, title }) =>
      h("option", { value: name }, title || shortId(name))
    );
    options.sort((one, other) => one.text.localeCompare(other.text, "en", { numeric: true }));
    const chosen = source && !terms.some((term) => term.name === source) && choice.options[1];
    fill(choice, choice.options[0], chosen, options);
    choice.value = source ?? "";
  }, () => {});
  return h("div.filters.terse.single", field("By one import", choice));
}

/** @param {Visit} visit */
function filters(visit) {
  const { from, to, source, prefix, all } = visit.terms;
  const times = [from, to].map((time) => {
    const value = time && new Date(msOf(time)).toJSON()?.slice(0, 19);
    return h("input", { type: "datetime-local", step: 1, value });
  });
  const below = h("input", { value: prefix, placeholder: "All subjects" });
  const everything = h("input", { type: "checkbox", checked: Boolean(all) });
  /** @param {Event} event */
  const onsubmit = (event) => {
    event.preventDefault();
    // A time that was left alone keeps its milliseconds.
    const [start, end] = times.map(({ value, defaultValue }, at) =>
      value === defaultValue ? [from, to][at] : value && new Date(`${value}Z`).toJSON()
    );
    const scope = { prefix: below.value.trim(), all: everything.checked ? "yes" : "" };
    const before = location.hash;
    location.hash = visit.link({ from: start, to: end, ...scope });
    if (location.hash === before) visit.refresh();
  };
  return h(
    "details.narrowing",
    { open: Boolean(from || prefix || all) },
    h(
      "summary",
      all || source ? "Options" : "Options: only subjects with a new claim are compared",
    ),
    h(
      "form.filters.spread",
      { onsubmit },
      from && [field("From (UTC)", times[0]), field("To (UTC), or now if empty", times[1])],
      field("Subject prefix", below),
      h("button.button", "Compare"),
      !source &&
        h(
          "label.check",
          everything,
          "Include changes by retractions, rules, votes and learning (slower)",
        ),
    ),
  );
}

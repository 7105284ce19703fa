// Find: one box, and its hits with facets. Without words or filters it shows the overview.

import { addressOf } from "../address.js";
import { fill, h } from "../dom.js";
import { command, shortId } from "../format.js";
import { empty, notice } from "../parts/blocks.js";
import { icon } from "../parts/icons.js";
import { failure, later, more, soon } from "../parts/loading.js";
import { questionRow } from "../parts/subjects.js";
import { heldIn, opposedIn, rivals, standing, valueList } from "../parts/values.js";
import { AS_COMMANDS } from "../visit.js";
import { facets } from "./facets.js";
import { overview } from "./overview.js";

/** @import { Answer, Child, Terms } from "../shapes.d.ts" */
/** @import { Visit } from "../visit.js" */

const FILTERS = ["prefix", "predicate", "source", "agent"];
const HITS_PER_PAGE = 20;
const TYPING_PAUSE_MS = 140;

/** @param {Visit} visit */
export async function show(visit) {
  const results = h("div", await soon(resultsOf(visit)));
  const box = h("input", {
    id: "words",
    type: "search",
    value: visit.terms.q,
    placeholder: "Search subjects, values and sources",
    "aria-label": "Search",
    autocomplete: "off",
    spellcheck: "false",
    // On a telephone the keyboard would cover the page.
    autofocus: matchMedia("(hover: hover)").matches,
  });
  box.setSelectionRange(box.value.length, box.value.length);
  let latest = 0;
  /** @param {number} pauseMs */
  const search = async (pauseMs) => {
    const turn = ++latest;
    results.ariaBusy = "true";
    if (!await visit.pause(pauseMs) || turn !== latest) return;
    visit.rewrite({ q: box.value.trim() || undefined });
    const found = await resultsOf(visit).catch(failure);
    if (turn !== latest) return;
    fill(results, found);
    results.ariaBusy = null;
  };
  box.oninput = () => search(TYPING_PAUSE_MS);
  const form = h("form.search", { role: "search" }, icon("search"), box, h("kbd", "/"));
  form.onsubmit = (event) => (event.preventDefault(), search(0));
  return [h("h1.unseen", "Find"), form, results];
}

/** @param {Visit} visit @returns {Promise<Child>} */
async function resultsOf(visit) {
  const { q } = visit.terms;
  const filters = Object.fromEntries(FILTERS.map((name) => [name, visit.terms[name]]));
  visit.replies.clear();
  if (!q && !Object.values(filters).some(Boolean)) return overview(visit);
  visit.title = q ?? "Find";
  visit.command = command("search", [q], filters);
  const hits = await pageOfHits(visit, { q, ...filters });
  const isSubject = q && /^\S+:\/\/\S*[^\s/]$/.test(q);
  return h(
    "div.found",
    h(
      "div.stack",
      chosenFilters(visit),
      isSubject &&
        h("a.link", { href: addressOf("subject", { subject: q }) }, `Open the subject ${q}`),
      h("section.card", { "aria-label": "Hits" }, hits),
    ),
    h("aside", { "aria-label": "Facets" }, later(facets(visit, { q, ...filters }))),
  );
}

/** @param {Visit} visit @param {Terms} terms @param {string} [cursor] @returns {Promise<Child>} */
async function pageOfHits(visit, terms, cursor) {
  const page = { ...AS_COMMANDS, detail: "brief", claims: 8, limit: HITS_PER_PAGE, cursor };
  const { result, meta } = await visit.get("v1/search", { ...terms, ...page, valid_at: "each" });
  /** @type {{ answer: Answer }[]} */
  const hits = result.hits;
  if (!hits.length && !cursor && !meta.cursor) {
    const advice = "Try fewer words, or remove a filter. Only claims that count match.";
    return empty("h2", "Nothing found", h("p", advice));
  }
  const guessed = meta.guessed_words?.join(", ");
  return [
    !cursor && guessed && notice("plain", "info", `No claim has “${guessed}”. These are similar.`),
    meta.index_behind && notice("plain", "clock", "The latest claims may be missing."),
    hits.map(({ answer }) => {
      const held = h("span.held", valueList(heldIn(answer)), rivals(opposedIn(answer)));
      return questionRow(visit, answer, held, standing(answer));
    }),
    meta.cursor && more("More hits", () => pageOfHits(visit, terms, meta.cursor)),
  ];
}

/** @param {Visit} visit */
function chosenFilters(visit) {
  const chips = FILTERS.flatMap((name) => {
    const chosen = visit.terms[name];
    if (!chosen) return [];
    const text = name === "source" || name === "agent" ? shortId(chosen) : chosen;
    const link = { href: visit.link({ [name]: undefined }), title: "Remove this filter" };
    return h("a.chip", link, h("span.muted", name), text, icon("close"));
  });
  return chips.length > 0 && h("div.chips", chips);
}

// What is in the database, or how to put something in.

import { addressOf } from "../address.js";
import { h } from "../dom.js";
import { command, grouped } from "../format.js";
import { card, copyable, empty, nothing, prose, tile } from "../parts/blocks.js";
import { later, surveyed } from "../parts/loading.js";
import { questionRow } from "../parts/subjects.js";
import { heldValues, isSame, rivals } from "../parts/values.js";
import { access } from "../session.js";
import { descended, termList, termsOf } from "./facets.js";

/** @import { Dispute, Term, Terms } from "../shapes.d.ts" */
/** @import { Visit } from "../visit.js" */
/** @import { Facet, TermPage } from "./facets.js" */

const DISPUTES_SHOWN = 5;

/** @param {Visit} visit */
export async function overview(visit) {
  visit.title = "";
  visit.command = command("show names predicates");
  if (!access().read.length) {
    const cluster = h("a.link", { href: "#/cluster" }, "Go to the cluster");
    return empty("h2", "Your key may not read claims", cluster);
  }
  // Each count is a pass over the index, so only one stands before the first content.
  const predicates = await termsOf(visit, "predicate", {});
  if (!predicates.terms.length) return firstSteps();
  const prefixes = termsOf(visit, "prefix", {});
  const sources = termsOf(visit, "source", {});
  /** @param {Facet} by @param {TermPage} page */
  const list = (by, { terms }) =>
    terms.length
      ? termList(visit, by, terms, (/** @type {Terms} */ filter) => addressOf("find", filter))
      : nothing("No claim cites a source.");
  const whole = predicates.cursor ? prefixes : Promise.resolve(predicates);
  const claims = figure(whole, (term) => term.claims);
  const contested = h("span", "…");
  const subjects = prefixes.then(async (page) => list("prefix", await descended(visit, {}, page)));
  return h(
    "div.stack.wide",
    h(
      "div.tiles",
      tile("Claims", claims, "each signed by its source"),
      tile("Predicates", atLeast(predicates.terms.length, predicates), "kinds of question"),
      tile("Sources", figure(sources, () => 1), "documents that claims cite"),
      tile("Contested", contested, "questions in dispute"),
    ),
    card(
      "Where sources disagree most",
      h("a.link", { href: "#/contested" }, "All contested questions"),
      later(mostContested(visit, contested)),
    ),
    h(
      "div.columns",
      card("Subjects", "claims", later(subjects)),
      card("Predicates", "claims", list("predicate", predicates)),
      card("Sources", "claims", later(sources.then((page) => list("source", page)))),
    ),
  );
}

/**
 * A sum over terms, once they are there. Their card tells of a failure.
 *
 * @param {Promise<TermPage>} coming
 * @param {(term: Term) => number} amount
 */
function figure(coming, amount) {
  const shown = h("span", "…");
  coming
    .then((page) => atLeast(page.terms.reduce((sum, term) => sum + amount(term), 0), page))
    .catch(() => "–")
    .then((text) => shown.textContent = text);
  return shown;
}

/** @param {number} count @param {TermPage} page */
function atLeast(count, page) {
  return grouped(count) + (page.cursor ? "+" : "");
}

/** @param {Visit} visit @param {HTMLElement} total where the number of all goes */
function mostContested(visit, total) {
  /**
   * @param {{ result: { questions: Dispute[], total: number } }} reply
   *
   * @param {boolean} isComplete
   */
  const render = ({ result }, isComplete) => {
    total.textContent = grouped(result.total) + (isComplete ? "" : "+");
    if (!result.total) return isComplete && nothing("No question is contested.");
    return result.questions.map((dispute) => {
      const opposed = dispute.answer.conflict.values.filter(({ object, variants = [] }) =>
        ![object, ...variants].some((one) => dispute.holds.values.some((held) => isSame(one, held)))
      );
      const held = h("span.held", heldValues(dispute.holds));
      return questionRow(visit, dispute, held, rivals(opposed));
    });
  };
  return surveyed(visit, "v1/contested", { limit: DISPUTES_SHOWN }, render);
}

function firstSteps() {
  const address = (location.origin + location.pathname).replace(/\/$/, "");
  const url = address === "http://127.0.0.1:18180" ? undefined : address;
  const isWhole = access().read.includes("*");
  /** @param {string} title @param {string} text @param {string} line */
  const step = (title, text, line) =>
    h("li", h("h3", title), h("p.muted", prose(text)), copyable(line));
  return h(
    "section.card.welcome",
    h("h2", isWhole ? "This database is empty" : "There are no claims that your key may read"),
    h("p.lead", "Put in what your sources say. They may contradict each other: all claims stay."),
    h(
      "ol",
      step(
        "Import a table",
        "CSV, a spreadsheet, Parquet or JSON. You get a preview first, and `--yes` imports it.",
        command("import", ["services.csv"], { url }),
      ),
      step(
        "Or state one claim",
        "A subject, a predicate and a value. `stemedb identity add` makes the key that signs it.",
        command("assert", ["geo://country/BO", "capital", "Sucre"], { url }),
      ),
      step(
        "Or look at real data first",
        "The demo starts a cluster of its own, with four packages that disagree on countries.",
        command("demo"),
      ),
    ),
  );
}

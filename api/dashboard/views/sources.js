// Sources: all authors, by their learned reliability or else by the disputes that they win.

import { addressOf } from "../address.js";
import { fill, h } from "../dom.js";
import { command, grouped, percent, trackRecord } from "../format.js";
import { bar, empty, heading, notice, prose, table } from "../parts/blocks.js";
import { more, surveyed } from "../parts/loading.js";
import { authorName, tier } from "../parts/values.js";

/** @import { Author, Child } from "../shapes.d.ts" */
/** @import { Visit } from "../visit.js" */
/** @typedef {{ authors: Author[], cursor: string | null }} Page */

const COLUMNS = ["Source", "Tier", "Reliability", "In disputes", "#Decides", "#Alone"];
const BY_RELIABILITY = "Ranked by reliability, from gold standards or a crowd's agreement.";
const BY_WINS = "Ordered by the share of disputes that they win.";
const PAGE = { limit: 50 };

/** @param {Visit} visit */
export async function show(visit) {
  visit.title = "Sources";
  visit.command = command("learn --dry-run");
  const lead = h("span", "Who makes the claims, and how each fares in disputes.");
  /** @param {Author[]} before @param {Page} page @returns {Child} */
  const ranking = (before, { authors, cursor }) => {
    const all = [...before, ...authors];
    /** @param {unknown} _ @param {number} at */
    const isShown = (_, at) => COLUMNS[at] !== "Reliability" || all[0].reliability;
    const rows = all.map(row).map((cells) => cells.filter(isShown));
    const shown = table(COLUMNS.filter(isShown), rows);
    const next = async () => {
      const longer = ranking(all, await visit.get("v1/authors", { ...PAGE, cursor }));
      shown.remove();
      return longer;
    };
    return [shown, cursor && more("More sources", next)];
  };
  /** @param {Page} page @param {boolean} isComplete */
  const render = (page, isComplete) => {
    if (!page.authors.length) {
      return isComplete && empty("h2", "No sources yet", h("p", "Each import adds its sources."));
    }
    // An incomplete survey may not have read yet what was learned.
    const isLearned = Boolean(page.authors[0].reliability);
    if (isLearned || isComplete) fill(lead, isLearned ? BY_RELIABILITY : BY_WINS);
    const advice = "Sources of one tier count as equally reliable until `stemedb learn` has run.";
    return [
      !isLearned && isComplete && notice("plain", "info", prose(advice)),
      h("section.card", { "aria-label": "Ranking" }, ranking([], page)),
      h(
        "p.footnote",
        [h("strong", "Decides"), " counts the answers that would change without a source, "],
        [h("strong", "Alone"), " the questions that only it answers."],
      ),
    ];
  };
  return [heading("Sources", lead), await surveyed(visit, "v1/authors", PAGE, render)];
}

/** @param {Author} author @param {number} at */
function row(author, at) {
  const { agent_id, source, reliability, wins, ties, losses, decides, alone } = author;
  const href = addressOf("source", { id: agent_id });
  const record = trackRecord(reliability);
  return [
    h("a.ranked", { href }, h("span.rank", at + 1), h("bdi", authorName(author))),
    source ? tier(source.source_class) : h("span.muted", "cites no source"),
    record
      ? h(
        "span.measure",
        { title: record.text },
        bar("holds", record.share),
        h("strong", percent(record.share)),
        h("span.muted", record.isChecked ? "right" : "agrees"),
      )
      : h("span.muted", "not learned"),
    disputes(wins, ties, losses),
    grouped(decides),
    grouped(alone),
  ];
}

/** @param {number} wins @param {number} ties @param {number} losses */
function disputes(wins, ties, losses) {
  const tied = ties > 0 && `${grouped(ties)} tied`;
  if (wins + losses === 0) return h("span.muted", tied || "in none");
  const counts = [`${grouped(wins)} won`, `${grouped(losses)} lost`, tied].filter(Boolean);
  return h(
    "span.measure",
    h("span.bar.split.opposes", { "--share": wins / (wins + losses), "aria-hidden": "true" }),
    h("span.muted", counts.join(", ")),
  );
}

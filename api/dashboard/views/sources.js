// Sources: all authors, the most reliable first.

import { addressOf } from "../address.js";
import { h } from "../dom.js";
import { command, grouped, percent } from "../format.js";
import { bar, empty, heading, notice, prose, table } from "../parts/blocks.js";
import { more, surveyed } from "../parts/loading.js";
import { authorName, tier } from "../parts/values.js";

/** @import { Author, Child } from "../shapes.d.ts" */
/** @import { Visit } from "../visit.js" */
/** @typedef {{ authors: Author[], cursor: string | null }} Page */

const COLUMNS = ["Source", "Tier", "Reliability", "In disputes", "#Decides", "#Alone"];
const PAGE = { limit: 50 };

/** @param {Visit} visit */
export async function show(visit) {
  visit.title = "Sources";
  visit.command = command("learn --dry-run");
  /** @param {Author[]} before @param {Page} page @returns {Child} */
  const ranking = (before, { authors, cursor }) => {
    const all = [...before, ...authors];
    const shown = table(COLUMNS, all.map(row));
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
    const advice = "All sources count as equally reliable until `stemedb learn` has run.";
    return [
      !page.authors[0].reliability && notice("plain", "info", prose(advice)),
      h("section.card", { "aria-label": "Ranking" }, ranking([], page)),
      h(
        "p.footnote",
        [h("strong", "Decides"), " counts the answers that would change without a source, "],
        [h("strong", "Alone"), " the questions that only it answers."],
      ),
    ];
  };
  return [
    heading("Sources", "Ranked by reliability, which is learned from how their claims agree."),
    await surveyed(visit, "v1/authors", PAGE, render),
  ];
}

/** @param {Author} author @param {number} at */
function row(author, at) {
  const { agent_id, source, reliability, wins, losses, decides, alone } = author;
  const href = addressOf("source", { id: agent_id });
  const right = reliability?.of ? reliability.right / reliability.of : undefined;
  return [
    h("a.ranked", { href }, h("span.rank", at + 1), h("bdi", authorName(author))),
    source ? tier(source.source_class) : h("span.muted", "cites no source"),
    right === undefined
      ? h("span.muted", "not learned")
      : h("span.measure", bar("holds", right), h("strong", percent(right))),
    wins + losses === 0 ? h("span.muted", "in none") : h(
      "span.measure",
      h("span.bar.split.opposes", { "--share": wins / (wins + losses), "aria-hidden": "true" }),
      h("span.muted", `${grouped(wins)} won, ${grouped(losses)} lost`),
    ),
    grouped(decides),
    grouped(alone),
  ];
}

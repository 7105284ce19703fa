// One source: what it says, where it loses, whom it resembles, and what rests on it.

import { addressOf } from "../address.js";
import { h } from "../dom.js";
import { command, counted, grouped, percent, shortId, trackRecord } from "../format.js";
import { Refusal } from "../login.js";
import {
  badge,
  bar,
  card,
  copyable,
  empty,
  heading,
  nothing,
  outerLink,
  tile,
} from "../parts/blocks.js";
import { later, more, surveyed } from "../parts/loading.js";
import { questionRow } from "../parts/subjects.js";
import { authorName, heldValues, tier, transition, value } from "../parts/values.js";
import { termList, termsOf } from "./facets.js";

/** @import { Author, Child, Dispute } from "../shapes.d.ts" */
/** @import { Visit } from "../visit.js" */
/**
 * @typedef {{ author: Author, shared: number, agreed: number, agreed_losing: number }}
 *   SimilarAuthor
 */
/** @typedef {{ result: { questions: Dispute[] }, meta: { cursor: string | null } }} Page */

const DISPUTES_PER_PAGE = 6;

/** @param {Visit} visit */
export async function show(visit) {
  const { id = "" } = visit.terms;
  if (!/^[0-9a-f]{64}$/.test(id)) throw new Error("This address names no source.");
  visit.command = command("search", [], { agent: id });
  const [resembling, withdrawal] = [h("div"), h("div")];
  /** @param {{ author: Author | null, resembles: SimilarAuthor[] }} reply */
  const render = ({ author, resembles }) => {
    visit.title = author ? authorName(author) : shortId(id);
    const closest = resembles.toSorted((one, other) => agreement(other) - agreement(one));
    resembling.replaceChildren(...closest.map(similarAuthor));
    if (!resembles.length) {
      resembling.append(nothing("No other source sides with it in a dispute."));
    }
    if (author?.source) withdrawal.replaceChildren(withdrawalHint(author.source.id));
    return author ? profile(author) : heading(visit.title, null);
  };
  const head = await surveyed(visit, `v1/authors/${id}`, {}, render).catch((error) => {
    if (!(error instanceof Refusal && error.status === 404)) throw error;
  });
  if (!head) {
    const why = "Its claims were replaced or retracted, or your key may not read them.";
    return empty("h1", `No claim of source ${shortId(id)} counts`, h("p", why));
  }
  /** @param {Dispute} dispute */
  const loss = ({ answer, holds }) => {
    const own = answer.conflict.values.find((position) => position.authors.includes(id));
    return h("span.held", heldValues(holds), own && h("span.rival", "it says ", value(own)));
  };
  /** @param {Dispute} dispute */
  const change = ({ holds, without }) => transition(holds, without ?? { values: [] });
  return [
    h("a.back", { href: "#/sources" }, "← All sources"),
    head,
    h(
      "div.beside",
      h(
        "div.stack.wide",
        card(
          "If it were withdrawn",
          "Answers that would change",
          later(disputes(visit, "decides", "No disputed answer would change.", change)),
          withdrawal,
        ),
        card(
          "Where it loses",
          "The value that holds",
          later(disputes(visit, "loses", "It opposes no answer.", loss)),
        ),
      ),
      h(
        "div.stack.wide",
        card("Whom it resembles", null, resembling),
        card(
          "What it says",
          h("a.link", { href: addressOf("find", { agent: id }) }, "All claims"),
          later(predicates(visit, id)),
        ),
      ),
    ),
  ];
}

/** @param {Author} author */
function profile(author) {
  const { agent_id, source, reliability, wins, ties, losses, decides, alone } = author;
  const record = trackRecord(reliability);
  const about = h(
    "span.marks",
    source && tier(source.source_class),
    h("span", "key ", h("code", { title: agent_id }, shortId(agent_id))),
    source?.url && outerLink(source.url),
  );
  const changes = source &&
    h("a.button", { href: addressOf("changes", { source: source.id }) }, "What its import changed");
  return [
    heading(h("bdi", authorName(author)), about, changes),
    h(
      "div.tiles",
      record
        ? tile(record.isChecked ? "Accuracy" : "Agreement", percent(record.share), record.text)
        : tile("Reliability", "–", "not learned yet"),
      tile("Disputes won", grouped(wins), `${grouped(losses)} lost, ${grouped(ties)} tied`),
      tile("Decides", grouped(decides), "answers would change without it"),
      tile("Alone", grouped(alone), "questions have no other source"),
    ),
  ];
}

/**
 * @param {Visit} visit
 *
 * @param {string} role
 *
 * @param {string} lack
 *
 * @param {(dispute: Dispute) => Child} cell
 */
function disputes(visit, role, lack, cell) {
  const terms = { author: visit.terms.id, role, limit: DISPUTES_PER_PAGE };
  /** @param {Page} page @returns {Child} */
  const rows = ({ result, meta: { cursor } }) => [
    result.questions.map((dispute) => questionRow(visit, dispute, cell(dispute))),
    cursor &&
    more("Show more", async () => rows(await visit.get("v1/contested", { ...terms, cursor }))),
  ];
  /** @param {Page} page @param {boolean} isComplete */
  const render = (page, isComplete) =>
    page.result.questions.length ? rows(page) : isComplete && nothing(lack);
  return surveyed(visit, "v1/contested", terms, render);
}

/** @param {Pick<SimilarAuthor, "shared" | "agreed">} similar */
function agreement({ shared, agreed }) {
  return shared ? agreed / shared : 0;
}

/** @param {SimilarAuthor} similar */
function similarAuthor({ author, shared, agreed, agreed_losing }) {
  const share = agreement({ shared, agreed });
  const title = "Both state the same losing value, which suggests that one copies the other";
  return h(
    "a.similar-author",
    { href: addressOf("source", { id: author.agent_id }) },
    h("bdi.name", authorName(author)),
    h("strong", percent(share)),
    bar("plain", share),
    h("small", `agrees in ${grouped(agreed)} of ${counted(shared, "dispute")}`),
    agreed_losing > 0 &&
      h("span", { title }, badge("opposes", `${grouped(agreed_losing)} lost alike`)),
  );
}

/** @param {Visit} visit @param {string} agent */
async function predicates(visit, agent) {
  const { terms } = await termsOf(visit, "predicate", { agent });
  if (!terms.length) return nothing("It has no claims that your key may read.");
  return termList(visit, "predicate", terms, (filter) => addressOf("find", { agent, ...filter }));
}

/** @param {string} source */
function withdrawalHint(source) {
  return h(
    "details.hint",
    h("summary", "How to withdraw it"),
    h("p.muted", "Its signer or a curator retracts the source. Earlier editions then count again."),
    copyable(command("retract", [source])),
  );
}

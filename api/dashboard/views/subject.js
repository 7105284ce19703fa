// Subject: its names, a line for each predicate, and the rows that were joined into it.

import { addressOf, questionAddress } from "../address.js";
import { h, joined } from "../dom.js";
import { command, counted, words } from "../format.js";
import { card, empty, heading } from "../parts/blocks.js";
import { openForm, toast, toastFailure } from "../parts/dialog.js";
import { icon } from "../parts/icons.js";
import { later, more } from "../parts/loading.js";
import { inOrder, mergeOf } from "../parts/merges.js";
import { sideBySide, sourceRows } from "../parts/source_rows.js";
import { crumbs, levelsOf } from "../parts/subjects.js";
import {
  heldIn,
  opposedIn,
  rivals,
  standing,
  value,
  valueList,
  valueText,
} from "../parts/values.js";
import { access, covers } from "../session.js";
import { AS_COMMANDS } from "../visit.js";

/** @import { Answer, Child } from "../shapes.d.ts" */
/** @import { Visit } from "../visit.js" */

/** The predicates that name a subject, the preferred one first. */
const NAMING = ["name", "label", "title"];
const CLAIMS_MAX = 12;

/** @param {Visit} visit */
export async function show(visit) {
  const { subject } = visit.terms;
  if (!subject) throw new Error("This address names no subject.");
  const [reply, merge] = await Promise.all([
    page(visit),
    mergeOf(visit, subject).catch(() => undefined),
  ]);
  const columns = merge?.columns ?? [];
  /** @type {Answer[]} */
  const answers = reply.result.answers;
  const naming = NAMING.map((name) => answers.find((one) => one.predicate === name)?.winner);
  const name = naming.find(Boolean);
  /** @type {string[]} */
  const aliases = reply.meta.names?.slice(1) ?? [];
  const disputed = answers.filter(isContested).length;
  visit.title = name ? valueText(name) : levelsOf(subject).at(-1) ?? subject;
  visit.command = command("query", [subject]);
  const links = aliases.map((other) =>
    h("a.link", { href: addressOf("subject", { subject: other }) }, other)
  );
  const lead = answers.length > 0 && [
    reply.meta.cursor && "More than ",
    counted(answers.length, "predicate"),
    disputed ? `, ${disputed} contested.` : ".",
    links.length > 0 && [" Also known as ", joined(links, ", "), "."],
  ];
  return [
    crumbs(subject),
    heading(name ? value(name) : visit.title, lead, actions(visit, subject)),
    h(
      "div.stack",
      h(
        "section.card",
        { "aria-label": "Predicates" },
        answers.length ? lines(visit, reply, columns) : none(),
      ),
      (aliases.length > 0 || (merge && answers.length > 0)) &&
        card("Source rows", null, later(joinedRows(visit, reply.meta.names ?? [subject], columns))),
    ),
  ];

  function none() {
    const below = addressOf("find", { prefix: `${subject}/` });
    return empty(
      "h2",
      "No claims on this subject",
      h("p", "Nobody has claimed anything about it that your key may read."),
      h("a.link", { href: below }, "Look below it"),
    );
  }
}

/** @param {Visit} visit @param {string} [cursor] */
function page(visit, cursor) {
  const terms = { subject: visit.terms.subject, detail: "brief", claims: CLAIMS_MAX, cursor };
  return visit.get("v1/query", { ...terms, ...AS_COMMANDS, valid_at: "latest" });
}

/**
 * @param {Visit} visit
 * @param {{ result: { answers: Answer[] }, meta: { cursor: string | null } }} reply
 * @param {string[]} columns the predicates that come first
 * @returns {Child}
 */
function lines(visit, { result: { answers }, meta: { cursor } }, columns) {
  const order = columns.length ? inOrder(answers.map((one) => one.predicate), columns) : [];
  /** @param {Answer} answer */
  const place = (answer) => order.indexOf(answer.predicate);
  return [
    answers.toSorted((one, other) => place(one) - place(other)).map(line),
    cursor && more("More predicates", async () => lines(visit, await page(visit, cursor), columns)),
  ];
}

/** @param {Visit} visit @param {string[]} names @param {string[]} columns */
async function joinedRows(visit, names, columns) {
  /** @param {string} subject */
  const takeOut = async (subject) => {
    const { mayCurate } = await import("../signing/forms.js");
    if (!await mayCurate(subject)) return;
    const content = h("p", h("code", subject), " becomes a row of its own, also in later merges.");
    const form = { title: "Undo the join", submit: "Sign and separate", content };
    const { separate } = await import("../signing/joins.js");
    if (!await openForm(form, () => separate(visit, subject, names).then(() => true))) return;
    toast("The rows are separate.");
    visit.refresh();
  };
  const found = await sourceRows(visit, names);
  const isJoin = new Set(found.rows.map((row) => row.subject)).size > 1;
  return sideBySide(found, columns, ({ subject }) => {
    const onclick = () => void takeOut(subject).catch(toastFailure);
    return isJoin && covers(access().write, subject) && h("button.button", { onclick }, "Separate");
  });
}

/** @param {Answer} answer */
function line(answer) {
  return h(
    "a.row.line",
    { href: questionAddress(answer) },
    h("span.name", words(answer.predicate), answer.period && `, ${answer.period.label}`),
    h("span.held", valueList(heldIn(answer))),
    rivals(opposedIn(answer)),
    standing(answer),
  );
}

/** @param {Answer} answer */
function isContested({ opposing, conflict_kind, decision }) {
  return opposing && conflict_kind !== "near_numbers" && !decision;
}

/** @param {Visit} visit @param {string} subject */
function actions(visit, subject) {
  const add = async () => {
    const { correct } = await import("../signing/forms.js");
    if (await correct({ subject, predicate: "" })) visit.refresh();
  };
  const join = async () => {
    const { addAlias } = await import("../signing/forms.js");
    if (!await addAlias(visit, subject)) return;
    toast("The alias is signed.");
    visit.refresh();
  };
  return covers(access().write, subject) && [
    h("button.button", { onclick: () => join().catch(toastFailure) }, "Add an alias"),
    h("button.button", { onclick: () => add().catch(toastFailure) }, icon("pen"), "Add a claim"),
  ];
}

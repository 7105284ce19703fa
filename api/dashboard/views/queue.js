// The rows of the queue of disputes, and what a curator does with them by keyboard or pointer.

import { addressOf, questionAddress } from "../address.js";
import { h, isShortcut } from "../dom.js";
import { counted, words } from "../format.js";
import { bar } from "../parts/blocks.js";
import { choicesIn } from "../parts/choices.js";
import { toast, toastFailure } from "../parts/dialog.js";
import { icon } from "../parts/icons.js";
import { questionTitle } from "../parts/subjects.js";
import { tier, valueList, valueText } from "../parts/values.js";

/** @import { Choice, Dispute, Meta } from "../shapes.d.ts" */
/** @import { Visit } from "../visit.js" */
/** @typedef {{ dispute: Dispute, options: Choice[], meta: Meta, element: HTMLElement }} Entry */

const OPTIONS_SHOWN = 6;
/** The next page is read when fewer rows than these follow the selected one. */
const ROWS_AHEAD = 5;
const SURVEY_WAIT_MS = 5000;

export class Queue {
  #visit;
  /** @type {Entry[]} */
  #entries = [];
  /** The address of the selected question, which outlives a new list. */
  #selected = "";
  /** The addresses of the questions that left, which the node's list may still have. */
  #settled = new Set();
  /** @type {(() => Promise<void>) | undefined} */
  #undo;
  #isSigning = false;
  /** Called after a row has left or come back. */
  onSettled = async () => {};
  /** Called when the rows are about to run out. */
  onNearEnd = () => {};

  /** @param {Visit} visit */
  constructor(visit) {
    this.#visit = visit;
    addEventListener("keydown", (event) => this.#press(event), { signal: visit.signal });
  }

  clear() {
    this.#entries = [];
  }

  /** Appends rows, and returns them. @param {Dispute[]} disputes @param {Meta} meta */
  rows(disputes, meta) {
    const open = disputes.filter((dispute) => !this.#settled.has(questionAddress(dispute)));
    const entries = open.map((dispute) => this.#entry(dispute, meta));
    this.#entries.push(...entries);
    this.#mark(this.#current());
    return entries.map((entry) => entry.element);
  }

  /** @param {Dispute} dispute @param {Meta} meta @returns {Entry} */
  #entry(dispute, meta) {
    const options = choicesIn(dispute, meta);
    const { kind, other_periods } = dispute;
    const buttons = options.slice(0, OPTIONS_SHOWN).map((option, at) =>
      h(
        "button.option",
        { onclick: () => this.#decide(entry, at), title: "Decide for this value" },
        h("kbd", at + 1),
        h(
          "span.said",
          valueList(option.values),
          option.isChosen && [icon("check"), h("span.unseen", "holds")],
        ),
        bar(option.isChosen ? "holds" : kind === "spelling" ? "plain" : "opposes", option.share),
        tier(option.tier),
        h("span.muted", option.who),
      )
    );
    const rest = options.length - buttons.length;
    const notes = [
      kind !== "substance" && kind !== this.#visit.terms.kind && words(kind),
      other_periods > 0 && counted(other_periods, "other period"),
    ];
    const element = h(
      "article.dispute",
      { tabindex: -1, onfocusin: () => this.#select(entry) },
      h(
        "div.about",
        h("a", { href: questionAddress(dispute) }, questionTitle(this.#visit, dispute)),
        h("span.kind", notes.filter(Boolean).join(" · ")),
      ),
      h("div.options", buttons, rest > 0 && h("span.muted", `and ${rest} more`)),
      h(
        "div.verbs",
        h("button.tool", { onclick: () => this.#prefer(entry) }, "Prefer"),
        h("button.tool", { onclick: () => this.#merge(entry) }, "Merge"),
        h("button.tool", { onclick: () => this.#alias(entry) }, "Alias"),
      ),
    );
    /** @type {Entry} */
    const entry = { dispute, options, meta, element };
    return entry;
  }

  /** @param {KeyboardEvent} event */
  #press(event) {
    if (!isShortcut(event)) return;
    const entry = this.#current();
    const isOnControl = event.target instanceof Element && event.target.matches("a, button");
    if (event.key === "u") this.#undo?.().catch(toastFailure);
    else if (!entry) return;
    else if (event.key === "j" || event.key === "k") this.#move(entry, event.key === "j" ? 1 : -1);
    else if (/^[1-9]$/.test(event.key)) this.#decide(entry, Number(event.key) - 1);
    else if (event.key === "t") this.#type(entry);
    else if (event.key === "p") this.#prefer(entry);
    else if (event.key === "m") this.#merge(entry);
    else if (event.key === "a") this.#alias(entry);
    else if (event.key === "Enter" && !isOnControl) location.hash = questionAddress(entry.dispute);
    else return;
    event.preventDefault();
  }

  #open() {
    return this.#entries.filter((entry) => !entry.element.hidden);
  }

  /** @returns {Entry | undefined} */
  #current() {
    const open = this.#open();
    return open.find((entry) => questionAddress(entry.dispute) === this.#selected) ?? open[0];
  }

  /** @param {Entry | undefined} chosen */
  #mark(chosen) {
    if (chosen?.element.isConnected) this.#selected = questionAddress(chosen.dispute);
    for (const entry of this.#entries) entry.element.classList.toggle("selected", entry === chosen);
  }

  /** @param {Entry} entry */
  #select(entry) {
    this.#mark(entry);
    const open = this.#open();
    if (open.length - open.indexOf(entry) <= ROWS_AHEAD) this.onNearEnd();
  }

  /** @param {Entry} from @param {number} by */
  #move(from, by) {
    const open = this.#open();
    open[open.indexOf(from) + by]?.element.focus();
  }

  /** @param {Entry} entry @param {number} chosen */
  #decide(entry, chosen) {
    const { dispute, options } = entry;
    if (!options[chosen]) return;
    const choices = options.map((option, at) => ({ ...option, isChosen: at === chosen }));
    const reason = `As stated by ${options[chosen].who}`;
    const wording = { title: "Decide", reason };
    this.#settle(entry, "Decided.", dispute.subject, ({ pick }) => pick(dispute, choices, wording));
  }

  /** Decides for a value that no source states. @param {Entry} entry */
  #type(entry) {
    const { dispute, options } = entry;
    const choices = options.map((option) => ({ ...option, isChosen: false }));
    const wording = { title: "Decide", reason: "" };
    this.#settle(entry, "Decided.", dispute.subject, ({ pick }) => pick(dispute, choices, wording));
  }

  /** Decides for one spelling, and names the others in the reason. @param {Entry} entry */
  #merge(entry) {
    const { dispute, options } = entry;
    const spellings = options.flatMap((option) => option.values).map(valueText).join(", ");
    const reason = `Spellings of one value: ${spellings}`.slice(0, 250);
    const wording = { title: "Merge spellings", reason };
    this.#settle(entry, "Merged.", dispute.subject, ({ pick }) => pick(dispute, options, wording));
  }

  /** A rule may change any row, so the list is read anew. @param {Entry} entry */
  async #prefer({ dispute, meta }) {
    if (this.#isSigning) return;
    this.#isSigning = true;
    const claims = dispute.answer.conflict.values.flatMap((position) => position.claims);
    const id = await import("../signing/rules.js")
      .then(({ prefer }) => prefer(this.#visit, dispute, claims, meta)).catch(toastFailure);
    this.#isSigning = false;
    if (!id) return;
    toast("The rule is signed. ", h("a.link", { href: addressOf("rules") }, "See or undo it"));
    this.#visit.refresh();
  }

  /** @param {Entry} entry */
  #alias(entry) {
    this.#settle(entry, "The alias is signed.", undefined, async (forms) => {
      const id = await forms.addAlias(this.#visit, entry.dispute.subject);
      return id ? [id] : undefined;
    });
  }

  /**
   * Has a form signed, takes the row out or shows its next period, and offers to undo both.
   *
   * @param {Entry} entry
   * @param {string} message
   * @param {string | undefined} subject of the records
   * @param {(forms: typeof import("../signing/forms.js")) => Promise<string[] | undefined>} sign
   */
  async #settle(entry, message, subject, sign) {
    if (this.#isSigning) return;
    this.#isSigning = true;
    const ids = await import("../signing/forms.js").then(sign).catch(toastFailure);
    const next = ids && subject && await this.#nextPeriod(entry).catch(toastFailure);
    this.#isSigning = false;
    if (!ids) return;
    const open = this.#open();
    const at = open.indexOf(entry);
    this.#setSettled(entry.dispute, true);
    // The node may list the same period again, if the form decided another.
    if (next) next.element.hidden = false;
    (open[at + 1] ?? open[at - 1])?.element.focus();
    if (open.length <= ROWS_AHEAD) this.onNearEnd();
    const undo = this.#undo = async () => {
      this.#undo = undefined;
      const records = await import("../signing/records.js");
      await records.undo(ids.map((id) => ({ id, subject })), "undone");
      this.#entries = this.#entries.filter((other) => other !== next);
      if (next) next.element.remove();
      this.#setSettled(entry.dispute, false);
      entry.element.focus();
      toast("Undone.");
    };
    toast(message, h("button.link", { onclick: () => undo().catch(toastFailure) }, "Undo"));
  }

  /** Adds the row of a question's next contested period, if it has one. @param {Entry} entry */
  async #nextPeriod(entry) {
    const { subject, predicate, period, other_periods } = entry.dispute;
    if (!period && !other_periods) return undefined;
    const terms = { subject, predicate, kind: this.#visit.terms.kind, wait_ms: SURVEY_WAIT_MS };
    const { result, meta } = await this.#visit.peek("v1/contested", { ...terms, names: true });
    const [dispute] = result.questions;
    if (!dispute) return undefined;
    const next = this.#entry(dispute, meta);
    this.#entries.splice(this.#entries.indexOf(entry) + 1, 0, next);
    entry.element.after(next.element);
    return next;
  }

  /** @param {Dispute} dispute @param {boolean} isSettled */
  #setSettled(dispute, isSettled) {
    const address = questionAddress(dispute);
    if (isSettled) this.#settled.add(address);
    else this.#settled.delete(address);
    for (const entry of this.#entries) {
      if (questionAddress(entry.dispute) === address) entry.element.hidden = isSettled;
    }
    // The counts are a detail: the row has left even if they cannot be read.
    this.onSettled().catch(() => {});
  }
}

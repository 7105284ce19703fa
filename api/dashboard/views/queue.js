// The rows of the queue of disputes, and what a curator does with them by keyboard or pointer.

import { questionAddress } from "../address.js";
import { h, isShortcut } from "../dom.js";
import { counted, day, msOf, words } from "../format.js";
import { bar } from "../parts/blocks.js";
import { toast, toastFailure } from "../parts/dialog.js";
import { icon } from "../parts/icons.js";
import { questionTitle } from "../parts/subjects.js";
import { isSame, shareOf, tier, TIERS, value, valueText, who } from "../parts/values.js";

/** @import { Dispute, Meta } from "../shapes.d.ts" */
/** @import { Choice } from "../signing/forms.js" */
/** @import { Visit } from "../visit.js" */
/** @typedef {Choice & { share: number, tier: string }} Option It is chosen if it holds now. */
/** @typedef {{ dispute: Dispute, options: Option[], element: HTMLElement }} Entry */

const OPTIONS_SHOWN = 6;
const SOURCES_NAMED = 3;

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
    const entries = open.map((dispute) => this.#entry(dispute, optionsOf(dispute, meta)));
    this.#entries.push(...entries);
    this.#mark(this.#current());
    return entries.map((entry) => entry.element);
  }

  /** @param {Dispute} dispute @param {Option[]} options @returns {Entry} */
  #entry(dispute, options) {
    const { kind, valid_at, other_periods } = dispute;
    const buttons = options.slice(0, OPTIONS_SHOWN).map((option, at) =>
      h(
        "button.option",
        { onclick: () => this.#decide(entry, at), title: "Decide for this value" },
        h("kbd", at + 1),
        h(
          "span.said",
          value(option),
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
      valid_at && `on ${day(msOf(valid_at))}`,
      other_periods > 0 && counted(other_periods, "other period"),
    ];
    const element = h(
      "article.dispute",
      { tabindex: -1, onfocusin: () => this.#mark(entry) },
      h(
        "div.about",
        h("a", { href: questionAddress(dispute) }, questionTitle(this.#visit, dispute)),
        h("span.kind", notes.filter(Boolean).join(" · ")),
      ),
      h("div.options", buttons, rest > 0 && h("span.muted", `and ${rest} more`)),
      h(
        "div.verbs",
        h("button.tool", { onclick: () => this.#merge(entry) }, "Merge"),
        h("button.tool", { onclick: () => this.#alias(entry) }, "Alias"),
      ),
    );
    /** @type {Entry} */
    const entry = { dispute, options, element };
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
    const wording = { title: "Decide", reason, isList: dispute.holds.values.length > 1 };
    this.#settle(
      entry,
      "Decided.",
      dispute.subject,
      (forms) => forms.pick(dispute, choices, wording),
    );
  }

  /** Decides for one spelling, and names the others in the reason. @param {Entry} entry */
  #merge(entry) {
    const { dispute, options } = entry;
    const reason = `Spellings of one value: ${options.map(valueText).join(", ")}`.slice(0, 250);
    const wording = { title: "Merge spellings", reason, isList: dispute.holds.values.length > 1 };
    this.#settle(
      entry,
      "Merged.",
      dispute.subject,
      (forms) => forms.pick(dispute, options, wording),
    );
  }

  /** @param {Entry} entry */
  #alias(entry) {
    this.#settle(entry, "The alias is signed.", undefined, async (forms) => {
      const id = await forms.addAlias(this.#visit, entry.dispute.subject);
      return id ? [id] : undefined;
    });
  }

  /**
   * Has a form signed, takes the row out, and offers to undo both.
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
    this.#isSigning = false;
    if (!ids) return;
    const open = this.#open();
    const at = open.indexOf(entry);
    (open[at + 1] ?? open[at - 1])?.element.focus();
    this.#setSettled(entry.dispute, true);
    const undo = this.#undo = async () => {
      this.#undo = undefined;
      const { retract } = await import("../signing/records.js");
      for (const id of ids) await retract(id, subject, "undone");
      this.#setSettled(entry.dispute, false);
      entry.element.focus();
      toast("Undone.");
    };
    toast(message, h("button.link", { onclick: () => undo().catch(toastFailure) }, "Undo"));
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

/**
 * The values of a dispute or, if they all agree, their spellings.
 *
 * @param {Dispute} dispute
 *
 * @param {Meta} meta
 *
 * @returns {Option[]}
 */
function optionsOf({ answer: { conflict }, holds, values, kind }, meta) {
  const isBySpelling = kind === "spelling" || conflict.values.length === 1;
  const options = conflict.values.flatMap((position) => {
    const spellings = [position.object, ...position.variants ?? []];
    const row = values.find(({ object, unit }) =>
      unit === position.unit && spellings.some((one) => isSame(one, object))
    );
    const share = (row && shareOf(row, values)) ?? 0;
    const groups = isBySpelling ? spellings.map((object) => [object]) : [spellings];
    return groups.map((group) => {
      const claims = position.claims.filter((claim) =>
        group.some((one) => isSame(one, claim.object))
      );
      const names = [...new Set(claims.map((claim) => who(claim, meta)))];
      const rest = names.length - SOURCES_NAMED;
      const held = group.find((one) => holds.values.some((other) => isSame(one, other)));
      return {
        object: held ?? group[0],
        unit: position.unit,
        valid_from: claims[0]?.valid_from,
        valid_to: claims[0]?.valid_to,
        who: names.slice(0, SOURCES_NAMED).join(", ") + (rest > 0 ? ` and ${rest} more` : ""),
        share: share * claims.length / Math.max(1, position.claims.length),
        tier: TIERS.find((name) => claims.some((claim) => claim.effective_tier === name)) ?? "",
        isChosen: Boolean(held),
      };
    });
  });
  return options.sort((one, other) => Number(other.isChosen) - Number(one.isChosen));
}

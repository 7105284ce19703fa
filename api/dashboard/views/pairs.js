// Doubtful pairs: a curator says whether two rows of a merge are the same thing.

import { addressOf } from "../address.js";
import { fill, h, isShortcut } from "../dom.js";
import { command, counted } from "../format.js";
import { card, empty, heading, keyed } from "../parts/blocks.js";
import { failure } from "../parts/loading.js";
import { mergeOf } from "../parts/merges.js";
import { sideBySide, sourceRows } from "../parts/source_rows.js";
import { mayCurate } from "../signing/forms.js";
import { alias, refuseAlias, undo } from "../signing/records.js";

/** @import { Merge } from "../parts/merges.js" */
/** @import { Child } from "../shapes.d.ts" */
/** @import { Visit } from "../visit.js" */

/** @param {Visit} visit */
export async function show(visit) {
  const { prefix = "" } = visit.terms;
  const merge = await mergeOf(visit, prefix);
  visit.title = "Doubtful pairs";
  visit.command = `${command("review", [], { prefix })} --pairs`;
  const lead = "The merge left these rows apart. Your answers count at once, and in later merges.";
  const table = h("a.button", { href: addressOf("table", { prefix }) }, "Table");
  return [
    heading(visit.title, lead, table),
    merge
      ? await new PairDesk(visit, merge).open()
      : empty("h2", "No finished merge", h("p", "No merge has left rows under this prefix.")),
  ];
}

/** One pair at a time, and the keys that answer it. */
class PairDesk {
  #visit;
  #merge;
  /** The index of the pair that is shown. */
  #place = 0;
  /** The answers of this visit. @type {{ place: number, id: string }[]} */
  #signed = [];
  #skipped = 0;
  #work = h("div.work", { tabindex: -1 });
  #problem = h("div");

  /** @param {Visit} visit @param {Merge} merge */
  constructor(visit, merge) {
    this.#visit = visit;
    this.#merge = merge;
  }

  async open() {
    await this.#showFrom(0);
    addEventListener("keydown", (event) => this.#press(event), { signal: this.#visit.signal });
    return h("div.stack", this.#work, this.#problem);
  }

  /** @param {KeyboardEvent} event */
  #press(event) {
    // A key that is held down must not answer pairs unseen.
    if (!isShortcut(event) || event.repeat) return;
    if (event.key === "y") this.#answer(alias);
    else if (event.key === "n") this.#answer(refuseAlias);
    else if (event.key === "s") this.#skip();
    else if (event.key === "u") this.#undo();
    else return;
    event.preventDefault();
  }

  /** Does one thing at a time, and shows why it failed. @param {() => Promise<void>} act */
  async #step(act) {
    if (this.#work.ariaBusy) return;
    this.#work.ariaBusy = "true";
    fill(this.#problem);
    await act().catch((error) => fill(this.#problem, failure(error)));
    this.#work.ariaBusy = null;
  }

  /** @param {(from: string, to: string) => Promise<string>} sign */
  #answer(sign) {
    this.#step(async () => {
      const [from, to] = this.#merge.pairs[this.#place] ?? [];
      if (!from || !await mayCurate(from)) return;
      this.#signed.push({ place: this.#place, id: await sign(from, to) });
      await this.#showFrom(this.#place + 1);
    });
  }

  #skip() {
    this.#step(async () => {
      if (this.#place >= this.#merge.pairs.length) return;
      this.#skipped += 1;
      await this.#showFrom(this.#place + 1);
    });
  }

  #undo() {
    this.#step(async () => {
      const last = this.#signed.at(-1);
      if (!last) return;
      await undo([{ id: last.id }], "the answer is taken back");
      this.#signed.pop();
      await this.#showFrom(last.place);
    });
  }

  /** Shows the first pair from `start` on that nobody has answered. @param {number} start */
  async #showFrom(start) {
    const { pairs, columns } = this.#merge;
    for (let place = start; place < pairs.length; place += 1) {
      const names = await this.#namesIfOpen(pairs[place]);
      if (!names) continue;
      const rows = await sourceRows(this.#visit, names);
      return this.#put(place, "Are they the same?", sideBySide(rows, columns), [
        keyed("y", "The same", () => this.#answer(alias)),
        keyed("n", "Different", () => this.#answer(refuseAlias)),
        keyed("s", "Skip", () => this.#skip()),
      ]);
    }
    const more = this.#merge.doubtful - pairs.length;
    const text = [
      this.#skipped > 0 && "Open this page again for the pairs that you skipped. ",
      "Run the merge again to write the table",
      more > 0 ? `, and to list ${counted(more, "further pair")}.` : ".",
    ];
    this.#put(pairs.length, "Done", empty("h3", "No pair is left", h("p", text)), []);
  }

  /** All names of both rows, unless they are joined or told apart. @param {string[]} pair */
  async #namesIfOpen(pair) {
    const visit = this.#visit;
    const terms = { aliases: "follow", valid_at: "latest", detail: "brief", limit: 1 };
    const [refused, ...replies] = await Promise.all([
      visit.readCurrent("v1/aliases", { subject: pair[0], refused: true, limit: 1000 }),
      ...pair.map((subject) => visit.readCurrent("v1/query", { subject, ...terms })),
    ]);
    /** @type {string[][]} */
    const [own, others] = replies.map((reply, at) => reply.meta.names ?? [pair[at]]);
    /** @param {{ from: string, to: string }} refusal */
    const isBetween = ({ from, to }) => others.includes(from) || others.includes(to);
    const isAnswered = own.includes(pair[1]) || refused.aliases.some(isBetween);
    return isAnswered ? undefined : [...others, ...own];
  }

  /** @param {number} place @param {string} title @param {Child} content @param {Child[]} keys */
  #put(place, title, content, keys) {
    const all = this.#merge.pairs.length;
    this.#place = place;
    const back = this.#signed.length > 0 && keyed("u", "Undo", () => this.#undo());
    const progress = place < all
      ? `${place + 1} of ${all}`
      : counted(this.#signed.length, "answer");
    fill(this.#work, card(title, progress, content, h("footer.actions", keys, back)));
    this.#work.focus({ preventScroll: true });
  }
}

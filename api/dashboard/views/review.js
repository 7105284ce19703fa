// Review: a curator judges random questions one by one, and learns how often the table is right.
//
// So as not to sway the judge, it never shows who states a choice, or which one holds.

import { addressOf, questionAddress } from "../address.js";
import { fill, h, isShortcut, joined } from "../dom.js";
import { command, counted, words } from "../format.js";
import { Refusal } from "../login.js";
import { card, empty, facts, field, heading, keyed } from "../parts/blocks.js";
import { toastFailure } from "../parts/dialog.js";
import { filters } from "../parts/filters.js";
import { icon } from "../parts/icons.js";
import { failure } from "../parts/loading.js";
import { levelsOf } from "../parts/subjects.js";
import { cellValues, valueList, valueText } from "../parts/values.js";
import { mayCurate } from "../signing/forms.js";
import { Review } from "../signing/judgements.js";
import { typedValues, typingHint } from "../signing/typed.js";
import { estimate } from "./estimate.js";
import { proposalList } from "./proposals.js";

/** @import { Child, ReviewQuestion, Stated } from "../shapes.d.ts" */
/** @import { Visit } from "../visit.js" */

const KEYED_CHOICES_MAX = 9;

/** @param {Visit} visit */
export async function show(visit) {
  const { prefix, columns } = visit.terms;
  const review = new Review(visit);
  visit.title = "Review";
  visit.command = command("review", [], { prefix, columns, seed: review.seed });
  const lead = "Judge questions drawn at random. That measures how often the answers are right, " +
    "and shows which source to believe.";
  return [
    heading("Review", lead, h("a.button", { href: addressOf("decisions") }, "Decisions and rules")),
    h("div.toolbar", filters(visit, { prefix: "Subject prefix", columns: "Predicates" })),
    // The filters stay, so that a faulty one can be corrected.
    await review.read().then(() => new Desk(visit, review).open(), (error) => {
      if (error instanceof Refusal && error.status === 400) return failure(error);
      throw error;
    }),
  ];
}

/** The question or the proposals beside the estimate, and the keys that act on them. */
class Desk {
  #visit;
  #review;
  /** None once the review is finished. @type {ReviewQuestion | undefined} */
  #question;
  /** Who goes on although it is enough is not stopped again. */
  #wasEnough = false;
  #work = h("div.work", { tabindex: -1 });
  #problem = h("div");
  #last = h("p.last", { role: "status" });
  #estimate = h("div");
  #typing = h("div");

  /** @param {Visit} visit @param {Review} review */
  constructor(visit, review) {
    this.#visit = visit;
    this.#review = review;
  }

  async open() {
    this.#wasEnough = this.#isEnough();
    await this.#advance();
    addEventListener("keydown", (event) => this.#press(event), { signal: this.#visit.signal });
    const left = h("div.stack", this.#work, this.#problem, this.#last);
    return h("div.beside.review", left, this.#estimate);
  }

  /** @param {KeyboardEvent} event */
  #press(event) {
    // A key that is held down must not judge questions unseen.
    if (!isShortcut(event) || event.repeat) return;
    const choice = /^[1-9]$/.test(event.key) && this.#question?.choices[Number(event.key) - 1];
    if (choice) this.#judge(() => choice);
    else if (event.key === "u") this.#undo();
    else if (!this.#question) return;
    else if (event.key === "t") this.#type();
    else if (event.key === "s") this.#skip();
    else if (event.key === "q") this.#step(() => this.#finish());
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
    this.#showLast();
  }

  /** @param {(question: ReviewQuestion) => Stated[]} valuesFor */
  #judge(valuesFor) {
    this.#step(async () => {
      const question = this.#question;
      if (!question || !await mayCurate(question.subject)) return;
      await this.#review.judge(question, valuesFor(question));
      this.#question = undefined;
      await this.#advance(true);
    });
  }

  #skip() {
    this.#step(async () => {
      if (this.#question) this.#review.skip(this.#question);
      await this.#advance();
    });
  }

  #undo() {
    this.#step(async () => {
      const question = await this.#review.undo();
      if (!question) return;
      this.#ask(question);
      this.#renewEstimate();
    });
  }

  #type() {
    this.#typing.hidden = false;
    this.#typing.querySelector("input")?.focus();
  }

  #isEnough() {
    return this.#review.reply?.result.advice === "enough";
  }

  /** @param {boolean} [hasJudged] */
  async #advance(hasJudged) {
    const isDone = this.#isEnough() && !this.#wasEnough;
    this.#wasEnough = this.#isEnough();
    const drawn = this.#review.next();
    // The draw is used up, but there may be more.
    if (!isDone && !drawn && this.#review.reply?.result.questions.length) await this.#review.read();
    const question = this.#review.next();
    if (isDone || !question) return await this.#finish();
    this.#ask(question);
    if (hasJudged && drawn) this.#renewEstimate();
    else this.#showEstimate();
  }

  #renewEstimate() {
    this.#review.read().then(
      () => this.#showEstimate(),
      (error) => this.#visit.signal.aborted || toastFailure(error),
    );
  }

  #showEstimate() {
    fill(this.#estimate, this.#review.reply && estimate(this.#review.reply));
  }

  #showLast() {
    const last = this.#review.judgements.at(-1);
    fill(
      this.#last,
      last && [
        icon("seal"),
        h(
          "span",
          "Signed: ",
          h("a.link", { href: questionAddress(last.question) }, title(last.question)),
          [" is ", h("strong", valueList(last.values))],
        ),
        keyed("u", "Undo", () => this.#undo()),
      ],
    );
  }

  /** @param {ReviewQuestion} question */
  #ask(question) {
    const { subject, about = {}, choices } = this.#question = question;
    const buttons = choices.map((choice, at) =>
      h(
        "button.pick",
        { onclick: () => this.#judge(() => choice) },
        at < KEYED_CHOICES_MAX && h("kbd", at + 1),
        // A judge needs all of a value, however long it is.
        h("span", joined(choice.map((one) => h("bdi.value", valueText(one))), "; ")),
      )
    );
    const cells = Object.entries(about);
    this.#typing = this.#typingForm(question);
    this.#put(card(
      "Which is true?",
      this.#progress(),
      h(
        "div.asked.stack",
        h("div", { "aria-live": "polite" }, h("h3", title(question)), h("p.path", subject)),
        cells.length > 0 &&
          facts(cells.map(([name, cell]) => [words(name), valueList(cellValues(cell))])),
        h("div.picks", { role: "group", "aria-label": "Choices" }, buttons),
        this.#typing,
      ),
      h(
        "footer.actions",
        keyed("t", "Type another", () => this.#type()),
        keyed("s", "Skip", () => this.#skip()),
        keyed("q", "Finish", () => this.#step(() => this.#finish())),
      ),
    ));
  }

  /** @param {ReviewQuestion} question */
  #typingForm({ choices, list }) {
    const input = h("input", { required: true, autocomplete: "off" });
    const sign = h("button.button.primary", "Sign");
    const form = h("form.filters", field("The true value", input), sign);
    const hint = typingHint(choices);
    const whole = h("div", { hidden: true }, form, hint && h("small", hint));
    form.onsubmit = (event) => {
      event.preventDefault();
      this.#judge(() => typedValues(input.value.trim().normalize(), choices, list));
    };
    form.onkeydown = ({ key }) => {
      if (key !== "Escape") return;
      whole.hidden = true;
      this.#work.focus();
    };
    return whole;
  }

  async #finish() {
    const proposals = await this.#review.proposals();
    const next = this.#review.next();
    this.#question = undefined;
    this.#wasEnough = this.#isEnough();
    this.#showEstimate();
    const none = this.#review.judgements.length || next
      ? ["No proposals", "The judgements so far suggest no new rule or tolerance."]
      : ["Nothing to judge", "No question here is left for a review."];
    const goOn = () => this.#step(() => this.#advance());
    this.#put(card(
      "Proposals",
      this.#progress(),
      proposals.length
        ? proposalList(this.#visit, proposals)
        : empty("h3", none[0], h("p", none[1])),
      next && h("footer.actions", h("button.tool", { onclick: goOn }, "Judge more")),
    ));
  }

  #progress() {
    const { judgements, skipped } = this.#review;
    return [counted(judgements.length, "judgement"), skipped > 0 && `, ${skipped} skipped`];
  }

  /** @param {Child} content */
  #put(content) {
    fill(this.#work, content);
    this.#work.focus({ preventScroll: true });
  }
}

/** The name comes from the row: looking it up could give away the answer.
 * @param {ReviewQuestion} question */
function title({ subject, predicate, period, about }) {
  const name = about?.name ? valueList(cellValues(about.name)) : levelsOf(subject).at(-1);
  return [
    ["The ", h("bdi", words(predicate)), " of ", h("bdi", name)],
    period && [", ", h("bdi", period.label)],
  ];
}

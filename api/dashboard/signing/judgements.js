// One review: the questions that the node draws, and a curator's judgements of them.
//
// The node goes over the whole table for each reply. So the next question comes from the last
// draw, and the estimate follows in the background.

import { questionAddress, withQuery } from "../address.js";
import { decide, undo } from "./records.js";

/** @import { ReviewQuestion, ReviewReply, Stated } from "../shapes.d.ts" */
/** @import { Visit } from "../visit.js" */
/** @typedef {{ question: ReviewQuestion, values: Stated[], ids: string[] }} Judgement */

const REASON = "judged in a review";
/** How many questions are drawn beside the skipped ones, and the most that a node draws. */
const SPARE_QUESTIONS = 10;
const QUESTIONS_MAX = 1000;

export class Review {
  #visit;
  #skipped = new Set();
  /** @type {Promise<unknown>} */
  #reading = Promise.resolve();
  /** A reading that has not begun, and so will see all judgements. @type {Promise<void> | null} */
  #waiting = null;
  seed = Date.now();
  /** The last one last. @type {Judgement[]} */
  judgements = [];
  /** @type {ReviewReply | undefined} */
  reply;

  /** @param {Visit} visit */
  constructor(visit) {
    this.#visit = visit;
  }

  get skipped() {
    return this.#skipped.size;
  }

  /** The first question of the last draw that is neither judged nor skipped. */
  next() {
    const judged = this.judgements.map(({ question }) => questionAddress(question));
    const passed = new Set([...judged, ...this.#skipped]);
    return this.reply?.result.questions.find((one) => !passed.has(questionAddress(one)));
  }

  /** Renews the reply. Calls during a request share the one after it. */
  read() {
    return this.#waiting ??= this.#inTurn(() => {
      this.#waiting = null;
      return this.#ask(false);
    });
  }

  /** Renews the reply, with its proposals. */
  async proposals() {
    await this.#inTurn(() => this.#ask(true));
    return this.reply?.result.proposals ?? [];
  }

  /** @param {ReviewQuestion} question @param {Stated[]} values */
  async judge(question, values) {
    const { period = "all", sample, basis } = question;
    const fields = { reason: REASON, period, meta: { sample, ...basis ? { basis } : {} } };
    this.judgements.push({ question, values, ids: await decide(question, values, fields) });
  }

  /** @param {ReviewQuestion} question */
  skip(question) {
    this.#skipped.add(questionAddress(question));
  }

  /** Retracts the last judgement, and returns its question. */
  async undo() {
    const last = this.judgements.at(-1);
    if (!last) return undefined;
    const { subject } = last.question;
    await undo(last.ids.map((id) => ({ id, subject })), "undone in a review");
    return this.judgements.pop()?.question;
  }

  /** @param {() => Promise<void>} request */
  #inTurn(request) {
    return this.#reading = this.#reading.then(request, request);
  }

  /** @param {boolean} proposals */
  async #ask(proposals) {
    const { terms: { prefix, columns }, replies } = this.#visit;
    const questions = Math.min(this.#skipped.size + SPARE_QUESTIONS, QUESTIONS_MAX);
    const terms = { prefix, columns, questions, seed: this.seed, proposals };
    this.reply = await this.#visit.readCurrent("v1/review", terms);
    replies.clear();
    replies.set(withQuery("v1/review", terms), this.reply);
  }
}

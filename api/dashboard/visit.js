// One stay in one view: its parameters, its requests, and its end.

import { addressOf, withQuery } from "./address.js";
import { ask } from "./login.js";

/** @import { Terms } from "./shapes.d.ts" */

/** The most replies that a visit keeps for "Command and JSON". */
const REPLIES_MAX = 16;

/** What the commands send with each query, too. */
export const AS_COMMANDS = { aliases: "follow", names: true, statements: true };

/** The header of a read that must see every write acknowledged before it. */
export const READ_CURRENT = { "stemedb-read": "current" };

export class Visit {
  #ending = new AbortController();
  /** Aborted when the visitor leaves, which ends the view's requests and listeners. */
  signal = this.#ending.signal;
  /** For the browser's tab. The view sets it. */
  title = "";
  /** The command that shows the same, if there is one. The view sets it. */
  command = "";
  /** The headers of the view's reads. The view sets them. @type {Record<string, string>} */
  headers = {};
  /** What the view is made of, by the address of each request. @type {Map<string, unknown>} */
  replies = new Map();

  /** @param {string} view @param {Record<string, string | undefined>} terms */
  constructor(view, terms) {
    this.view = view;
    this.terms = terms;
  }

  /** Asks the node, and keeps the reply. @param {string} path @param {Terms} [terms] */
  async get(path, terms = {}) {
    const reply = await this.peek(path, terms);
    const address = withQuery(path, { ...terms, wait_ms: undefined });
    if (this.replies.size < REPLIES_MAX || this.replies.has(address)) {
      this.replies.set(address, reply);
    }
    return reply;
  }

  /** Asks the node for a detail. @param {string} path @param {Terms} [terms] */
  peek(path, terms = {}) {
    return ask(withQuery(path, terms), { signal: this.signal, headers: this.headers });
  }

  /** Reads data on which a write will depend. @param {string} path @param {Terms} [terms] */
  readCurrent(path, terms = {}) {
    return ask(withQuery(path, terms), { signal: this.signal, headers: READ_CURRENT });
  }

  /** The address of this view with other parameters. @param {Terms} changes */
  link(changes) {
    return addressOf(this.view, { ...this.terms, ...changes });
  }

  /**
   * Changes the address to match what the view already shows.
   *
   * @param {Record<string, string | undefined>} changes
   */
  rewrite(changes) {
    if (this.signal.aborted) return;
    Object.assign(this.terms, changes);
    history.replaceState(null, "", this.link({}));
  }

  /** Waits, and says whether the visit goes on. @param {number} ms */
  async pause(ms) {
    await new Promise((wake) => setTimeout(wake, ms));
    return !this.signal.aborted;
  }

  /** Shows the view anew, as after a write. */
  refresh() {
    if (!this.signal.aborted) dispatchEvent(new HashChangeEvent("hashchange"));
  }

  end() {
    this.#ending.abort();
  }
}

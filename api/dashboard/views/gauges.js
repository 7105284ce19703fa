// A node's metrics, and the rates between one reading and the next.

import { grouped } from "../format.js";
import { askForStream, Refusal } from "../login.js";
import { tile } from "../parts/blocks.js";
import { drawing } from "../parts/icons.js";
import { may } from "../session.js";

/** @typedef {{ at: number, series: [string, number][] }} Reading */

const READINGS_MAX = 31;
const TIMEOUT_MS = 5000;
const SERIES = /^(?:stemedb_)?(\w+)(?:\{.*\})? (\S+)$/gm;

export class Gauges {
  #signal;
  /** The oldest first. @type {Reading[]} */
  #readings = [];
  /** False once it is known that this page gets no metrics; load balancers keep them back. */
  isReadable = may("metrics") || may("operate");

  /** @param {AbortSignal} signal */
  constructor(signal) {
    this.#signal = signal;
  }

  /** Takes a reading, unless the node gives none. */
  async read() {
    if (!this.isReadable) return;
    try {
      const signal = AbortSignal.any([this.#signal, AbortSignal.timeout(TIMEOUT_MS)]);
      const text = await (await askForStream("metrics", { signal })).text();
      /** @type {[string, number][]} */
      const series = [...text.matchAll(SERIES)].map(([, name, value]) => [name, Number(value)]);
      const reading = { at: performance.now(), series };
      const started = "process_start_time_seconds";
      // Counters of another process cannot be compared.
      if (this.of(started) !== valuesOf(reading, started)[0]) this.#readings = [];
      this.#readings = [...this.#readings, reading].slice(-READINGS_MAX);
    } catch (error) {
      if (error instanceof Refusal && error.status < 500) this.isReadable = false;
    }
  }

  /** The latest value of a gauge's first series. @param {string} name without `stemedb_` */
  of(name) {
    return valuesOf(this.#readings.at(-1), name).at(0);
  }

  /** The rate of a counter, with its curve. @param {string} label @param {string} name */
  rateTile(label, name) {
    const totals = this.#readings.map((one) => valuesOf(one, name).reduce((a, b) => a + b, 0));
    const rates = this.#readings.slice(1).map((reading, at) =>
      (totals[at + 1] - totals[at]) * 1000 / (reading.at - this.#readings[at].at)
    );
    const highest = Math.max(1, ...rates) * 1.25;
    const points = (rates.length > 1 ? rates : [0, 0]).map((rate, at, all) =>
      `${(at * 200 / (all.length - 1)).toFixed(1)} ${(22 - rate * 20 / highest).toFixed(1)}`
    );
    const rate = rates.at(-1);
    const figure = rate === undefined ? "–" : grouped(Number(rate.toFixed(rate < 10 ? 1 : 0)));
    return tile(label, figure, drawing("curve", "0 0 200 24", `M${points.join("L")}`));
  }
}

/** @param {Reading | undefined} reading @param {string} name */
function valuesOf(reading, name) {
  return reading?.series.filter(([other]) => other === name).map(([, value]) => value) ?? [];
}

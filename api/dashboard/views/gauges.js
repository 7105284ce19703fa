// Rates, disk and backup of each node that has answered: behind a load balancer they take turns.

import { h } from "../dom.js";
import { bytes, counted, duration, grouped } from "../format.js";
import { bar, card, tile } from "../parts/blocks.js";
import { drawing } from "../parts/icons.js";

/** @import { Cluster } from "../shapes.d.ts" */
/** @typedef {Pick<Cluster, "status" | "gauges"> & { at: number }} Reading */

/** How long a reading is kept. */
const WINDOW_MS = 60_000;

export class Gauges {
  /** The oldest first. @type {Reading[]} */
  #readings = [];

  /** @param {Cluster} cluster */
  add({ status, gauges, nodes }) {
    const at = performance.now();
    /** Counters begin anew with each process. @param {Reading["status"]} earlier */
    const hasEnded = ({ node_id, uptime_s }) =>
      node_id === status.node_id
        ? uptime_s > status.uptime_s
        : nodes.some((node) => node.node_id === node_id && node.state === "down");
    const kept = this.#readings.filter((one) => at - one.at < WINDOW_MS && !hasEnded(one.status));
    this.#readings = [...kept, { status, gauges, at }];
  }

  /** A card for each node. */
  cards() {
    const ids = [...new Set(this.#readings.map((one) => one.status.node_id))].sort();
    const cards = ids.map((id) => {
      const readings = this.#readings.filter((one) => one.status.node_id === id);
      return nodeCard(ids.length > 1 ? `Node ${id}` : "This node", readings);
    });
    return h("div.stack.wide", cards);
  }
}

/** @param {string} title @param {Reading[]} readings */
function nodeCard(title, readings) {
  const { status, gauges } = readings[readings.length - 1];
  const { disk_free_bytes: free, disk_size_bytes: size, backup_age_s: backupAge } = gauges;
  const used = `log ${bytes(status.log_bytes)}, index ${bytes(status.index_bytes)}`;
  return card(
    title,
    `${counted(status.records, "record")}, up for ${duration(status.uptime_s)}`,
    h(
      "div.tiles.inset",
      rateTile("Claims a second", readings, "claims_stored"),
      rateTile("Requests a second", readings, "requests_answered"),
      free !== null && size
        ? tile("Free on disk", bytes(free), bar("plain", 1 - free / size), used)
        : tile("On disk", bytes(status.log_bytes + status.index_bytes), used),
      backupAge === null
        ? tile("Last backup", "None", h("code", "stemedb backup"), " makes one")
        : tile("Last backup", `${duration(backupAge)} ago`, "later writes are in no backup"),
    ),
  );
}

/**
 * The rate of a counter, with its curve.
 *
 * @param {string} label
 * @param {Reading[]} readings
 * @param {"claims_stored" | "requests_answered"} counter
 */
function rateTile(label, readings, counter) {
  const rates = readings.slice(1).map((reading, at) => {
    const growth = Math.max(0, reading.gauges[counter] - readings[at].gauges[counter]);
    return growth * 1000 / (reading.at - readings[at].at);
  });
  const highest = Math.max(1, ...rates) * 1.25;
  const points = (rates.length > 1 ? rates : [0, 0]).map((rate, at, all) =>
    `${(at * 200 / (all.length - 1)).toFixed(1)} ${(22 - rate * 20 / highest).toFixed(1)}`
  );
  const rate = rates.at(-1);
  const figure = rate === undefined ? "–" : grouped(Number(rate.toFixed(rate < 10 ? 1 : 0)));
  return tile(label, figure, drawing("curve", "0 0 200 24", `M${points.join("L")}`));
}

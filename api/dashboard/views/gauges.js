// Rates, latencies, disk and backup of each node that has answered: behind a load balancer they
// take turns.

import { h } from "../dom.js";
import { bytes, counted, duration, grouped } from "../format.js";
import { bar, card, tile } from "../parts/blocks.js";
import { drawing } from "../parts/icons.js";

/** @import { Cluster, NodeReport } from "../shapes.d.ts" */
/** @typedef {Pick<Cluster, "status" | "gauges"> & { at: number }} Reading */

/** How long a reading is kept. */
const WINDOW_MS = 60_000;

/** Only a node on a roster has a name; any other goes by its address. @param {NodeReport} node */
export function nodeName({ name, addresses }) {
  return name ?? addresses.client;
}

export class Gauges {
  /** The oldest first. @type {Reading[]} */
  #readings = [];
  /** The names of the nodes, by id. @type {Map<string, string>} */
  #names = new Map();

  /** @param {Cluster} cluster */
  add({ status, gauges, nodes }) {
    const at = performance.now();
    for (const node of nodes) this.#names.set(node.node_id, nodeName(node));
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
      return nodeCard(ids.length > 1 ? `Node ${this.#names.get(id) ?? id}` : "This node", readings);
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
      "div.tiles.inset.gauges",
      rateTile("Claims a second", readings, "claims_stored"),
      rateTile("Requests a second", readings, "requests_answered"),
      latencyTile("Write latency", readings, "writes"),
      latencyTile("Query latency", readings, "queries"),
      free !== null && size
        ? tile("Free on disk", bytes(free), bar("plain", 1 - free / size), used)
        : tile("On disk", bytes(status.log_bytes + status.index_bytes), used),
      backupAge === null
        ? tile("Last backup", "None", backupAdvice(gauges))
        : tile("Last backup", `${duration(backupAge)} ago`, "later writes are in no backup"),
    ),
  );
}

/** @param {Cluster["gauges"]} gauges */
function backupAdvice({ makes_backups }) {
  return makes_backups
    ? [h("code", "stemedb backup"), " makes one"]
    : ["set ", h("code", "backup.address"), " and restart the node"];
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
  const rate = rates.at(-1);
  return tile(label, rate === undefined ? "–" : rounded(rate), curve(rates));
}

/**
 * The mean latency between readings, with its curve. It leaves out intervals without a request.
 *
 * @param {string} label
 * @param {Reading[]} readings
 * @param {"writes" | "queries"} requests
 */
function latencyTile(label, readings, requests) {
  const means = readings.slice(1).flatMap((reading, at) => {
    const [before, now] = [readings[at].gauges[requests], reading.gauges[requests]];
    if (!before || !now || now.count <= before.count) return [];
    return (now.took_us - before.took_us) / 1000 / (now.count - before.count);
  });
  const mean = means.at(-1);
  if (mean === undefined) return tile(label, "–", curve([]), `no recent ${requests}`);
  const note = `the mean; its peak in the last minute was ${rounded(Math.max(...means))} ms`;
  return tile(label, `${rounded(mean)} ms`, curve(means), note);
}

/** @param {number} figure */
function rounded(figure) {
  return grouped(Number(figure.toFixed(figure < 10 ? 1 : 0)));
}

/** @param {number[]} values The oldest first. */
function curve(values) {
  const highest = Math.max(1, ...values) * 1.25;
  const shown = values.length > 1 ? values : Array(2).fill(values[0] ?? 0);
  const points = shown.map((value, at) =>
    `${(at * 200 / (shown.length - 1)).toFixed(1)} ${(22 - value * 20 / highest).toFixed(1)}`
  );
  return drawing("curve", "0 0 200 24", `M${points.join("L")}`);
}

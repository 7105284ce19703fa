// The health of a cluster, kept current: findings first, then figures and nodes.

import { fill, h } from "../dom.js";
import { capitalised, clock, command, counted, duration, grouped, words } from "../format.js";
import { Refusal } from "../login.js";
import { badge, card, facts, notice, prose, tile } from "../parts/blocks.js";
import { icon } from "../parts/icons.js";
import { failure } from "../parts/loading.js";
import { Gauges, nodeName } from "./gauges.js";

/** @import { Child, Cluster, Finding, NodeReport, RepairPeer } from "../shapes.d.ts" */
/** @import { Tone } from "../parts/blocks.js" */
/** @import { Visit } from "../visit.js" */

const REFRESH_MS = 2000;
/** @type {Record<string, Tone>} */
const TONES = {
  refuses_traffic: "failed",
  needs_attention: "opposes",
  alive: "holds",
  suspect: "opposes",
  down: "failed",
};

/** @param {Visit} visit */
export async function health(visit) {
  visit.command = command("status");
  const gauges = new Gauges();
  const [outage, findings, figures, nodes, own] = [part(), part(), part(), part(), part()];
  let heardAt = 0;
  const update = async () => {
    /** @type {Cluster} */
    const cluster = await visit.get("v1/cluster");
    gauges.add(cluster);
    heardAt = Date.now();
    outage.show(null);
    findings.show(verdict(cluster));
    figures.show(tiles(cluster));
    nodes.show(zones(cluster));
    own.show(gauges.cards());
  };
  /** @param {Error} error */
  const tell = (error) => {
    if (error instanceof Refusal && [401, 403].includes(error.status)) return visit.refresh();
    const last = ` This is what it said at ${clock(heardAt)} UTC. Every node serves this page.`;
    outage.show(failure(error.message + last));
  };
  const keepCurrent = async () => {
    while (await visit.pause(REFRESH_MS)) if (!document.hidden) await update().catch(tell);
  };
  await update();
  keepCurrent();
  findings.element.role = "status";
  return h("div.stack.wide", [outage, findings, figures, nodes, own].map((one) => one.element));
}

/** A place that is redrawn only if its content differs, so that a selection in it stays. */
function part() {
  const element = h("div");
  /** @param {Child} content */
  const show = (content) => {
    const fresh = h("div", content);
    if (!fresh.isEqualNode(element.firstChild)) fill(element, content && fresh);
  };
  return { element, show };
}

/** @param {Cluster} cluster */
function verdict({ status: { findings, cluster } }) {
  const problems = findings.filter((finding) => finding.severity !== "note");
  const tone = TONES[problems[0]?.severity] ?? "holds";
  const title = problems.length ? counted(problems.length, "problem") : "All is well";
  const state = cluster
    ? `${cluster.nodes_up} of ${counted(cluster.nodes, "node")} up. ` +
      (cluster.survives ? `Survives ${cluster.survives.summary}. ` : "") +
      (cluster.is_open ? "Access is open to all who reach a node." : "Access is by key.")
    : "This node knows nothing of its cluster now.";
  return h(
    "section.card.verdict",
    { class: tone, "aria-label": "Findings" },
    h("header", icon(problems.length ? "alert" : "check"), h("h2", title), h("span.aside", state)),
    findings.map(findingOf),
  );
}

/** @param {Finding} finding */
function findingOf({ severity, node_id, what, meanwhile, remedy }) {
  return h(
    "article.finding",
    h(
      "div.marks",
      h("h3", prose(capitalised(what))),
      badge(TONES[severity] ?? "plain", words(severity)),
    ),
    facts([
      ["What helps", prose(remedy)],
      ["What works", prose(meanwhile)],
      ["Node", node_id && !what.includes(node_id) && h("code", node_id)],
    ]),
  );
}

/** @param {Cluster} cluster */
function tiles({ status: { cluster, works }, nodes, repair }) {
  if (!cluster) return null;
  const lag = Math.max(0, ...nodes.map((node) => node.replication_lag_seconds ?? 0));
  const { records, is_exact } = cluster.under_replicated;
  const lacking = `${is_exact ? "" : "at least "}${counted(records, "record")} short of a copy`;
  const whole = cluster.nodes_up < cluster.nodes ? "fewer while a node is down" : "none is missing";
  const moving = repair?.peers.some((peer) => peer.state === "repairing");
  return h(
    "div.tiles",
    works && tile(
      "Writable partitions",
      `${works.writes} of ${works.homes}`,
      `${works.reads} answer reads`,
    ),
    tile(
      "Copies of each record",
      cluster.copies,
      records ? lacking : whole,
    ),
    tile("Longest lag", seconds(lag), "behind another copy"),
    repair && tile(
      "Repair",
      repair.is_paused ? "Paused" : moving ? "At work" : "Idle",
      repair.is_paused ? h("code", "stemedb node repair --resume") : "compares copies by itself",
    ),
  );
}

/** @param {Cluster} cluster */
function zones({ status, nodes, repair }) {
  const names = [...new Set(nodes.map((node) => node.zone))].sort();
  const shown = names.map((zone) =>
    h(
      "div.zone",
      { "--nodes": nodes.filter((node) => node.zone === zone).length },
      (zone || names.length > 1) && h("h3", zone ? `Zone ${zone}` : "No zone"),
      h(
        "div.nodes",
        nodes.filter((node) => node.zone === zone).map((node) =>
          nodeOf(node, repair?.peers.find((peer) => peer.node_id === node.node_id))
        ),
      ),
    )
  );
  const how = prose("`stemedb node` joins, drains and replaces them");
  const { zone_risk, remedy } = status.cluster?.survives ?? {};
  const risk = zone_risk &&
    notice("plain", "alert", prose(`${capitalised(zone_risk)}. What helps: ${remedy}`));
  return nodes.length > 0 && [risk, card("Nodes", how, h("div.zones", shown))];
}

/** @param {NodeReport} node @param {RepairPeer | undefined} peer */
function nodeOf(node, peer) {
  const tone = TONES[node.state] ?? "plain";
  const roles = [
    node.is_leader ? "leader" : node.is_voter && "voter",
    node.is_draining && "draining",
    node.is_self && "this node",
  ];
  const lag = node.replication_lag_seconds;
  return h(
    "article.node",
    { class: tone },
    h("header", h("code", nodeName(node)), badge(tone, node.state)),
    h("p.muted", [node.name && node.addresses.client, ...roles].filter(Boolean).join(" · ")),
    facts([
      ["Id", h("code", node.node_id)],
      ["Partitions", node.homes],
      ["Lag", lag === null ? "unknown" : seconds(lag)],
      [
        "Kept for others",
        node.hints_pending === null ? "unknown" : counted(node.hints_pending, "record"),
      ],
      ["Version", node.version ?? "unknown"],
      ["Repair", node.state === "down" ? "when it is back" : peer ? repairOf(peer) : "–"],
    ]),
  );
}

/** @param {RepairPeer} peer */
function repairOf({ state, records_moved, records_wanted, seconds_left }) {
  if (state !== "repairing") return state === "same" ? "in sync" : state;
  const left = seconds_left === null ? "" : `, ${duration(seconds_left)} left`;
  return `${grouped(records_moved)} of ${grouped(records_wanted)}${left}`;
}

/** @param {number} count */
function seconds(count) {
  return count < 10 ? `${count.toFixed(1)} s` : duration(count);
}

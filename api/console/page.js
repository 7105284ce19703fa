// Shows what `stemedb status` does, and keeps it current. All that nodes say goes in as text.

import { ask, beginLogin, endLogin, heldKey, holdKey, logOut, Refusal } from "./login.js";

const REFRESH_MS = 2000;

/** @param {string} id */
const part = (id) => /** @type {HTMLElement} */ (document.getElementById(id));

/** @param {unknown} error */
function tell(error) {
  part("problem").textContent = error instanceof Error ? error.message : "";
}

/** @param {string} id @param {string[]} names @param {unknown[][]} rows */
function fillTable(id, names, rows) {
  const row = (/** @type {string} */ tag, /** @type {unknown[]} */ values) => {
    const made = document.createElement("tr");
    for (const value of values) {
      made.appendChild(document.createElement(tag)).textContent = String(value ?? "-");
    }
    return made;
  };
  part(id).replaceChildren(row("th", names), ...rows.map((values) => row("td", values)));
  part(id).hidden = rows.length === 0;
}

async function showCluster() {
  const { cluster, findings } = await ask("v1/admin/status");
  const { nodes } = cluster ? await ask("v1/admin/nodes") : { nodes: [] };
  const problems = [...findings].filter((finding) => finding.severity !== "note").length;
  part("verdict").textContent = problems ? `Problems: ${problems}` : "All is well";
  part("summary").textContent = cluster
    ? `${cluster.nodes_up} of ${cluster.nodes} nodes are up. Copies of each record: ` +
      `${cluster.copies}. Access: ${cluster.is_open ? "open" : "by key"}.`
    : "The cluster status is unavailable on this node.";
  fillTable(
    "findings",
    ["Severity", "Node", "What is wrong", "Meanwhile", "What helps"],
    [...findings].map((one) => [
      one.severity.replaceAll("_", " "),
      one.node_id,
      one.what,
      one.meanwhile,
      one.remedy,
    ]),
  );
  fillTable(
    "nodes",
    ["Node", "State", "Address", "Zone", "Partitions", "Lag (s)", "Hints", "Version"],
    [...nodes].map((node) => [
      node.node_id + (node.is_self ? " (this one)" : ""),
      node.state + (node.is_leader ? ", leader" : "") + (node.is_draining ? ", draining" : ""),
      node.addresses.rpc,
      node.zone,
      node.homes,
      node.replication_lag_seconds?.toFixed(1),
      node.hints_pending,
      node.version,
    ]),
  );
  tell(null);
  part("cluster").className = "";
  part("cluster").hidden = false;
  part("entrance").hidden = true;
}

async function showEntrance() {
  part("cluster").hidden = true;
  part("login").hidden = await ask("v1/login").then(() => false, () => true);
  part("entrance").hidden = false;
}

async function refresh() {
  try {
    await showCluster();
  } catch (error) {
    const status = error instanceof Refusal ? error.status : 0;
    if (status !== 401 || heldKey()) tell(error);
    if (status === 401) holdKey(null);
    if (status === 401 || status === 403) await showEntrance();
    else part("cluster").className = "stale";
  }
  part("person").textContent = heldKey()?.name ?? "";
  part("logout").hidden = !heldKey();
}

part("login").onclick = () => beginLogin().catch(tell);
part("logout").onclick = () => logOut().then(tell).then(refresh, tell);
part("key").onsubmit = (event) => {
  event.preventDefault();
  const form = /** @type {HTMLFormElement} */ (event.target);
  holdKey({ name: "", token: String(new FormData(form).get("token")).trim(), isLogin: false });
  form.reset();
  refresh();
};

await endLogin().catch(tell);
while (true) {
  // Each refusal is noted in the audit, so the entrance asks nothing by itself.
  if (part("entrance").hidden && !document.hidden) await refresh();
  await new Promise((wake) => setTimeout(wake, REFRESH_MS));
}

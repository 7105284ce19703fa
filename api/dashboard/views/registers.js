// The lists that operators read: quarantine, breakers, keys and the audit logs.

import { h, joined } from "../dom.js";
import { command, day, grouped, moment, words } from "../format.js";
import { badge, card, nothing, prose, table } from "../parts/blocks.js";
import { later, more } from "../parts/loading.js";
import { questionRow } from "../parts/subjects.js";
import { value, who } from "../parts/values.js";

/** @import { Answer, Audited, Child, Cluster } from "../shapes.d.ts" */
/** @import { Visit } from "../visit.js" */

const AUDITED_PER_PAGE = 15;
/** Among how many of the latest requests refusals are looked for. */
const REQUESTS_SEARCHED = 1000;
/** @type {Record<number, string>} */
const BREAKERS = { 429: "over a limit, or too many bad requests", 507: "storage is used up" };

/** @param {Visit} visit */
export function quarantine(visit) {
  visit.command = command("record quarantine list");
  /** @param {string} [cursor] @returns {Promise<Child>} */
  const page = async (cursor) => {
    const terms = { quarantined: true, lens: "none", valid_at: "any", names: true, cursor };
    const { result, meta } = await visit.get("v1/query", { ...terms, statements: true });
    /** @type {Answer[]} */
    const answers = result.answers;
    const rows = answers.flatMap((answer) =>
      answer.excluded.filter((one) => one.reason === "quarantined").map((one) => {
        const said = h("span.held", value(one.claim), h("span.rival", who(one.claim, meta)));
        return questionRow(visit, answer, said, h("span.muted", one.retraction_reason));
      })
    );
    if (!rows.length && !meta.cursor) {
      return nothing(`No ${cursor ? "further " : ""}claim is in quarantine.`);
    }
    return [rows, meta.cursor && more("Look further", () => page(meta.cursor))];
  };
  const how = prose("`stemedb record quarantine release` or `reject` ends it");
  return Promise.resolve(card("Claims in quarantine", how, later(page())));
}

/** The clients that this node has turned away for their limits. @param {Visit} visit */
export async function breakers(visit) {
  visit.command = command("cluster audit --requests");
  /** @type {Audited[]} */
  const requests = (await visit.get("v1/audit/requests", { limit: REQUESTS_SEARCHED })).requests;
  /** @type {Map<string, { latest: Audited, count: number }>} */
  const clients = new Map();
  for (const request of requests.filter(({ status = 0 }) => status in BREAKERS)) {
    const client = `${request.key ?? request.address} ${request.status}`;
    const { latest = request, count = 0 } = clients.get(client) ?? {};
    clients.set(client, { latest, count: count + (request.count ?? 1) });
  }
  const rows = [...clients.values()].map(({ latest, count }) => [
    latest.key ?? latest.address,
    BREAKERS[latest.status ?? 0],
    moment(latest.at),
    grouped(count),
  ]);
  return card(
    "Clients that this node turned away",
    prose("`stemedb key set` changes a key’s limits"),
    rows.length
      ? table(["Client", "Why", "Last", "#Requests"], rows)
      : nothing("None of the latest requests was refused for a limit."),
  );
}

/** @param {Visit} visit */
export async function keys(visit) {
  visit.command = command("key list");
  /** @type {Cluster} */
  const { keys, status } = await visit.get("v1/cluster");
  const rows = keys?.map(({ name, state, scopes, limits = {}, expires_at }) => [
    h("strong", name),
    badge(state === "active" ? "holds" : "plain", state),
    h("span.chips", scopes.map((scope) => h("code", scope))),
    Object.entries(limits).map(([limit, most]) => `${words(limit)} ${grouped(most)}`).join(", ") ||
    "none",
    expires_at ? day(expires_at) : "never",
  ]);
  const lack = status.cluster?.is_open
    ? "This cluster is open. `stemedb key add operators --root` on a node’s machine closes it."
    : "Only a key with the right `root` may list keys.";
  return card(
    "Access keys",
    prose("`stemedb key` adds, rotates and removes them"),
    rows?.length
      ? table(["Name", "State", "Rights", "Limits", "Expires"], rows)
      : nothing(prose(lack)),
  );
}

/** @param {Visit} visit */
export async function audit(visit) {
  visit.command = command("cluster audit");
  /**
   * @param {string} path
   *
   * @param {string} list
   *
   * @param {string} [cursor]
   *
   * @returns {Promise<Child>}
   */
  const page = async (path, list, cursor) => {
    const reply = await visit.get(path, { limit: AUDITED_PER_PAGE, cursor });
    /** @type {Audited[]} */
    const entries = reply[list];
    const rows = entries.map(({ at, key, address, question, request, status = 200 }) => [
      h("span.when", moment(at)),
      key ?? address,
      requestOf(question ?? request ?? ""),
      badge(status < 400 ? "plain" : "failed", status),
    ]);
    return [
      rows.length ? table(["When", "Who", "What", "Status"], rows) : nothing("No entries."),
      reply.cursor && more("Earlier entries", () => page(path, list, reply.cursor)),
    ];
  };
  const where = "At this node; `stemedb cluster audit` asks all";
  return h(
    "div.stack.wide.audit",
    card("Queries", prose(where), await page("v1/audit", "questions")),
    card("Writes and other requests", prose(where), later(page("v1/audit/requests", "requests"))),
  );
}

/** A request in short, which opens to all its parameters. @param {string} request */
function requestOf(request) {
  const [route, query] = request.split(/\?(.*)/s);
  if (!query) return h("code", route);
  const given = new URLSearchParams(query);
  const about = ["prefix", "subject", "predicate", "lens"].map((name) => given.get(name));
  const summary = h("summary", h("code", route), " ", h("span.muted", joined(about, " · ")));
  return h("details", summary, h("code", query));
}

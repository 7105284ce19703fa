// The live feed: the records that the cluster accepts, while a switch is on.

import { withQuery } from "../address.js";
import { fill, h } from "../dom.js";
import { clock, command, counted, msOf, words } from "../format.js";
import { askForStream, Refusal } from "../login.js";
import { badge, card } from "../parts/blocks.js";
import { failure } from "../parts/loading.js";
import { questionRow } from "../parts/subjects.js";
import { value } from "../parts/values.js";
import { may } from "../session.js";

/** @import { Envelope } from "../shapes.d.ts" */
/** @import { Visit } from "../visit.js" */
/** @typedef {{ id: string, received_at: string, record: Envelope }} Arrival */

const SHOWN_MAX = 12;
/** The list is drawn at most this often, however fast records arrive. */
const DRAW_MS = 500;
const RETRY_MS = 2000;
/** The silence after which the feed reconnects. A live node sends a line every ten seconds. */
const SILENCE_MS = 15_000;

/** The switch, and the panel that it shows. @param {Visit} visit */
export function liveFeed(visit) {
  const panel = h("div.feed");
  let stop = new AbortController();
  const onchange = () => {
    stop.abort();
    stop = new AbortController();
    visit.rewrite({ live: box.checked ? "yes" : undefined });
    fill(panel, box.checked && follow(visit, AbortSignal.any([visit.signal, stop.signal])));
  };
  const isOn = may("feed") && Boolean(visit.terms.live);
  const box = h("input", { type: "checkbox", role: "switch", checked: isOn, onchange });
  box.disabled = !may("feed");
  if (isOn) onchange();
  visit.command = command("show feed --follow", [], { prefix: visit.terms.prefix });
  const title = box.disabled && "Your key lacks the right to follow the feed";
  return { toggle: h("label.switch", { title }, box, "Live feed"), panel };
}

/** @param {Visit} visit @param {AbortSignal} signal */
function follow(visit, signal) {
  const [status, list] = [h("span", "Connecting"), h("div")];
  /** The latest records by id, since one may come twice. @type {Map<string, Arrival>} */
  const latest = new Map();
  let [count, drawn, from] = [0, 0, "now"];
  const draw = () => {
    if (drawn === count) return;
    drawn = count;
    fill(status, h("span.progress", `${counted(count, "record")} since you switched it on`));
    fill(list, [...latest.values()].reverse().map((arrival) => row(visit, arrival)));
  };
  const read = async () => {
    const terms = { prefix: visit.terms.prefix, format: "ndjson", from };
    const connection = new AbortController();
    const request = { signal: AbortSignal.any([signal, connection.signal]) };
    const opening = askForStream(withQuery("v1/feed", terms), request);
    const answer = await unlessSilent(opening, connection);
    fill(status, h("span.progress", "Waiting for records"));
    for await (const line of linesOf(answer, connection)) {
      from = line.cursor ?? from;
      if (latest.delete(line.erased)) drawn = -1;
      if (!line.record || latest.has(line.id)) continue;
      count += 1;
      latest.set(line.id, line);
      if (latest.size > SHOWN_MAX) latest.delete([...latest.keys()][0]);
    }
  };
  const keepReading = async () => {
    do {
      const error = await read().catch((error) => error);
      if (error instanceof Refusal && error.status < 500) return fill(list, failure(error));
      fill(status, "Reconnecting");
    } while (await visit.pause(RETRY_MS) && !signal.aborted);
  };
  const timer = setInterval(draw, DRAW_MS);
  signal.addEventListener("abort", () => clearInterval(timer));
  keepReading();
  return card("Live", status, list);
}

/** @template T @param {Promise<T>} next @param {AbortController} connection */
function unlessSilent(next, connection) {
  const timer = setTimeout(() => connection.abort(), SILENCE_MS);
  return next.finally(() => clearTimeout(timer));
}

/** @param {Response} answer @param {AbortController} connection */
async function* linesOf(answer, connection) {
  const reader = answer.body?.pipeThrough(new TextDecoderStream()).getReader();
  let rest = "";
  for (let piece; reader && !(piece = await unlessSilent(reader.read(), connection)).done;) {
    const lines = (rest + piece.value).split("\n");
    rest = lines.pop() ?? "";
    for (const line of lines) if (line.trim()) yield JSON.parse(line);
  }
}

/** @param {Visit} visit @param {Arrival} arrival */
function row(visit, { received_at, record }) {
  const { kind, subject, predicate, object, title, from, reason } = record;
  const when = h("span.muted", clock(msOf(received_at)));
  if (subject && predicate && object) {
    const said = h("span.held", value({ object, unit: record.meta?.unit }));
    return questionRow(visit, { subject, predicate }, said, when);
  }
  const about = h("span", badge("plain", words(kind)), " ", subject ?? title ?? from);
  return h("div.row", about, h("span.muted", reason), when);
}

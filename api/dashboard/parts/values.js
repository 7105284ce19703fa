// Values, who states them, and how a question stands.

import { h, joined } from "../dom.js";
import { grouped, shortId, words } from "../format.js";
import { badge } from "./blocks.js";
import { icon } from "./icons.js";

/** @import { Answer, Author, Claim, ClaimObject, Held, Meta, Stated } from "../shapes.d.ts" */
/** @import { TableCell, ValueRow } from "../shapes.d.ts" */

/** The strongest first. */
export const TIERS = [
  "regulatory",
  "clinical",
  "observational",
  "expert",
  "community",
  "anecdotal",
];
/** The most characters of a value in a list or a heading. */
const BRIEF_CHARS_MAX = 120;
/** The most values of a list that one line shows. */
const LISTED_MAX = 5;
const RIVALS_MAX = 3;

/** @param {Stated} stated */
export function valueText({ object: { value }, unit }) {
  // Smaller numbers may be years or codes, and larger ones have an exponent.
  const isGrouped = typeof value === "number" && Math.abs(value) >= 1e4 && Math.abs(value) < 1e21;
  const text = isGrouped ? grouped(value) : String(value);
  return unit ? `${text} ${unit}` : text || "(empty)";
}

/** A value, shortened if it is long. @param {Stated} stated */
export function value(stated) {
  const characters = [...valueText(stated)];
  const end = characters.length > BRIEF_CHARS_MAX ? "…" : "";
  return h("bdi.value", characters.slice(0, BRIEF_CHARS_MAX).join("") + end);
}

/** The values that hold. @param {Held} held */
export function heldValues({ values, unit, units }) {
  return valueList(values.map((object, at) => ({ object, unit: units?.[at] ?? unit })));
}

/** A cell does not tell the types of its values. @param {TableCell} cell @returns {Stated[]} */
export function cellValues({ value, unit, units }) {
  return [value].flat().map((one, at) => ({
    object: { type: "Text", value: one },
    unit: units?.[at] ?? unit,
  }));
}

/** @param {Stated[]} values */
export function valueList(values) {
  if (!values.length) return h("span.muted", "no value");
  const listed = values.slice(0, LISTED_MAX).map(value);
  const rest = values.length - listed.length;
  // Numbers have commas of their own.
  const separator = values[0].object.type === "Number" ? "; " : ", ";
  return h("span", joined(listed, separator), rest > 0 && ` and ${rest} more`);
}

/** The values that oppose an answer, in a line. @param {Stated[]} opposed */
export function rivals(opposed) {
  const listed = opposed.slice(0, RIVALS_MAX).map(value);
  const rest = opposed.length - listed.length;
  return h(
    "span.rival",
    listed.length > 0 && "against ",
    joined(listed, " · "),
    rest > 0 && ` and ${rest} more`,
  );
}

/** @param {Answer} answer */
export function opposedIn({ values = [] }) {
  return values.filter((row) => row.stance === "opposed");
}

/** The claims that hold, those of a list in its order. @param {Answer} answer */
export function heldIn({ winner, beside = [], held }) {
  return held ?? (winner ? [winner, ...beside] : []);
}

/** Whether two values are exactly equal. @param {ClaimObject} one @param {ClaimObject} other */
export function isSame(one, other) {
  return one.type === other.type && one.value === other.value;
}

/** One answer that gives way to another. @param {Held} before @param {Held} after */
export function transition(before, after) {
  return h(
    "span.transition",
    h("span.before", heldValues(before)),
    icon("arrow"),
    h("span.unseen", " becomes "),
    heldValues(after),
  );
}

/** "4 agree", "contested" or "decided". @param {Answer} answer */
export function standing(answer) {
  const { winner, decision, opposing, conflict_kind, values, supporting = 0 } = answer;
  if (decision?.sources_changed) return badge("opposes", icon("seal"), "decided, sources changed");
  if (decision?.challenged) return badge("opposes", icon("seal"), "decided, challenged");
  if (decision) return badge("decided", icon("seal"), "decided");
  if (winner === undefined) return badge("plain", "no single winner");
  if (winner === null) return badge("plain", words(answer.excluded[0]?.reason ?? "no claim"));
  if (opposing && conflict_kind === "near_numbers") return badge("plain", "≈ near numbers");
  if (opposing) return badge("opposes", icon("split"), isTied(answer) ? "tied" : "contested");
  const sources = values?.[0]?.sources ?? supporting + 1;
  if (sources > 1) return badge("holds", icon("check"), `${grouped(sources)} agree`);
  return badge("plain", "1 source");
}

/** Whether an opposing value is as good by the lens's own measure. @param {Answer} answer */
export function isTied({ tie, reason, lens, winner, runners_up = [], values }) {
  if (tie || !reason?.startsWith("tie_")) return Boolean(tie);
  if (lens?.endsWith("consensus")) return true;
  // The other lenses compare claims, and the one that is level may agree with the winner.
  const rival = runners_up.find((claim) => values?.[claim.value_row ?? 0]?.stance === "opposed");
  return rival?.weight !== undefined && rival.weight === winner?.weight &&
    (lens !== "authority" || rival.effective_tier === winner.effective_tier);
}

/**
 * A value's share of the evidence, which those of a weaker tier lack. Under a lens that weighs no
 * values it is the share of the sources.
 *
 * @param {ValueRow} row
 * @param {ValueRow[]} rows
 */
export function shareOf(row, rows) {
  if (rows.some((one) => one.share !== undefined)) return row.share;
  return row.sources / rows.reduce((sum, one) => sum + one.sources, 0);
}

/** @param {string} name */
export function tier(name) {
  const title = `Tiers of sources, the strongest first: ${TIERS.join(", ")}`;
  return h("span.tier", { title, "--strength": TIERS.length - TIERS.indexOf(name) }, name);
}

/**
 * The title of a claim's source, if that signed it; else its author.
 *
 * @param {Pick<Claim, "authors" | "source_hash" | "cites">} claim
 * @param {Meta} meta
 */
export function who({ authors: [author], source_hash = "", cites }, meta) {
  const source = meta.sources?.[source_hash];
  const name = agentName(author, meta.agents?.[author]);
  if (!source?.title) return name;
  return cites ? `${name}, citing ${sourceName(source_hash, source)}` : sourceName(author, source);
}

/** @param {Author} author */
export function authorName({ agent_id, name, source }) {
  return name || !source?.title ? agentName(agent_id, name) : sourceName(agent_id, source);
}

/**
 * The title of an author's source, with the author's key if others have that title too.
 *
 * @param {string} id
 * @param {{ title: string, has_namesakes?: boolean }} source
 */
function sourceName(id, { title, has_namesakes }) {
  return has_namesakes ? agentName(id, title) : title;
}

/**
 * Anybody can take any name, so the key stands beside it.
 *
 * @param {string} id
 *
 * @param {string} [name]
 */
export function agentName(id, name) {
  return name ? `${name} (${shortId(id)})` : `source ${shortId(id)}`;
}

// Numbers, times and commands as people read them.

/** @import { Terms } from "./shapes.d.ts" */

const NUMBER = new Intl.NumberFormat("en", { maximumFractionDigits: 20 });
const MONTHS = "Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec".split(" ");
/** @type {[number, string][]} */
const TIME_UNITS = [[31_557_600, "y"], [86_400, "d"], [3600, "h"], [60, "min"]];

/** @param {number} number */
export function grouped(number) {
  return NUMBER.format(number);
}

/** "1 claim", "2 claims". @param {number} count @param {string} noun */
export function counted(count, noun) {
  return `${grouped(count)} ${noun}${count === 1 ? "" : "s"}`;
}

/** Only the whole is 100%, and only nothing is 0%. @param {number} share from 0 to 1 */
export function percent(share) {
  const rounded = Math.round(share * 100);
  if (rounded === 100 && share < 1) return ">99%";
  return rounded === 0 && share > 0 ? "<1%" : `${rounded}%`;
}

/**
 * A source's learned record. It is "right" only where gold standards have checked it.
 * @param {import("./shapes.d.ts").Reliability | undefined} reliability
 */
export function trackRecord(reliability) {
  if (!reliability?.of) return undefined;
  const { right, of } = reliability.checked ?? reliability;
  const counts = `${grouped(right)} of ${grouped(of)}`;
  const text = reliability.checked ? `right in ${counts} checked` : `agrees in ${counts}`;
  return { share: right / of, text, isChecked: Boolean(reliability.checked) };
}

/** @param {number} count */
export function bytes(count) {
  const power = Math.min(4, Math.floor(Math.log2(Math.max(count, 1)) / 10));
  const scaled = count / 1024 ** power;
  const unit = ["B", "KiB", "MiB", "GiB", "TiB"][power];
  return `${scaled.toFixed(scaled < 10 && power > 0 ? 1 : 0)}\u00a0${unit}`;
}

/** @param {number} seconds */
export function duration(seconds) {
  const [length, unit] = TIME_UNITS.find(([length]) => seconds >= length) ?? [1, "s"];
  return `${Math.floor(seconds / length)} ${unit}`;
}

/** The day in UTC, in which sources date their claims. @param {number} ms */
export function day(ms) {
  const date = new Date(ms);
  if (Number.isNaN(date.getTime())) return "an unknown day";
  return `${date.getUTCDate()} ${MONTHS[date.getUTCMonth()]} ${date.getUTCFullYear()}`;
}

/** The time of day in UTC. @param {number} ms */
export function clock(ms) {
  return new Date(ms).toJSON()?.slice(11, 19) ?? "";
}

/** @param {number} ms */
export function moment(ms) {
  return `${day(ms)}, ${clock(ms)} UTC`;
}

/** The milliseconds of a stamp, `<ms>.<counter>`, or of an RFC 3339 time. @param {string} time */
export function msOf(time) {
  return /^\d{5,}(\.\d+)?$/.test(time) ? parseInt(time) : Date.parse(time);
}

/** A code as words: "near numbers". @param {string} code */
export function words(code) {
  return code.replaceAll("_", " ");
}

/** A text as a sentence, unless it begins with a name or an address. @param {string} text */
export function capitalised(text) {
  return text.replace(/^[a-z](?=[a-z]*( |$))/, (letter) => letter.toUpperCase());
}

/** @param {string} id */
export function shortId(id) {
  return id.slice(0, 8);
}

/**
 * A command line that is safe to paste into a shell, whatever the operands hold.
 *
 * @param {string} name like `show names`
 * @param {(string | undefined)[]} [operands]
 * @param {Terms} [flags] by the names of the API's parameters
 */
export function command(name, operands = [], flags = {}) {
  const given = operands.filter((operand) => operand !== undefined);
  const options = Object.entries(flags).filter(([, value]) => value).map(([flag, value]) => {
    const text = String(value);
    return `--${flag.replaceAll("_", "-")}${text.startsWith("-") ? "=" : " "}${quoted(text)}`;
  });
  const parts = given.some((operand) => operand.startsWith("-"))
    ? [...options, "--", ...given.map(quoted)]
    : [...given.map(quoted), ...options];
  return ["stemedb", name, ...parts].join(" ");
}

/** One word of a shell. @param {string} text */
export function quoted(text) {
  return /^[\w@%+:,./-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
}

// Reads the values that a person types.

import { valueText } from "../parts/values.js";

/** @import { ClaimObject, Stated } from "../shapes.d.ts" */

/** A number with a fraction or an exponent. */
const DECIMAL = /^-?(\d*\.\d+|\d+(\.\d+)?e[-+]?\d+)$/i;

/**
 * A choice if the text reads like one; else values of the choices' type, as in `stemedb review`.
 *
 * @param {string} text
 * @param {Stated[][]} choices
 * @param {boolean} [isList]
 * @returns {Stated[]}
 */
export function typedValues(text, choices, isList = hasLists(choices)) {
  const same = choices.find((choice) => choice.map(valueText).join("; ") === text);
  if (same) return same;
  const stated = choices.flat();
  const types = new Set(stated.map((one) => one.object.type));
  const type = types.size === 1 ? stated[0].object.type : undefined;
  const hasUnits = stated.some((one) => one.unit);
  const parts = isList ? text.split(";") : [text];
  const values = parts.map((part) => part.trim()).filter(Boolean).map((part) => {
    const [, number, unit] = hasUnits && /^(-?[\d,.]+) +(.+)$/.exec(part) || [];
    return unit ? { object: objectOf(number, "Number"), unit } : { object: objectOf(part, type) };
  });
  if (!values.length) throw new Error("Type a value.");
  return values;
}

/** How to write what is more than one plain value, if a choice is. @param {Stated[][]} choices */
export function typingHint(choices) {
  const example = choices.flat().find((one) => one.unit);
  return [
    hasLists(choices) && "Semicolons separate the values of a list.",
    example && `A unit follows its number, as in ${valueText(example)}.`,
  ].filter(Boolean).join(" ");
}

/**
 * Reads a value as `stemedb assert` does, but keeps the type of the question's other values.
 *
 * @param {string} text
 * @param {string} [type]
 * @returns {ClaimObject}
 */
export function objectOf(text, type) {
  if (type === "Text" || type === "Reference") return { type, value: text };
  const number = { type: "Number", value: Number(text.replaceAll(",", "")) };
  const spellings = [String(number.value), valueText({ object: number })];
  const isNumber = spellings.includes(text) || (type === "Number" && DECIMAL.test(text));
  if (isNumber && Number.isFinite(number.value)) return number;
  if (type === "Number") throw new Error("The other values here are numbers, like 1250.5.");
  if (text === "true" || text === "false") return { type: "Boolean", value: text === "true" };
  return { type: "Text", value: text };
}

/** @param {Stated[][]} choices */
function hasLists(choices) {
  return choices.some((choice) => choice.length > 1);
}

// What a reading of the table has left out.

import { grouped } from "../format.js";
import { notice } from "./blocks.js";

/** @import { TableMeta } from "../shapes.d.ts" */

/** @param {TableMeta} meta */
export function gapNotices({ may_be_incomplete, gaps = [], absent = [] }) {
  return [
    may_be_incomplete && "Records are lost, so this may be incomplete.",
    ...gaps.map((gap) => `${gap.explanation}: ${grouped(gap.count)}.`),
    ...absent.map((name) => `No value holds for ${name}.`),
  ].map((text) => text && notice("opposes", "info", text));
}

// What a curator may decide for: whole lists, values, or the spellings of one value.

import { isSame, shareOf, TIERS, who } from "./values.js";

/** @import { Choice, Claim, Dispute, Meta } from "../shapes.d.ts" */

const SOURCES_NAMED = 3;

/**
 * Those that hold come first, and are chosen.
 *
 * @param {Pick<Dispute, "answer" | "holds" | "values"> & { kind?: string }} dispute
 * @param {Meta} meta
 * @returns {Choice[]}
 */
export function choicesIn({ answer: { conflict }, holds, values, kind }, meta) {
  const lists = conflict.statements?.map((list) => {
    const ids = new Set(list.claims);
    const claims = conflict.values.flatMap((one) => one.claims).filter(({ id }) => ids.has(id));
    const isChosen = list.values.length === holds.values.length &&
      list.values.every(({ object }, at) =>
        (list.ordered ? [holds.values[at]] : holds.values).some((held) => isSame(object, held))
      );
    return { ...list, ...backing(claims, meta), isList: true, isChosen };
  });
  const isBySpelling = kind === "spelling" || conflict.values.length === 1;
  const choices = lists ?? conflict.values.flatMap((position) => {
    const spellings = [position.object, ...position.variants ?? []];
    const row = values.find(({ object, unit }) =>
      position.claims.some((one) => unit === one.unit && isSame(one.object, object))
    );
    const groups = isBySpelling ? spellings.map((object) => [object]) : [spellings];
    return groups.flatMap((group) => {
      const claims = position.claims.filter(({ object }) => group.some((it) => isSame(it, object)));
      const held = claims.find(({ object, unit }) =>
        unit === holds.unit && holds.values.some((one) => isSame(one, object))
      );
      const share = (row && shareOf(row, values) || 0) * claims.length / position.claims.length;
      const stated = held ?? claims[0];
      return stated ? { values: [stated], ...backing(claims, meta), share, isChosen: !!held } : [];
    });
  });
  return choices.sort((one, other) => Number(other.isChosen) - Number(one.isChosen));
}

/** @param {Claim[]} claims @param {Meta} meta */
function backing(claims, meta) {
  const names = [...new Set(claims.map((claim) => who(claim, meta)))];
  const rest = names.length - SOURCES_NAMED;
  return {
    who: names.slice(0, SOURCES_NAMED).join(", ") + (rest > 0 ? ` and ${rest} more` : ""),
    tier: TIERS.find((name) => claims.some((claim) => claim.effective_tier === name)) ?? "",
  };
}

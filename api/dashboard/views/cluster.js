// Cluster: its health, and beside that the lists that operators read. It changes nothing.

import { h } from "../dom.js";
import { capitalised } from "../format.js";
import { Refusal } from "../login.js";
import { copyable, empty, heading, prose, tabs } from "../parts/blocks.js";
import { health } from "./health.js";
import { audit, breakers, keys, quarantine } from "./registers.js";

/** @import { Child } from "../shapes.d.ts" */
/** @import { Visit } from "../visit.js" */

/** @type {Record<string, (visit: Visit) => Promise<Child>>} */
const TABS = { health, quarantine, breakers, keys, audit };

/** @param {Visit} visit */
export async function show(visit) {
  const { tab = "" } = visit.terms;
  const chosen = Object.hasOwn(TABS, tab) ? tab : "health";
  visit.title = "Cluster";
  const all = Object.keys(TABS).map((name) => ({
    href: visit.link({ tab: name === "health" ? undefined : name }),
    isHere: name === chosen,
    content: capitalised(name),
  }));
  const content = await TABS[chosen](visit).catch((error) => {
    if (!(error instanceof Refusal && error.status === 403)) throw error;
    const why = h("p", prose(`${capitalised(error.message)}.`));
    return empty("h2", "You may not see this", why, copyable(visit.command));
  });
  return [heading("Cluster", null, tabs("Parts of the cluster", all)), content];
}

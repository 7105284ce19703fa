// The rules and tolerances that a review proposes, which a curator signs in one step.

import { addressOf } from "../address.js";
import { fill, h } from "../dom.js";
import { capitalised, counted, words } from "../format.js";
import { badge, notice, prose } from "../parts/blocks.js";
import { failure } from "../parts/loading.js";
import { mayCurate } from "../signing/forms.js";
import { accept } from "../signing/records.js";

/** @import { Proposal } from "../shapes.d.ts" */
/** @import { Visit } from "../visit.js" */

/** @param {Visit} visit @param {Proposal[]} proposals */
export function proposalList(visit, proposals) {
  const entries = proposals.map(entryOf);
  const button = h("button.button.primary", "Sign the proposals");
  const outcome = h("div", { role: "status" });
  const signChosen = async () => {
    const chosen = entries.filter(({ box }) => box.checked && !box.disabled);
    if (!chosen.length) throw new Error("Pick a proposal.");
    if (!await mayCurate(visit.terms.prefix ?? "*")) return;
    for (const entry of chosen) await entry.sign();
    const signed = entries.filter(({ box }) => box.disabled).length;
    button.hidden = signed === entries.length;
    const text = [
      `${counted(signed, "proposal")} of ${entries.length} in force. `,
      h("a.link", { href: addressOf("rules") }, "See the rules"),
      ". Another review measures the new answers.",
    ];
    fill(outcome, signed > 0 && notice("decided", "seal", text));
  };
  /** @param {Event} event */
  const onsubmit = async (event) => {
    event.preventDefault();
    button.disabled = true;
    await signChosen().catch((error) => fill(outcome, failure(error)));
    button.disabled = false;
  };
  const list = h("div", entries.map((entry) => entry.element));
  return h("form.asked.stack", { onsubmit }, list, outcome, h("div.actions", button));
}

/** @param {Proposal} proposal */
function entryOf({ predicate, explanation, record }) {
  const box = h("input", { type: "checkbox", checked: true });
  const [mark, problem] = [h("span"), h("div")];
  const said = h("span", h("strong", h("bdi", words(predicate))), prose(capitalised(explanation)));
  const sign = () =>
    accept(record).then(() => {
      box.disabled = true;
      fill(mark, badge("decided", "signed"));
      fill(problem);
    }, (error) => fill(problem, failure(error)));
  return { box, sign, element: [h("label.choice.proposal", box, said, mark), problem] };
}

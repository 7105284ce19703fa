// A line of fields that narrow a view.

import { h } from "../dom.js";
import { field } from "./blocks.js";

/** @import { Visit } from "../visit.js" */

/** @param {Visit} visit @param {Record<string, string>} labels by the names of the parameters */
export function filters(visit, labels) {
  const fields = Object.entries(labels).map(([name, label]) =>
    field(label, h("input", { name, value: visit.terms[name], placeholder: label }))
  );
  /** @param {Event} event */
  const onsubmit = (event) => {
    event.preventDefault();
    const given = [...new FormData(form)].map(([name, text]) => [name, String(text).trim()]);
    location.hash = visit.link(Object.fromEntries(given));
  };
  const form = h("form.filters.terse", { onsubmit }, fields, h("button.button", "Filter"));
  return form;
}

// Asks for an access key, or for a login, in place of a view that needs one.

import { h } from "../dom.js";
import { ask, beginLogin, heldKey, holdKey } from "../login.js";
import { field } from "../parts/blocks.js";
import { toastFailure } from "../parts/dialog.js";
import { failure } from "../parts/loading.js";
import { forgetNames } from "../parts/subjects.js";

/** @import { Visit } from "../visit.js" */

/** @param {Visit} visit @param {Error} refusal */
export async function show(visit, refusal) {
  const wasRefused = Boolean(heldKey());
  holdKey(null);
  forgetNames();
  const hasIssuer = await ask("v1/login").then(() => true, () => false);
  const token = h("input", {
    type: "password",
    autocomplete: "off",
    placeholder: "sdb_…",
    pattern: "\\s*[!-~]+\\s*",
    required: true,
    autofocus: !hasIssuer,
  });
  /** @param {Event} event */
  const onsubmit = (event) => {
    event.preventDefault();
    holdKey({ name: "", token: token.value.trim(), isLogin: false });
    visit.refresh();
  };
  const onclick = () => beginLogin().catch(toastFailure);
  visit.title = "Sign in";
  return h(
    "section.card.entrance.stack",
    h("h1", "Sign in"),
    h("p.muted", "This cluster requires an access key. You see what your key may read."),
    wasRefused && failure(refusal),
    hasIssuer && h("button.button.primary", { onclick }, "Sign in with your organisation"),
    h(
      "form.stack",
      { onsubmit },
      field("Access key", token, "It stays in this tab until you close it."),
      h("button.button", { class: !hasIssuer && "primary" }, "Use the key"),
    ),
  );
}

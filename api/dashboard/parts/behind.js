// What is behind a view: its address, its command, and its requests with their replies.

import { h } from "../dom.js";
import { quoted } from "../format.js";
import { heldKey } from "../login.js";
import { copyable } from "./blocks.js";
import { openDialog } from "./dialog.js";

/** @import { Visit } from "../visit.js" */

/** @param {Visit} visit */
export function open({ command, replies }) {
  const requests = [...replies].map(([path, reply], at) => request(path, reply, at === 0));
  openDialog(
    "drawer",
    "Command and JSON",
    h("section", h("h3", "Address of this view"), copyable(location.href)),
    command && h("section", h("h3", "Command"), copyable(command)),
    h(
      "section",
      h("h3", "Requests"),
      requests,
      h("p", h("a.link", { href: "docs" }, "The reference"), " describes every route and field."),
    ),
  );
}

/** @param {string} path @param {unknown} reply @param {boolean} isOpen */
function request(path, reply, isOpen) {
  const key = heldKey() ? ' -H "Authorization: Bearer $STEMEDB_ACCESS_KEY"' : "";
  return h(
    "details.request",
    { open: isOpen },
    h("summary", h("code", `GET /${path}`)),
    copyable(`curl ${quoted(new URL(path, location.href).href)}${key}`),
    h("pre", { tabindex: 0 }, JSON.stringify(reply, null, 2)),
  );
}

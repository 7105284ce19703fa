// The two keys of a visitor: the access key that admits requests, and the key that signs records.

import { h, joined } from "../dom.js";
import { command } from "../format.js";
import { heldKey, logOut } from "../login.js";
import { covers, forgetAccess, renewAccess } from "../session.js";
import { ownKey, storedKey, whyNoSigning } from "../signing/key.js";
import { copyable, facts, field, notice } from "./blocks.js";
import { openDialog, toast, toastFailure } from "./dialog.js";
import { later } from "./loading.js";
import { forgetNames } from "./subjects.js";

/** @import { Access } from "../shapes.d.ts" */
/** @import { Visit } from "../visit.js" */

/** @param {Visit} visit */
export function open(visit) {
  const access = renewAccess().catch(() => undefined);
  const signing = h("div", later(access.then(signingKey)));
  /** @param {Access | undefined} known @returns {Promise<HTMLElement>} */
  async function signingKey(known) {
    const why = whyNoSigning();
    if (why) return notice("opposes", "alert", why);
    const key = await storedKey();
    if (key) return keyFacts(key.id, known);
    const create = () => signing.replaceChildren(later(ownKey().then(() => signingKey(known))));
    return h("button.button", { onclick: create }, "Create a signing key");
  }
  openDialog(
    "drawer",
    "Account",
    h("section", h("h3", "Access"), later(access.then((known) => accessFacts(visit, known)))),
    h(
      "section",
      h("h3", "Signing key"),
      h(
        "p.muted",
        "What you write is signed with a key that cannot leave this browser. Clearing the " +
          "site’s data deletes it.",
      ),
      signing,
    ),
  );
}

/** @param {Visit} visit @param {Access | undefined} known */
function accessFacts(visit, known) {
  const signOut = async () => {
    await logOut();
    forgetAccess();
    forgetNames();
    visit.refresh();
  };
  const button = heldKey() &&
    h("button.button", { onclick: () => signOut().catch(toastFailure) }, "Sign out");
  if (!known) return [h("p", "You are not signed in, or the node does not answer."), button];
  if (known.open) {
    return h("p", "This cluster is open: whoever reaches it may read and write everything.");
  }
  return h(
    "div.stack",
    facts([
      ["Key", known.key],
      ["Reads", subjects(known.read)],
      ["Writes", subjects(known.write)],
      ["Other rights", known.rights.join(", ") || "none"],
    ]),
    h("div", button),
  );
}

/** @param {string} id @param {Access | undefined} known */
function keyFacts(id, known) {
  const curates = known?.curates ?? [];
  return h(
    "div.stack",
    facts([["Source id", h("code", id)], ["Curates", subjects(curates)]]),
    !curates.length && [
      h("p.muted", "An operator makes you a curator with this command:"),
      copyable(command("agent curator add", [id])),
    ],
    covers(known?.write ?? [], `agent://${id}`) && nameForm(),
  );
}

function nameForm() {
  const name = h("input", { required: true, maxlength: 60 });
  /** @param {Event} event */
  const onsubmit = (event) => {
    event.preventDefault();
    import("../signing/records.js")
      .then(({ publishName }) => publishName(name.value.trim()))
      .then(() => toast("Your name is published."), toastFailure);
  };
  const button = h("button.button", "Publish");
  return h("form.filters", { onsubmit }, field("Your name, as others see it", name), button);
}

/** @param {string[]} prefixes */
function subjects(prefixes) {
  if (prefixes.includes("*")) return "all subjects";
  return prefixes.length ? joined(prefixes.map((prefix) => h("code", prefix)), ", ") : "nothing";
}

// What appears above a view: drawers, forms, and short messages.

import { byId, fill, h } from "../dom.js";
import { icon } from "./icons.js";
import { failure } from "./loading.js";

/** @import { Child } from "../shapes.d.ts" */

const TOAST_MS = 8000;

/** @param {"drawer" | "modal"} kind @param {string} title @param {Child[]} content */
export function openDialog(kind, title, ...content) {
  const close = h("button.tool", { onclick: () => dialog.close() }, icon("close"));
  close.ariaLabel = "Close";
  const dialog = h(
    "dialog",
    { class: kind, "aria-label": title, onclose: () => dialog.remove() },
    h("div.sheet", h("header", h("h2", title), close), content),
  );
  // The sheet covers the dialog, so only the backdrop is the dialog's own target.
  dialog.onmousedown = (event) => void (event.target === dialog && dialog.close());
  document.body.append(dialog);
  dialog.showModal();
  return dialog;
}

/**
 * Asks for some fields, and stays open with the reason if acting on them fails.
 *
 * @template Result
 * @param {{ title: string, submit: string, content: Child }} form
 * @param {(given: FormData) => Promise<Result>} act
 * @returns {Promise<Result | undefined>} nothing if the form was closed instead
 */
export function openForm({ title, submit, content }, act) {
  const problem = h("div");
  const button = h("button.button.primary", submit);
  const cancel = h("button.button", { type: "button", onclick: () => dialog.close() }, "Cancel");
  const form = h("form.stack", content, problem, h("div.actions", cancel, button));
  const dialog = openDialog("modal", title, form);
  if (document.activeElement instanceof HTMLInputElement) document.activeElement.select();
  return new Promise((resolve) => {
    // A record that is on its way is stored even if the form is closed meanwhile.
    dialog.addEventListener("close", () => button.disabled || resolve(undefined));
    form.onsubmit = async (event) => {
      event.preventDefault();
      button.disabled = true;
      try {
        const result = await act(new FormData(form));
        dialog.close();
        resolve(result);
      } catch (error) {
        button.disabled = false;
        if (dialog.open) return fill(problem, failure(error));
        toastFailure(error);
        resolve(undefined);
      }
    };
  });
}

/** Says what happened, in place of the message before. @param {Child[]} content */
export function toast(...content) {
  const message = h("div.toast", content);
  fill(byId("toasts"), message);
  setTimeout(() => message.remove(), TOAST_MS);
}

/** @param {unknown} error */
export function toastFailure(error) {
  toast(icon("alert"), error instanceof Error ? error.message : String(error));
}

// Parts of a view that arrive later: details, further pages, and the node's survey of disputes.

import { fill, h } from "../dom.js";
import { capitalised, counted } from "../format.js";
import { notice, prose } from "./blocks.js";

/** @import { Child, Survey, Terms } from "../shapes.d.ts" */
/** @import { Visit } from "../visit.js" */

/** How long a view's first request advances an incomplete survey, and how long each further one. */
const FIRST_WAIT_MS = 20;
const SURVEY_WAIT_MS = 1000;
const SURVEY_PAUSE_MS = 100;
/** A placeholder that stays for less than this only flickers. */
const SOON_MS = 200;

/** @param {unknown} error */
export function failure(error) {
  const text = error instanceof Error ? error.message : String(error);
  const shown = notice("failed", "alert", prose(capitalised(text)));
  shown.role = "alert";
  return shown;
}

/**
 * A placeholder, until its content or the reason for its lack is there.
 *
 * @param {Promise<Child>} content
 */
export function later(content) {
  const place = h("div.later", { "aria-busy": "true" });
  content.catch(failure).then((arrived) => {
    fill(place, arrived);
    place.ariaBusy = null;
  });
  return place;
}

/** The content if it arrives soon, or else its placeholder. @param {Promise<Child>} content */
export async function soon(content) {
  const isLate = new Promise((wake) => setTimeout(wake, SOON_MS, true));
  return await Promise.race([content.then(() => false), isLate]) ? later(content) : await content;
}

/**
 * A button that gives way to what it loads.
 *
 * @param {string} label
 *
 * @param {() => Promise<Child>} load
 */
export function more(label, load) {
  const onclick = () => place.replaceWith(later(load()));
  const place = h("div.more", h("button.button", { onclick }, label));
  return place;
}

/**
 * Shows a reply that rests on the survey, and again as long as that is incomplete.
 *
 * @template Reply
 * @param {Visit} visit
 * @param {string} path
 * @param {Terms} terms
 * @param {(reply: Reply, isComplete: boolean) => Child} render
 */
export async function surveyed(visit, path, terms, render) {
  const place = h("div.surveyed");
  /** @param {number} wait_ms */
  const advance = async (wait_ms) => {
    const reply = await visit.get(path, { ...terms, wait_ms });
    /** @type {Survey} */
    const survey = reply.survey ?? reply.meta.survey;
    const hadFocus = place.contains(document.activeElement);
    fill(place, render(reply, survey.complete), surveyNote(survey));
    const selected = place.querySelector(".selected");
    if (hadFocus && selected instanceof HTMLElement) selected.focus({ preventScroll: true });
    return survey.complete;
  };
  const follow = async () => {
    while (await visit.pause(SURVEY_PAUSE_MS) && !await advance(SURVEY_WAIT_MS));
  };
  if (!await advance(FIRST_WAIT_MS)) follow().catch((error) => place.append(failure(error)));
  return place;
}

/** @param {Survey} survey */
function surveyNote({ complete, truncated, questions_checked }) {
  if (!complete) {
    return h("p.progress", `Still counting: ${counted(questions_checked, "question")} checked`);
  }
  return truncated && h("p.nothing", "There are more disputes than the node keeps count of.");
}

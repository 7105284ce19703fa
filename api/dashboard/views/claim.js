// One claim in a drawer: its source, votes and ancestry, and its proof, checked in this browser.

import { addressOf } from "../address.js";
import { h, joined } from "../dom.js";
import { command, counted, day, moment, msOf, shortId } from "../format.js";
import { badge, copyable, facts, notice, outerLink } from "../parts/blocks.js";
import { openDialog, toast, toastFailure } from "../parts/dialog.js";
import { later } from "../parts/loading.js";
import { agentName, tier, value, valueText } from "../parts/values.js";
import { access, covers } from "../session.js";
import { maySign, takeBack } from "../signing/forms.js";
import { storedKey, whyNoSigning } from "../signing/key.js";
import { vote } from "../signing/records.js";
import { recordId, verify } from "../stemedb.js";

/** @import { Answer, Child, Meta, SignedRecord, Trace } from "../shapes.d.ts" */
/** @import { Visit } from "../visit.js" */

/** @param {Visit} visit @param {string} id @param {Answer} answer @param {Meta} meta */
export function open(visit, id, answer, meta) {
  if (visit.signal.aborted) return;
  if (!/^[0-9a-f]{64}$/.test(id)) throw new Error("This address names no claim.");
  visit.rewrite({ claim: id });
  const drawer = openDialog(
    "drawer",
    `Claim ${shortId(id)}`,
    later(content(visit, id, answer, meta)),
  );
  drawer.addEventListener("close", () => visit.rewrite({ claim: undefined }));
}

/** @param {Visit} visit @param {string} id @param {Answer} answer @param {Meta} meta */
async function content(visit, id, answer, meta) {
  /** @type {Trace} */
  const trace = await visit.get(`v1/trace/${id}`);
  const { envelope, received_at } = trace.record;
  const { object, subject } = envelope;
  if (!object || !subject) throw new Error("This record is no claim.");
  const counting = [answer.winner, ...answer.beside ?? [], ...answer.runners_up ?? []];
  const weighed = counting.find((claim) => claim?.id === id);
  const exclusion = answer.excluded.find((one) => one.claim.id === id);
  const source = trace.source?.record?.envelope;
  /** @param {string[]} authors */
  const links = (authors) =>
    joined(
      authors.map((author) => {
        const href = addressOf("source", { id: author });
        return h("a.link", { href }, agentName(author, meta.agents?.[author]));
      }),
      ", ",
    );
  /** @param {SignedRecord} record @param {Child[]} said */
  const entry = ({ envelope }, ...said) =>
    h("li", said, " ", h("span.muted", links(envelope.authors), `, ${day(envelope.timestamp)}`));
  return [
    h(
      "section",
      h("p.quote", h("bdi", valueText({ object, unit: envelope.meta?.unit }))),
      await proof(id, trace.record),
      exclusion && notice("plain", "info", exclusion.explanation),
      facts([
        ["About", [h("code", subject), " ", h("code", envelope.predicate)]],
        ["Signed by", links(envelope.authors)],
        ["Stated", moment(envelope.timestamp)],
        ["Accepted", moment(msOf(received_at))],
        ["Valid", (weighed ?? exclusion?.claim)?.period?.label],
        ["Tier", tier(weighed?.effective_tier ?? envelope.source_class ?? "")],
        ["Confidence", String(envelope.confidence ?? 0)],
        ["Weight", weighed?.weight?.toFixed(2)],
        ...Object.entries(envelope.meta ?? {}),
      ]),
      await actions(visit, trace.record, subject),
    ),
    section(
      (weighed ?? exclusion?.claim)?.cites ? "Cites a source that did not sign it" : "Source",
      source
        ? facts([
          ["Title", source.title],
          ["Address", source.url && outerLink(source.url)],
          ["Tier", tier(source.source_class ?? "")],
          [
            "State",
            trace.source?.judgements.some((one) => one.counts) && badge("failed", "withdrawn"),
          ],
        ])
        : h("p.muted", envelope.source_hash ? "Its source cannot be read here." : "It cites none."),
    ),
    section(
      trace.votes_in_all ? counted(trace.votes_in_all, "vote") : "Votes",
      listOr(
        "Nobody has voted on it.",
        trace.votes.map((record) => {
          const weight = record.envelope.weight ?? 0;
          return entry(record, badge(weight < 0 ? "opposes" : "holds", weight > 0 && "+", weight));
        }),
      ),
    ),
    section(
      "Ancestry",
      listOr(
        "It follows no other claim.",
        trace.ancestry.map((record) =>
          entry(record, record.envelope.object && value({ object: record.envelope.object }))
        ),
      ),
    ),
    trace.retractions.length > 0 && section(
      "Retractions",
      listOr(
        "",
        trace.retractions.map((record) =>
          entry(
            record,
            record.envelope.reason || "No reason",
            !record.counts && " (without effect)",
          )
        ),
      ),
    ),
    section(
      "Proof",
      facts([["Id", h("code", id)], ["Signature", h("code", envelope.signatures[0]?.signature)]]),
      copyable(command("show trace", [id], { out: "proof.json" })),
    ),
  ];
}

/**
 * Checks the record against the id that was asked for.
 *
 * @param {string} id
 *
 * @param {SignedRecord} record
 */
async function proof(id, { envelope }) {
  const { signatures: _, ...body } = envelope;
  const forged = (/** @type {string} */ why) =>
    notice("failed", "alert", h("strong", "Not verified. "), why);
  if (recordId(body) !== id) return forged("The content does not hash to the claim’s id.");
  const why = whyNoSigning();
  if (why) return notice("opposes", "alert", "The content hashes to the claim’s id. ", why);
  return await verify(envelope).then(
    () =>
      notice(
        "holds",
        "seal",
        h("strong", "Signature verified in this browser. "),
        "The content hashes to the claim’s id, and each of its sources signed that id.",
      ),
    (error) => forged(error.message),
  );
}

/** @param {Visit} visit @param {SignedRecord} record @param {string} subject */
async function actions(visit, { id, envelope }, subject) {
  if (!covers(access().write, subject)) return null;
  const isOwn = envelope.authors.includes((await storedKey())?.id ?? "");
  /** @param {number} weight */
  const rate = async (weight) => {
    if (!await maySign(subject)) return;
    const { effect } = await vote(id, subject, weight);
    toast("Your vote is signed. ", effect?.explanation);
    visit.refresh();
  };
  const retract = async () => void (await takeBack(id, subject) && visit.refresh());
  /** @param {string} label @param {() => Promise<void>} act */
  const button = (label, act) =>
    h("button.button", { onclick: () => act().catch(toastFailure) }, label);
  return h(
    "div.actions",
    !isOwn && [button("Vote for it", () => rate(1)), button("Vote against it", () => rate(-1))],
    (isOwn || covers(access().curates, subject)) && button("Retract", retract),
  );
}

/** @param {string} title @param {Child[]} content */
function section(title, ...content) {
  return h("section", h("h3", title), content);
}

/** @param {string} lack @param {HTMLElement[]} entries */
function listOr(lack, entries) {
  return entries.length ? h("ul.entries", entries) : h("p.muted", lack);
}

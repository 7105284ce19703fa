// The prefixes, predicates and sources of some claims, each with its number of claims.

import { addressOf } from "../address.js";
import { h } from "../dom.js";
import { grouped, shortId, words } from "../format.js";
import { more } from "../parts/loading.js";
import { named } from "../parts/subjects.js";

/** @import { Child, Term, Terms } from "../shapes.d.ts" */
/** @import { Visit } from "../visit.js" */
/** @typedef {"prefix" | "predicate" | "source"} Facet */
/** @typedef {{ terms: Term[], cursor: string | null }} TermPage */

const TERMS_MAX = 300;
const SHOWN_FIRST = 8;
const SHOWN_NEXT = 40;
/** How many levels with a single prefix are skipped. */
const DESCENT_MAX = 3;

/** @param {Visit} visit @param {Terms} filters */
export async function facets(visit, filters) {
  /** @param {string} title @param {Facet} by */
  const facet = async (title, by) => {
    const page = await termsOf(visit, by, filters);
    const { terms } = by === "prefix" ? await descended(visit, filters, page) : page;
    const list = termList(visit, by, terms, (changes) => visit.link(changes));
    return terms.length > 0 && h("section.facet", h("h2", title), list);
  };
  return await Promise.all([
    facet("Subjects", "prefix"),
    facet("Predicates", "predicate"),
    facet("Sources", "source"),
  ]);
}

/** @param {Visit} visit @param {Facet} by @param {Terms} filters @returns {Promise<TermPage>} */
export function termsOf(visit, by, filters) {
  return visit.get("v1/terms", { by, ...filters, limit: TERMS_MAX, wait: false });
}

/**
 * The first level, from this one down, that offers a choice.
 *
 * @param {Visit} visit
 * @param {Terms} filters
 * @param {TermPage} page
 */
export async function descended(visit, filters, page) {
  for (let depth = 0; depth < DESCENT_MAX; depth += 1) {
    const [only, other] = page.terms;
    if (other || !only?.name.endsWith("/")) break;
    page = await termsOf(visit, "prefix", { ...filters, prefix: only.name });
  }
  return page;
}

/**
 * Terms as links, those with the most claims first.
 *
 * @param {Visit} visit
 * @param {Facet} by
 * @param {Term[]} terms
 * @param {(filter: Terms) => string} linkTo
 */
export function termList(visit, by, terms, linkTo) {
  const sorted = terms.toSorted((one, other) =>
    other.claims - one.claims ||
    (one.title ?? "").localeCompare(other.title ?? "", "en", { numeric: true })
  );
  /** @param {Term} term */
  const entry = ({ name, title, claims }) => {
    const isSubject = by === "prefix" && !name.endsWith("/");
    const href = isSubject ? addressOf("subject", { subject: name }) : linkTo({ [by]: name });
    const isShared = terms.some((other) => other.name !== name && other.title === title);
    const source = title && isShared ? `${title} (${shortId(name)})` : title || shortId(name);
    const label = { prefix: name, predicate: words(name), source }[by];
    return h(
      "a.term",
      { href, title: title ?? name, "--share": claims / sorted[0].claims },
      h("span.name", isSubject ? named(visit, name) : label),
      h("span.count", grouped(claims)),
    );
  };
  /** @param {number} from @param {number} to @returns {Child} */
  const part = (from, to) => [
    sorted.slice(from, to).map(entry),
    to < sorted.length && more("Show more", () => Promise.resolve(part(to, to + SHOWN_NEXT))),
  ];
  return h("div.terms", part(0, SHOWN_FIRST));
}

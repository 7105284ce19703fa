// Stores the facts with a plain `embed` function, and prints how many come first in a search.

import process from "node:process";
import { AgentKey, embeddingService, Memory } from "../../../sdk/javascript/stemedb.js";

const [node, service, model, json] = process.argv.slice(2);
const facts = JSON.parse(json);
const { embed } = embeddingService(service, model, { timeoutMs: 60_000 });
const memory = new Memory(node, await AgentKey.create(), { embed, onWarning() {} });
for (const [subject, predicate, value] of facts) await memory.say(subject, predicate, value);
let firsts = 0;
for (const [subject, predicate, , question] of facts) {
  let hits;
  do hits = await memory.search(question); while (hits.index_behind);
  if (hits[0]?.answer.subject === subject && hits[0].answer.predicate === predicate) firsts += 1;
}
console.log(firsts);

// The JavaScript module, with its defaults. `by_program.py` sends the steps.

import { Buffer } from "node:buffer";
import process from "node:process";
import { createInterface } from "node:readline";
import { AgentKey, Memory } from "../../../sdk/javascript/stemedb.js";

const { STEMEDB_URL, STEMEDB_ACCESS_KEY, SEED } = process.env;
const key = await AgentKey.create(Buffer.from(JSON.parse(SEED)).toString("hex"));
const memory = new Memory(STEMEDB_URL, key, { accessKey: STEMEDB_ACCESS_KEY });

const heldIn = ({ list = [], winner } = {}) =>
  list.map((value) => `${value} ${winner.unit ?? ""}`.trim());
const label = ({ period }) => period?.label ?? "undated";

async function take({ act, read, subject, predicate, value, terms, period, words }) {
  if (act === "end") terms = { on: period };
  switch (read) {
    case "holds":
      return heldIn(await memory.ask(subject, predicate, { valid_at: period }));
    case "periods":
      return (await memory.timeline(subject, predicate)).map(label);
    case "contested":
      return (await memory.contested(subject)).map(label);
    case "search": {
      // An option without a value has its default.
      const hits = await memory.search(words, { prefix: subject, valid_at: undefined });
      return hits.flatMap((hit) => heldIn(hit.answer));
    }
    default:
      return await memory[act](subject, predicate, value ?? undefined, terms ?? {}).then(
        () => [],
        (error) => error.problem?.periods?.map(({ label }) => label) ?? Promise.reject(error),
      );
  }
}

/** Whether a call with a spoilt argument is carried out. */
function takes({ call, given }) {
  const result = memory[call.replace("_in", "In")](...given.map((one) => one ?? undefined));
  return (result.next?.() ?? result).then(() => true, () => false);
}

for await (const line of createInterface(process.stdin)) {
  const step = JSON.parse(line);
  console.log(JSON.stringify(await (step.call ? takes : take)(step)));
}

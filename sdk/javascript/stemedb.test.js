// `node --test` in this folder. With STEMEDB_URL it also speaks to that node.

import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:net";
import process from "node:process";
import test from "node:test";
import {
  AgentKey,
  blake3,
  canonical,
  joinTokens,
  Memory,
  recordId,
  sign,
  signatureHolds,
  StemeError,
  verify,
} from "./stemedb.js";

const vectors = (name) =>
  JSON.parse(readFileSync(new URL(`../../model/vectors/${name}.json`, import.meta.url), "utf8"));
const cases = vectors("records");
const WITH_NODE = { skip: !process.env.STEMEDB_URL };
const KINDS = {
  "/v1/assert": "assertion",
  "/v1/vote": "vote",
  "/v1/aliases": "alias",
  "/v1/retract": "retraction",
  "/v1/sources": "source",
  "/v1/epoch": "epoch",
  "/v1/gold": "gold_standard",
  "/v1/outcomes": "outcome",
};

const HASHES = [
  [0, "af1349b9f5f9a1a6a0404dea36dcc9499bcb25c9adc112b7cc9a93cae41f3262"],
  [1, "2d3adedff11b61f14c886e35afa036736dcd87a74d27b5c1510225d0f592e213"],
  [63, "e9bc37a594daad83be9470df7f7b3798297c3d834ce80ba85d6e207627b7db7b"],
  [64, "4eed7141ea4a5cd4b788606bd23f46e212af9cacebacdc7d1f4c6dc7f2511b98"],
  [65, "de1e5fa0be70df6d2be8fffd0e99ceaa8eb6e8c93a63f2d8d1c30ecb6b263dee"],
  [1023, "10108970eeda3eb932baac1428c7a2163b0e924c9a9e25b35bba72b28f70bd11"],
  [1024, "42214739f095a406f3fc83deb889744ac00df831c10daa55189b5d121c855af7"],
  [1025, "d00278ae47eb27b34faecf67b4fe263f82d5412916c1ffd97c8cb7fb814b8444"],
  [2048, "e776b6028c7cd22a4d0ba182a8bf62205d2ef576467e838ed6f2529b85fba24a"],
  [2049, "5f4d72f40d7a5f82b15ca2b2e44b1de3c2ef86c426c95c1af0b6879522563030"],
  [3072, "b98cb0ff3623be03326b373de6b9095218513e64f1ee2edd2525c7ad1e5cffd2"],
  [3073, "7124b49501012f81cc7f11ca069ec9226cecb8a2c850cfe644e327d22d3e1cd3"],
  [4096, "015094013f57a5277b59d8475c0501042c0b642e531b0a1c8f58d2163229e969"],
  [4097, "9b4052b38f1c5fc8b1f9ff7ac7b27cd242487b3d890d15c96a1c25b8aa0fb995"],
  [5121, "628bd2cb2004694adaab7bbd778a25df25c47b9d4155a55f8fbd79f2fe154cff"],
  [31744, "62b6960e1a44bcc1eb1a611a8d6235b6b4b78f32e7abc4fb4c6cdcce94895c47"],
  [102400, "bc3e3d41a1146b069abffad3c0d44860cf664390afce4d9661f7902e7943e085"],
];

const hex = (bytes) => Buffer.from(bytes).toString("hex");

test("every record of the test vectors is signed as a node does it", async () => {
  assert.ok(cases.length >= 43);
  for (const { name, envelope, canonical: expected, id, secret_keys: seeds } of cases) {
    const { signatures, ...body } = envelope;
    assert.equal(canonical(body), expected, name);
    assert.equal(recordId(body), id, name);
    const { authors: _, ...unsigned } = body;
    const keys = await Promise.all(seeds.map((seed) => AgentKey.create(seed)));
    assert.deepEqual(await sign(unsigned, ...keys), envelope, name);
    assert.equal(signatures.length, seeds.length);
    assert.equal(await verify(envelope), id, name);
  }
});

test("every refusal of the test vectors has the code and the field of a node", async () => {
  const refusals = vectors("refusals");
  assert.ok(refusals.length >= 113);
  for (const { name, path, input, code, field } of refusals) {
    const { problem } = await verify(input, KINDS[path]).catch((error) => error);
    assert.deepEqual([problem?.code, field && problem?.field], [code, field], name);
  }
});

test("optional fields of a body are signed as a node reads them", async () => {
  const body = { kind: "predicate", predicate: "is", cardinality: "one", unit: "", timestamp: 1 };
  const envelope = await sign(body, await AgentKey.create());
  assert.deepEqual([envelope.v, envelope.unit], [1, undefined]);
  assert.equal(await verify({ ...envelope, unit: "" }), await verify(envelope));
});

test("corner cases of Ed25519 are judged as a node does it", async () => {
  const holds = ({ pub_key: key, message, signature }) =>
    signatureHolds(...[key, message, signature].map((text) => Buffer.from(text, "hex")));
  const verdicts = await Promise.all(vectors("ed25519-speccheck").map(holds));
  assert.deepEqual(verdicts.flatMap((holds, at) => (holds ? [at] : [])), [2, 3, 4, 5]);
});

test("names that objects have by themselves are no fields", async () => {
  for (const name of ["__proto__", "constructor", "epoch?"]) {
    const json = `{"${name}":"x",${JSON.stringify(cases[0].envelope).slice(1)}`;
    await assert.rejects(verify(json), ({ problem }) => problem.code === "unknown_field");
  }
});

test("hashes of every length up to four chunks are those of the reference", () => {
  // `b3sum` of 0, 1, 2, ... 250, 0, 1, ... as in the test vectors of BLAKE3.
  const input = (length) => Uint8Array.from({ length }, (_, at) => at % 251);
  for (const [length, expected] of HASHES) {
    assert.equal(hex(blake3(input(length))), expected, String(length));
  }
});

test("a value that is no JSON is refused before it is signed", () => {
  for (const value of [NaN, Infinity, "\ud800", 1n, () => 1, [undefined]]) {
    assert.throws(() => canonical(value), TypeError);
  }
  assert.equal(canonical({ b: undefined, a: -0 }), '{"a":0}');
});

test("claims of one moment are not dated ahead", WITH_NODE, async (context) => {
  context.mock.method(Date, "now", () => 1_785_000_000_000);
  const memory = new Memory(process.env.STEMEDB_URL, await AgentKey.create());
  await Promise.all(["a", "b", "c", "a"].map((name, at) => memory.say("moment://1", name, at)));
  const winners = (await memory.about("moment://1")).map(({ winner }) => winner);
  assert.deepEqual(winners.map(({ timestamp }) => timestamp - Date.now()), [1, 0, 0]);
});

test("a runner-up has a stance, also under a lens version that names none", async (context) => {
  const claim = (value, more) => ({ object: { type: "Text", value }, ...more });
  const runners_up = [claim("Sucre"), claim("La Paz"), claim("sucre", { stance: "supporting" })];
  const answers = [{ winner: claim("Sucre"), runners_up }];
  const reply = () => Promise.resolve(Response.json({ result: { answers }, meta: {} }));
  context.mock.method(globalThis, "fetch", reply);
  const memory = new Memory(["http://127.0.0.1:18180"], await AgentKey.create());
  const stances = (await memory.ask("a://b", "is")).runners_up.map((one) => one.stance);
  assert.deepEqual(stances, ["supporting", "opposing", "supporting"]);
});

test("a local write and a stale answer say so", WITH_NODE, async (context) => {
  const send = fetch;
  const reply = async (url, options) => {
    const told = await (await send(url, options)).json();
    const ack = new URL(url).searchParams.get("ack");
    return Response.json({ ...told, ack, meta: { stale: true } });
  };
  context.mock.method(globalThis, "fetch", reply);
  const warnings = [];
  const options = { ack: "local", onWarning: (text) => warnings.push(text) };
  const memory = new Memory(process.env.STEMEDB_URL, await AgentKey.create(), options);
  assert.equal((await memory.write("a://b", "is", 1)).ack, "local");
  assert.match(warnings[0], /may be stale/);
});

test("opaque records have a node's ids", WITH_NODE, async () => {
  const key = await AgentKey.create();
  const part = await sign({ kind: "learned_part", data: "01f3" }, key);
  const counts = { memory_bytes_max: 1, sampled_one_in: 1, questions: 2, claims: 5 };
  const terms = { method: "mine", as_of: "17.0", gold_questions: 0, timestamp: 18 };
  const run = { kind: "learned_run", parts: [await verify(part)], ...counts, ...terms };
  const alias = { kind: "predicate_alias", from: "colour", to: "color", timestamp: 18 };
  for (const envelope of [part, await sign(run, key), await sign(alias, key)]) {
    const body = JSON.stringify(envelope);
    const headers = { "content-type": "application/x-ndjson" };
    await fetch(`${process.env.STEMEDB_URL}/v1/records`, { method: "POST", headers, body });
    const id = await verify(envelope);
    const stored = await fetch(`${process.env.STEMEDB_URL}/v1/records/${id}`);
    assert.equal(await verify(await stored.text()), id);
  }
});

test("two agents say, ask and take back", WITH_NODE, async () => {
  // No server listens there any more, so the next node is asked.
  const gone = createServer().listen(0, "127.0.0.1");
  await once(gone, "listening");
  const nobody = `http://127.0.0.1:${gone.address().port}`;
  gone.close();
  const [ann, bob] = await Promise.all([AgentKey.create(), AgentKey.create()]);
  const [hers, his] = [ann, bob].map((key) => new Memory([nobody, process.env.STEMEDB_URL], key));
  const question = [`project://javascript/${ann.id}`, "deadline"];
  assert.deepEqual(await Promise.all([his.ask(...question), his.ask(...question)]), [
    undefined,
    undefined,
  ]);
  const guess = await hers.say(...question, "2027-01-15", { confidence: 0.9 });
  await his.say(...question, "2027-03-01");
  let answer = await his.ask(...question);
  assert.equal(answer.winner.id, guess);
  assert.deepEqual(answer.winner.authors, [ann.id]);
  assert.match(answer.explanation, /outweighs “2027-03-01”: confidence .* 0.9 against 0.5/);
  assert.deepEqual(answer.runners_up.map((claim) => claim.stance), ["opposing"]);
  const stored = await fetch(`${process.env.STEMEDB_URL}/v1/records/${guess}`);
  assert.equal(await verify(await stored.text()), guess);
  await hers.retract(guess, question[0], "it was a guess");
  answer = await hers.ask(...question);
  assert.equal(answer.winner.object.value, "2027-03-01");
  assert.equal(await hers.ask("project://nothing", "at all"), undefined);
  await assert.rejects(hers.say(...question, "x", { confidence: 7 }), (error) => {
    assert.ok(error instanceof StemeError);
    assert.match(error.message, /confidence/);
    return true;
  });
});

test("lists, history and the effect of writes", WITH_NODE, async () => {
  const keys = await Promise.all([AgentKey.create(), AgentKey.create()]);
  const [ann, bob] = keys.map((key) => new Memory(process.env.STEMEDB_URL, key));
  const question = [`recipe://${keys[0].id}`, "steps"];
  await ann.say(...question, "buy", { valid_to: new Date("2099-01-01") });
  await ann.say(...question, ["wash", "stir", "boil", "stir"], { confidence: 0.9 });
  await Promise.all([ann.add(...question, "salt"), ann.add(...question, ["serve", "wash"])]);
  assert.deepEqual((await bob.ask(...question)).list, [
    "wash",
    "stir",
    "boil",
    "stir",
    "salt",
    "serve",
  ]);
  assert.equal(await ann.remove(...question, ["stir", "boil", "salt", "serve"]), 5);
  const { holds, answer } = await bob.write(...question, "order in", { confidence: 0.1 });
  assert.deepEqual([holds, answer.value, answer.winner.authors], [false, "wash", [keys[0].id]]);
  const { value, state } = (await ann.history(...question)).at(-1);
  assert.deepEqual([value, state], ["buy", "outdated"]);
  assert.equal(await ann.forget(question[0]), 2);
  assert.equal((await ann.ask(...question)).value, "order in");
  await bob.say(...question, "go out");
  assert.equal(await bob.forget(...question, "go out"), 1);
  for (const bad of [[], null, {}]) await assert.rejects(ann.say(...question, bad), TypeError);
});

test("of joined tokens the largest numbers stay, and the oldest parts go", () => {
  const first = "b.0000000000000002,a.00000000000000ff";
  const joined = joinTokens(first, undefined, "a.0000000000000001, b.0000000000000003");
  assert.equal(joined, "a.00000000000000ff,b.0000000000000003");
  const many = Array.from({ length: 127 }, (_, number) => `n${number}.0000000000000010`);
  assert.match(joinTokens(joined, ...many), /^a\.0+ff,n0\./);
  assert.throws(() => joinTokens("null"), StemeError);
});

test("a read carries the token of a write", WITH_NODE, async (context) => {
  const memory = new Memory(process.env.STEMEDB_URL, await AgentKey.create());
  await memory.say("test://tokens", "is", "here");
  const { mock } = context.mock.method(globalThis, "fetch");
  await memory.ask("test://tokens", "is");
  assert.match(memory.writeToken, /^p-/);
  assert.equal(mock.calls[0].arguments[1].headers["stemedb-write-token"], memory.writeToken);
});

test("a feed warns that it may lack writes", WITH_NODE, async () => {
  const warnings = [];
  const onWarning = (text) => warnings.push(text);
  const memory = new Memory(process.env.STEMEDB_URL, await AgentKey.create(), { onWarning });
  memory.addWriteToken("t-0000000000000001.0000000000000001");
  await memory.feed("nothing://", { start: "start", follow: false }).next();
  assert.match(warnings.join(), /may be incomplete/);
});

// The memory on nodes that these tests start. STEMEDB names the program.

import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import process from "node:process";
import { createInterface } from "node:readline";
import nodeTest from "node:test";
import { setTimeout } from "node:timers/promises";
import { AgentKey, embeddingService, localZone, Memory, sign, verify } from "./stemedb.js";

const { STEMEDB } = process.env;
const test = (name, body) => nodeTest(name, { skip: !STEMEDB, timeout: 300_000 }, body);

/** Its vectors are too long for an address. */
function embed(text) {
  const isDog = /dog|hound|puppy/.test(text);
  return Promise.resolve(Array.from({ length: 3072 }, (_, at) => 0.123 * (at % 2 === +isDog)));
}

/** Starts a program, which ends with the test, and returns it with a reader of its lines. */
function start(context, program, words, settings) {
  const env = { RUST_LOG: "warn", ...settings };
  const child = spawn(program, words, { env, stdio: ["pipe", "pipe", "inherit"] });
  const ended = once(child, "exit");
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  const stop = () => (child.kill("SIGKILL"), ended);
  context.after(stop);
  return { child, stop, nextLine: async () => (await lines.next()).value };
}

/** A new node with two agents: `ann` has `embed`. */
async function startNode(context, settings = {}) {
  const folder = mkdtempSync(`${tmpdir()}/stemedb-javascript-`);
  const addresses = ["--bind-addr", "127.0.0.1:0", "--admin-addr", "127.0.0.1:0"];
  const words = ["serve", "--data-dir", `${folder}/data`, ...addresses];
  const { nextLine, stop } = start(context, STEMEDB, words, settings);
  context.after(() => stop().then(() => rmSync(folder, { recursive: true })));
  const urls = {};
  while (!urls.admin) {
    const [name, url] = (await nextLine()).trim().split(/\s+/);
    urls[name] = url;
  }
  const [seed, warnings] = [AgentKey.newSeed(), []];
  const onWarning = (text) => warnings.push(text);
  const ann = new Memory(urls.clients, await AgentKey.create(seed), { embed, onWarning });
  const bob = new Memory(urls.clients, await AgentKey.create(), { ack: "all", onWarning });
  async function alias(from, to, kind = "alias") {
    const key = await AgentKey.create();
    execFileSync(STEMEDB, ["--admin-url", urls.admin, "curator", "add", key.id]);
    const body = JSON.stringify(await sign({ kind, from, to, timestamp: Date.now() }, key));
    const headers = { "content-type": "application/x-ndjson" };
    const sent = await fetch(`${urls.clients}/v1/records`, { method: "POST", headers, body });
    assert.equal((await sent.json()).status, "created");
  }
  // On a busy machine the index may need longer than a search waits.
  async function indexed() {
    for (;; await setTimeout(100, undefined, { signal: context.signal })) {
      const { meta } = await (await fetch(`${urls.clients}/v1/search?q=any`)).json();
      if (meta && !meta.index_behind) return;
    }
  }
  const appoint = (id) => execFileSync(STEMEDB, ["--admin-url", urls.admin, "curator", "add", id]);
  return { url: urls.clients, appoint, folder, seed, ann, bob, alias, indexed, warnings };
}

/** The address of a port on which nothing listens any more. */
async function noNode() {
  const gone = createServer().listen(0, "127.0.0.1");
  await once(gone, "listening");
  const { port } = gone.address();
  await once(gone.close(), "close");
  return `http://127.0.0.1:${port}`;
}

async function all(items) {
  const found = [];
  for await (const item of items) found.push(item);
  return found;
}

const answersOf = (hits) => hits.map(({ answer }) => answer);
const valuesOf = (answers) => answers.map(({ value }) => value);

test("a retraction returns its id, and tells if it has no effect", async (context) => {
  const { ann, bob, warnings } = await startNode(context);
  const claim = await ann.say("app://shop", "db", "mysql");
  assert.match(await bob.retract(claim, "app://shop"), /^[0-9a-f]{64}$/);
  assert.match(warnings.pop(), /^the retraction of /);
  assert.equal((await bob.withdraw(claim, "app://typo")).counts, false);
  assert.equal((await ann.ask("app://shop", "db")).value, "mysql");
  assert.equal((await ann.withdraw(claim, "app://typo")).counts, true);
  assert.equal(await ann.ask("app://shop", "db"), undefined);
  assert.deepEqual(warnings, []);
});

test("lists of answers go over all pages", async (context) => {
  const { bob, indexed } = await startNode(context);
  const names = Array.from({ length: 1_010 }, (_, at) => `n://${String(at).padStart(4, "0")}`);
  for (let at = 0; at < names.length; at += 101) {
    await Promise.all(names.slice(at, at + 101).map((name) => bob.say(name, "is", "wombat")));
  }
  const { received_at } = await bob.write(names[0], "was", new Date(0));
  await bob.say(names[0], "was", { subject: "n://other" });
  const known = await all(bob.known("n://", { predicate: "is" }));
  assert.deepEqual(known.map(({ subject }) => subject), names);
  assert.equal((await all(bob.known("", { limit: 3 }))).length, 3);
  assert.deepEqual(valuesOf(await bob.about(names[0])), ["wombat", { subject: "n://other" }]);
  const earlier = await bob.about(names[0], { as_of: received_at });
  assert.deepEqual(valuesOf(earlier), ["wombat", "1970-01-01T00:00:00.000Z"]);
  await indexed();
  const hits = await bob.search("wombat ".repeat(500), { limit: 150 });
  assert.equal(new Set(hits.map(({ claim }) => claim)).size, 150);
});

test("conflicts of substance come first, and spellings when asked for", async (context) => {
  const { ann, bob } = await startNode(context);
  const said = { "c://a": [100, 100.2], "c://b": ["Yaoundé", "Yaounde"], "c://c": ["x", "y"] };
  for (const [subject, [hers, his]] of Object.entries(said)) {
    await Promise.all([ann.say(subject, "is", hers), bob.say(subject, "is", his)]);
  }
  const [first, ...others] = await ann.contested("c://", { limit: 1 });
  assert.deepEqual([first.kind, valuesOf(first.positions).sort(), others], [
    "substance",
    ["x", "y"],
    [],
  ]);
  const spelt = await ann.contested("", { kind: "spelling" });
  assert.deepEqual(spelt.map(({ subject }) => subject), ["c://b"]);
});

test("the node ranks the disputes, so only the worst are read", async (context) => {
  const { ann, bob } = await startNode(context);
  await Promise.all(Array.from({ length: 30 }, async (_, at) => {
    await ann.say(`c://${at}`, "is", 100);
    await bob.say(`c://${at}`, "is", 110 + at);
  }));
  const scanned = await ann.contested("", { limit: 3, tolerance: "none" });
  const { mock } = context.mock.method(globalThis, "fetch");
  assert.deepEqual(await ann.contested("", { limit: 3 }), scanned);
  const asked = mock.calls.map((call) => String(call.arguments[0]));
  assert.equal(asked.filter((url) => url.includes("/v1/skeptic")).length, 1);
  assert.equal((await ann.contested("", { limit: 500 })).length, 30);
});

test("a decision signs what the sources stated", async (context) => {
  const { ann, bob, seed, appoint } = await startNode(context);
  appoint((await AgentKey.create(seed)).id);
  await bob.say("c://a", "is", "x");
  await ann.decide("c://a", "is", "y", { reason: "known" });
  await bob.say("c://a", "is", "x");
  const marks = async () => {
    const { decision } = await bob.ask("c://a", "is");
    return [decision.challenged, decision.sources_changed];
  };
  assert.deepEqual(await marks(), [false, undefined]);
  await bob.say("c://a", "is", "z");
  assert.deepEqual(await marks(), [true, true]);
});

test("every read follows aliases, and so do lists and forgetting", async (context) => {
  const { ann, bob, alias, indexed } = await startNode(context);
  await alias("pet://rex", "pet://1");
  await alias("sort", "kind", "predicate_alias");
  await bob.say("pet://1", "kind", "cat", { confidence: 0.9 });
  assert.equal((await ann.write("pet://rex", "sort", "dog")).holds, false);
  assert.equal((await ann.ask("pet://rex", "sort", { aliases: "ignore" })).value, "dog");
  await indexed();
  const searches = await Promise.all([bob.search("dog"), ann.search("dog"), ann.similar("dog")]);
  const lists = [await ann.about("pet://1"), await all(ann.known("pet://"))];
  for (const answers of [...lists, ...searches.map(answersOf)]) {
    assert.deepEqual(answers.map(({ subject, value }) => [subject, value]), [["pet://1", "cat"]]);
  }
  assert.equal((await ann.contested("pet://")).length, 1);
  assert.equal((await ann.history("pet://1"))[0].stated_subject, "pet://rex");
  await ann.say("pet://rex", "toys", ["ball", "rope"]);
  await ann.add("pet://1", "toys", ["rope", "bone"]);
  assert.equal(await ann.remove("pet://1", "toys", "ball"), 1);
  assert.deepEqual((await bob.ask("pet://rex", "toys")).list, ["rope", "bone"]);
  assert.equal(await ann.forget("pet://1"), 3);
  assert.deepEqual(await ann.contested(), []);
});

test("a search ranks by words and meaning together, and marks guesses", async (context) => {
  const { ann, bob, indexed } = await startNode(context);
  await ann.say("s://both", "is", "a brindled hound");
  await ann.say("s://meaning", "is", "Rex", { meaning: "a puppy" });
  await ann.say("s://neither", "is", "a teapot");
  await bob.say("s://words", "is", "a brindled cow");
  await indexed();
  const hits = await ann.search("brindled dog");
  const [first, ...others] = answersOf(hits).map(({ subject }) => subject);
  assert.deepEqual([first, others.sort()], ["s://both", ["s://meaning", "s://words"]]);
  assert.deepEqual([hits[0].similarity, hits.index_behind], [1, false]);
  const guesses = async (word) => (await bob.search(word)).map(({ guessed }) => guessed);
  assert.deepEqual([await guesses("teapots"), await guesses("teapit")], [[undefined], [true]]);
  await assert.rejects(bob.similar("dog"), /embed/);
});

test("a search goes on after short pages, and tells of a late index", async (context) => {
  const { bob, indexed, warnings } = await startNode(context);
  for (const number of [1, 2, 3, 4, 5]) await bob.say(`n://${number}`, "is", "wombat");
  await indexed();
  const whole = await bob.search("wombat", { limit: 4 });
  const send = fetch;
  let requests = 0;
  context.mock.method(globalThis, "fetch", (address, options) => {
    const url = new URL(address);
    url.searchParams.set("limit", 1);
    if ((requests += 1) % 2) return send(url, options);
    const meta = { cursor: url.searchParams.get("cursor"), index_behind: true };
    return Promise.resolve(Response.json({ result: { hits: [] }, meta }));
  });
  const hits = await bob.search("wombat", { limit: 4 });
  assert.deepEqual([hits, hits.length, hits.index_behind], [whole, 4, true]);
  assert.match(warnings[0], /an index is behind/);
});

test("similar answers the whole question, also without an index", async (context) => {
  for (const settings of [{}, { STEMEDB_SEARCH_ENABLED: "false" }]) {
    const { ann, bob } = await startNode(context, settings);
    const lost = await ann.say("pet://lost", "pet", "a dog");
    for (const name of ["fixed", "gone"]) await ann.say(`pet://${name}`, "pet", "a dog");
    assert.equal((await bob.write("pet://lost", "pet", "none", { confidence: 0.9 })).holds, true);
    await ann.say("pet://fixed", "pet", "a cat");
    await ann.forget("pet://gone");
    assert.deepEqual(valuesOf(await all(ann.known("pet://"))), ["a cat", "none"]);
    assert.equal((await ann.contested("pet://")).length, 1);
    const { explanation } = await ann.ask("pet://lost", "pet");
    // Only queries have the filter `lifecycle`.
    for (const terms of [{}, { limit: 1, lifecycle: "proposed" }]) {
      const found = (await ann.similar("hound", terms))
        .map(({ claim, answer }) => [claim, answer.value, answer.explanation]);
      assert.deepEqual(found, [[lost, "none", explanation]]);
    }
  }
});

test("a feed tells each claim once, also if its node fails", async (context) => {
  const { url, bob } = await startNode(context);
  for (const number of [1, 2, 3]) await bob.say("f://a", `p${number}`, number);
  const [ending, now] = [new AbortController(), await bob.now()];
  const reader = new Memory([await noNode(), url], await AgentKey.create());
  const following = reader.feed("f://", { start: now, signal: ending.signal });
  const id = await bob.say("f://a", "p4", "four\u2028é");
  const { value: claim } = await following.next();
  assert.deepEqual([claim.id, claim.predicate, claim.value], [id, "p4", "four\u2028é"]);
  const waiting = following.next();
  ending.abort();
  assert.equal((await waiting).done, true);

  const send = fetch;
  let [requests, change] = [0, (lines) => lines];
  context.mock.method(globalThis, "fetch", async (...request) => {
    const lines = change(await (await send(...request)).text()).split(/(?<=\n)/);
    let claimsLeft = requests += 1;
    const pull = (stream) => {
      if (!claimsLeft) return stream.error(new Error("the node is gone"));
      if (!lines.length) return stream.close();
      claimsLeft -= lines[0].includes('"record"');
      stream.enqueue(new TextEncoder().encode(lines.shift()));
    };
    return new Response(new ReadableStream({ pull }, { highWaterMark: 0 }));
  });
  const whole = () => all(bob.feed("f://", { start: "start", follow: false }));
  assert.deepEqual(valuesOf(await whole()), [1, 2, 3, claim.value]);
  assert.ok(requests > 1);
  change = (lines) => lines.replace("four", "five");
  await assert.rejects(whole(), ({ problem }) => problem.code === "bad_signature");
});

test("with no node running, the error says how to start one", async () => {
  const memory = new Memory(await noNode(), await AgentKey.create());
  await assert.rejects(memory.ask("a://b", "is"), { message: /^.* does not .*`stemedb serve`$/ });
});

test("`stemedb mcp` and the module add to one list and read it in order", async (context) => {
  const { url, folder, seed, ann } = await startNode(context);
  writeFileSync(`${folder}/ann.key`, `# name: "ann"\n${seed}\n`, { mode: 0o600 });
  const words = ["mcp", "--url", url, "--key-dir", folder, "--name", "ann"];
  const { child, nextLine } = start(context, STEMEDB, words);
  const send = (message) =>
    child.stdin.write(`${JSON.stringify({ jsonrpc: "2.0", ...message })}\n`);
  const clientInfo = { name: "test", version: "1" };
  const hello = { protocolVersion: "2025-06-18", capabilities: {}, clientInfo };
  send({ id: 0, method: "initialize", params: hello });
  await nextLine();
  send({ method: "notifications/initialized" });
  const question = ["mcp://soup", "steps"];
  async function call(name, more) {
    const given = { subject: question[0], property: question[1], ...more };
    send({ id: crypto.randomUUID(), method: "tools/call", params: { name, arguments: given } });
    return JSON.parse(await nextLine()).result.content[0].text;
  }
  const steps = [..."zqmxbkwdtfra"].map((letter) => `step${letter}`);
  await ann.say(...question, steps.slice(0, 10));
  await call("remember", { value: steps.slice(10), add: true });
  assert.equal(await ann.remove(...question, ["stepz", "stepa"]), 2);
  await ann.add(...question, "stepa");
  await call("remember", { value: "stepz", add: true });
  const expected = [...steps.slice(1), "stepz"];
  assert.deepEqual((await ann.ask(...question)).list, expected);
  assert.deepEqual(/holds:.*/.exec(await call("ask"))[0].match(/step\w+/g), expected);
});

test("early years are signed, verified and found", async (context) => {
  const { ann, indexed } = await startNode(context);
  const question = ["pet://rex", "is"];
  const bounds = { valid_from: "1950-03-04", valid_to: "1951-01-09" };
  assert.equal((await ann.write(...question, "a cat", bounds)).holds, true);
  assert.equal((await ann.write(...question, "a dog", { period: "1970" })).holds, true);
  const [{ period }] = await ann.timeline(...question);
  assert.equal(period.valid_from, Date.parse("1950-03-04"));
  await ann.correct(...question, "a cow", { period });
  assert.deepEqual(valuesOf(await ann.timeline(...question)), ["a cow", "a dog"]);
  assert.equal((await all(ann.feed("pet://", { start: "start", follow: false }))).length, 3);
  await indexed();
  for (const terms of [{}, { lifecycle: "proposed" }]) {
    assert.equal((await ann.similar("hound", terms))[0].answer.period.label, "1970");
  }
  await assert.rejects(ann.similar([1, 0]), ({ problem }) => problem.field === "vector");
});

/** Has acts drafted as before format version 4, when an addition adopts the values of others. */
function withoutMarks(context) {
  const send = fetch;
  const unmarked = (url, options) => send(String(url).replace("?marks=true", ""), options);
  context.mock.method(globalThis, "fetch", unmarked);
}

test("an agent removes its own item after another has added one", async (context) => {
  const { ann, bob } = await startNode(context);
  const question = ["person://ada", "allergy"];
  await ann.say(...question, ["peanuts", "milk"]);
  assert.equal((await bob.add(...question, "penicillin")).holds, true);
  assert.equal(await ann.remove(...question, "peanuts"), 1);
  assert.deepEqual((await ann.ask(...question)).list, ["milk", "penicillin"]);
});

test("the history shows that each year's figure counts", async (context) => {
  const { bob } = await startNode(context);
  for (const period of ["2019", "2020"]) await bob.say("town://a", "births", 7, { period });
  const states = (await bob.history("town://a")).map(({ state }) => state);
  assert.deepEqual(states, ["counts", "counts"]);
});

test("an addition to the set of another keeps its units", async (context) => {
  withoutMarks(context);
  const { ann, bob } = await startNode(context);
  const question = ["set://flour", "bags"];
  await ann.say(...question, [1, 5], { unit: "kg", meta: { order: "any" } });
  const { ids } = await bob.add(...question, 500, { unit: "g" });
  const his = (await bob.history(...question)).filter(({ id }) => ids.includes(id));
  const told = his.map(({ value, unit, meta }) => `${value} ${unit} ${meta.order}`);
  assert.deepEqual(told.sort(), ["1 kg any", "5 kg any", "500 g any"]);
});

test("the meanings of an addition go to the added values", async (context) => {
  withoutMarks(context);
  const { url, bob } = await startNode(context);
  await bob.say("s://a", "has", "fur");
  const texts = [];
  const options = { embed: (text) => (texts.push(text), [1, 0]) };
  const cy = new Memory(url, await AgentKey.create(), options);
  await cy.add("s://a", "has", ["paws"], { meaning: ["four feet"] });
  assert.deepEqual(texts, ["s://a has fur", "four feet"]);
});

test("a draft of something else is not signed", async (context) => {
  const { bob } = await startNode(context);
  const question = ["person://ada", "city"];
  await bob.say(...question, "Paris");
  await bob.say("person://bo", "city", "Bern");
  const send = fetch;
  let [asked, drafted] = [{}, {}];
  context.mock.method(globalThis, "fetch", async (url, options) => {
    if (!url.includes("/v1/acts")) return await send(url, options);
    const body = JSON.stringify({ ...JSON.parse(options.body), ...asked });
    const drafts = await (await send(url, { ...options, body })).json();
    for (const { record } of [...drafts.claims, ...drafts.retractions]) {
      Object.assign(record, drafted);
    }
    return Response.json(drafts);
  });
  const isRefused = (act) => assert.rejects(act, ({ problem }) => problem.code === "unasked_draft");
  const changes = [
    { object: { type: "Text", value: "Oslo" } },
    { subject: "person://bo" },
    { timestamp: Date.now() + 3_600_000 },
    { confidence: 1 },
    { valid_to: 1 },
    { meta: { decision: "mine" } },
    { target: "0".repeat(64) },
  ];
  for (drafted of changes) {
    await isRefused(bob.say(...question, "Rome"));
    await isRefused(bob.forget(...question));
  }
  [asked, drafted] = [{ subject: "person://bo" }, {}];
  await isRefused(bob.forget(...question));
  assert.deepEqual(valuesOf(await all(bob.known("person://"))), ["Paris", "Bern"]);
});

test("an older node is named as the cause", async (context) => {
  const older = createServer(({ url }, response) => {
    if (url.startsWith("/v1/acts")) response.writeHead(404).end("{}");
    else response.writeHead(400).end('{"field": "statements"}');
  }).listen(0, "127.0.0.1");
  context.after(() => older.close());
  await once(older, "listening");
  const memory = new Memory(`http://127.0.0.1:${older.address().port}`, await AgentKey.create());
  await assert.rejects(memory.say("a://b", "is", 1), /needs a newer node/);
  await assert.rejects(memory.ask("a://b", "is"), /needs a newer node/);
});

test("a table is filtered, sorted and counted", async (context) => {
  const { bob, warnings } = await startNode(context);
  for (const [code, metres] of Object.entries({ CUZ: 3310, JUL: 3826, LIM: 34 })) {
    await bob.say(`strip://${code}`, "elevation", metres, { unit: "m" });
  }
  const [high, where] = [[], "elevation > 3 km"];
  for await (const row of bob.table("strip://", { where, order: "elevation desc" })) high.push(row);
  assert.deepEqual(high.map(({ cells }) => cells.elevation.value), [3826, 3310]);
  assert.equal((await bob.count("", { where })).rows, 2);
  await bob.count("", { where: "height > 1" });
  assert.deepEqual(warnings, ["no value holds for height"]);
});

test("a tail finds the subjects that end in its whole segments", async (context) => {
  const { bob, indexed } = await startNode(context);
  await indexed();
  const subjects = ["code://app/tls/verify", "rfc://5246/tls/verify"];
  for (const subject of [...subjects, "code://mtls/verify"]) await bob.say(subject, "is", true);
  const found = [];
  for await (const { subject } of bob.endingIn("tls/verify")) found.push(subject);
  assert.deepEqual(found, subjects);
});

/** Starts an embeddings service, which responds with `service.status`, or hangs if that is 0. */
async function startService(context, refusals = []) {
  const service = { status: 200, texts: [] };
  let downUntil = 0;
  const server = createServer(async (request, response) => {
    const { input: [text] } = JSON.parse((await request.toArray()).join(""));
    service.texts.push(text);
    if (!service.status) return;
    if (performance.now() < downUntil) return request.socket.destroy();
    const refusal = refusals.find(({ longer_than = 0, times }) =>
      text.length > longer_than && times !== 0
    );
    if (refusal?.times) refusal.times -= 1;
    downUntil = performance.now() + (refusal?.down_ms ?? 0);
    if (refusal?.status === 1) return request.socket.destroy();
    response.statusCode = refusal?.status ?? service.status;
    if (refusal?.retry_after) response.setHeader("retry-after", refusal.retry_after);
    response.end(refusal?.says ?? JSON.stringify({ data: [{ embedding: await embed(text) }] }));
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  context.after(() => server.close().closeAllConnections());
  return Object.assign(service, { url: `http://127.0.0.1:${server.address().port}` });
}

function embeddingCases() {
  return JSON.parse(readFileSync(new URL("../embedding_cases.json", import.meta.url)));
}

test("a service is asked as by every client", async (context) => {
  const cases = embeddingCases().filter(({ job }) => !job);
  await Promise.all(cases.map(async ({ name, refusals, length, ...expected }) => {
    const [{ url, texts }, began] = [await startService(context, refusals), performance.now()];
    const embedded = await embeddingService(url, "toy").embed("a".repeat(length))
      .then(() => texts.at(-1).length, () => null);
    assert.deepEqual([embedded, texts.length], [expected.embedded, expected.requests], name);
    assert.ok(performance.now() - began >= expected.paused_ms - 5, name);
  }));
});

test("a job treats a service as that of every client does", async (context) => {
  const { url, bob, indexed } = await startNode(context);
  const cases = embeddingCases().filter(({ job }) => job);
  for (const [at, { length }] of cases.entries()) {
    await bob.say(`job://${at}/text`, "is", "a".repeat(length));
  }
  await indexed();
  await Promise.all(cases.map(async ({ name, refusals, job }, at) => {
    const { url: address } = await startService(context, refusals);
    const service = embeddingService(address, "toy", { timeoutMs: 15_000 });
    const memory = new Memory(url, await AgentKey.create(), { ...service, onWarning: () => {} });
    const seen = await memory.embedMissing(`job://${at}/`)
      .then((added) => added ? "embeds the text" : "skips the text", () => "fails");
    assert.equal(seen, job, name);
  }));
});

test("a service gets a pause after a hang", async (context) => {
  const service = await startService(context);
  service.status = 0;
  const hasty = embeddingService(service.url, "toy", { timeoutMs: 1 });
  await assert.rejects(hasty.embed("dog"), /no answer/);
  await assert.rejects(hasty.embed("dog"), /within a minute/);
});

test("a prefix covers whole segments in every call", async (context) => {
  const { bob, alias, indexed, warnings } = await startNode(context);
  const own = ["a://1", "a://1/cat"];
  for (const subject of ["a://1-b", ...own, "a://12", "a://adam"]) {
    await bob.say(subject, "drinks", "tea");
  }
  await indexed();
  async function subjects(items) {
    const found = [];
    for await (const item of await items) found.push((item.answer ?? item).subject);
    return found.sort();
  }
  assert.deepEqual(await subjects(bob.known("a://1", { limit: 2 })), own);
  assert.deepEqual(await subjects(bob.table("a://1", { limit: 2 })), own);
  assert.deepEqual(await subjects(bob.search("tea", { prefix: "a://1" })), own);
  assert.deepEqual(await subjects(bob.feed("a://1", { start: "start", follow: false })), own);
  const { groups } = await bob.count("a://1", { group: "drinks" });
  assert.deepEqual(groups, [{ value: "tea", rows: 2 }]);
  assert.equal((await bob.count("a://1", { partial: true })).rows, 4);
  assert.deepEqual(warnings, []);
  await alias("a://1", "a://12");
  assert.equal((await subjects(bob.table("a://1"))).length, 2);
  await alias("a://1/cat", "a://1-b");
  assert.equal((await subjects(bob.table("a://1"))).length, 2);
  assert.equal((await bob.count("a://ada")).rows, 1);
  assert.match(warnings.join(), /any name that begins with a:..ada/);
  await bob.say("order:12", "is", "open");
  for (const wrong of [2020, new Date()]) {
    await assert.rejects(bob.forget("order:12", "is", "open", wrong), /options/);
    await assert.rejects(bob.search("open", wrong), /options/);
  }
  assert.equal((await bob.count("order:1")).rows, 0);
  for (const call of ["known", "table", "count", "contested", "feed"]) {
    await assert.rejects(subjects(bob[call](undefined)), /prefix/);
  }
  await assert.rejects(bob.history("a://1", undefined), /predicate/);
  await assert.rejects(bob.forget("a://1", undefined), /predicate/);
  await assert.rejects(bob.forget("a://1", "drinks", undefined, { period: new Date() }), /period/);
  await assert.rejects(subjects(bob.known("a://1/", { prefix: "a://" })), /prefix/);
  await assert.rejects(bob.forget("a://1", "drinks", undefined), /value/);
  await assert.rejects(bob.end("a://1", "drinks", undefined), /value/);
  assert.equal((await bob.count()).rows, (await bob.count(undefined, {})).rows);
  assert.match(warnings.join(), /the prefix is `undefined`/);
});

test("an ended value keeps its past, and a forgotten one is no answer", async (context) => {
  const { bob, warnings } = await startNode(context);
  const fact = ["a://hal", "employer"];
  await bob.say(...fact, "Acme", { period: "since 2019" });
  await bob.say(...fact, "Acme", { period: "2019-2024" });
  assert.match(warnings.join(), /since 2019/);
  await assert.rejects(bob.forget(fact[0], undefined, undefined, { predicate: "x" }), /predicate/);
  await assert.rejects(bob.end(...fact, "Acme", "2025-06-30"), /options/);
  await assert.rejects(bob.end(...fact, "Acme", { on: "2020", period: "2025" }), /not both/);
  await assert.rejects(bob.say(...fact, "Acme", { index: "false" }), /index/);
  await bob.end(...fact, "Acme", { on: "2025-06-30" });
  assert.equal(await bob.ask(...fact), undefined);
  assert.equal((await bob.ask(...fact, { valid_at: "2025-03" })).value, "Acme");
  await bob.say(...fact, "Globex");
  assert.equal((await bob.ask(...fact)).value, "Globex");
  assert.equal((await bob.ask(...fact, { valid_at: "2025-03" })).value, "Acme");
  await bob.forget("a://hal");
  assert.deepEqual(await bob.about("a://hal", { valid_at: "2020" }), []);
});

test("a claim that is not indexed is sent to no model", async (context) => {
  const { url, bob, indexed } = await startNode(context);
  const service = await startService(context);
  await bob.say("a://1", "is", "open", { meaning: "" });
  await bob.say("a://2", "is", "secret", { index: false });
  await indexed();
  const cyd = new Memory(url, await AgentKey.create(), embeddingService(service.url, "toy"));
  assert.equal(await cyd.embedMissing(), 1);
  assert.deepEqual(service.texts, ["hello", "a://1 is open"]);
});

test("every record that imports store can be verified", async (context) => {
  const { url, folder } = await startNode(context);
  const run = (line) =>
    execFileSync(STEMEDB, `${line} --url ${url}`.split(" "), { cwd: folder, stdio: "pipe" });
  for (const [phone, flags] of [["a", ""], ["b", ""], ["c", " --add"]]) {
    writeFileSync(`${folder}/staff.csv`, `id,phone\nada,${phone}\n`);
    run(`import staff.csv --subject p://{id} --header 1 --source Shop --key-dir keys${flags}`);
  }
  const lines = String(run("record export")).trim().split("\n");
  assert.ok(lines.some((line) => line.includes('"replaced"')));
  assert.ok(lines.some((line) => line.includes('"keeping":"added"')));
  for (const line of lines) await verify(line);
});

test("a zone without a name keeps its summer time", (context) => {
  const { TZ } = process.env;
  context.after(() => TZ === undefined ? delete process.env.TZ : process.env.TZ = TZ);
  process.env.TZ = "CET-1CEST,M3.5.0,M10.5.0/3";
  assert.match(localZone(), /^CET-1CEST;M3.5.0;M10.5.0.3,/);
  process.env.TZ = "CET-1CEST";
  assert.match(localZone(), /^CET-1CEST;M3.2.0;M11.1.0,/);
  process.env.TZ = "<+01>-1<+02>";
  assert.match(localZone(), /;M3.2.0;M11.1.0,/);
  process.env.TZ = "ist-05:30:00";
  assert.match(localZone(), /^\+05:30,/);
  process.env.TZ = "EST5EDT";
  assert.doesNotMatch(localZone(), /;/);
  process.env.TZ = "<+0530>-5:30";
  assert.match(localZone(), /^\+05:30,/);
});

test("today begins when a rule's clocks say so", async (context) => {
  const { url } = await startNode(context);
  const [{ TZ }, key] = [process.env, await AgentKey.create()];
  context.after(() => TZ === undefined ? delete process.env.TZ : process.env.TZ = TZ);
  // One of the first two has summer time.
  const rules = ["AAA-1BBB,M3.5.0,M10.5.0/3", "AAA-10BBB,M10.1.0,M4.1.0/3"];
  for (const rule of [...rules, "AAA-3BBB,J300,60", "<+0545>-5:45"]) {
    process.env.TZ = rule;
    const bob = new Memory(url, key);
    await bob.say("a://bound", rule, "in", { valid_from: "today" });
    await bob.say("a://named", rule, "in", { period: "since today" });
    const [bound, named] = [await bob.ask("a://bound", rule), await bob.ask("a://named", rule)];
    assert.ok(bound.winner.valid_from);
    assert.equal(bound.winner.valid_from, named.winner.valid_from, rule);
  }
  process.env.TZ = rules[0];
  const bob = new Memory(url, key);
  const written = new Date(Date.UTC(2020, 6, 15, 8)).toLocaleString("en-US");
  const zoned = ["2020-07-15T08:00Z", "7/15/2020 5:00 AM -03:00", "Wed Jul 15 05:00:00 2020 -0300"];
  for (const time of ["2020-07-15T10:00", "2020-07-15 10:0:0", written, ...zoned]) {
    await bob.say("a://time", time, "in", { valid_from: time });
    assert.equal((await bob.ask("a://time", time)).winner.valid_from, Date.UTC(2020, 6, 15, 8));
  }
  await bob.say("a://year", "is", "in", { period: 2020 });
  assert.equal((await bob.ask("a://year", "is", { valid_at: "2020-06-01" })).value, "in");
});

test("a copied zone file keeps the summer time of its past", async (context) => {
  const { url } = await startNode(context);
  const [{ TZ }, key, folder] = [process.env, await AgentKey.create(), mkdtempSync(`${tmpdir()}/`)];
  context.after(() => TZ === undefined ? delete process.env.TZ : process.env.TZ = TZ);
  context.after(() => rmSync(folder, { recursive: true }));
  const cases = [
    ["America/Sao_Paulo", "2018-01-15", "-02:00"],
    ["Europe/Moscow", "2012-01-15", "+04:00"],
    ["Europe/Berlin", "1990-10-15", "+01:00"],
    ["Europe/Berlin", "2045-07-15", "+02:00"],
    ["America/New_York", "2005-03-20", "-05:00"],
  ];
  for (const [place, [zone, day, offset]] of cases.entries()) {
    writeFileSync(`${folder}/${place}`, readFileSync(`/usr/share/zoneinfo/${zone}`));
    process.env.TZ = `${folder}/${place}`;
    const bob = new Memory(url, key);
    await bob.say(`a://${place}`, "is", "in", { valid_from: `${day}T00:00` });
    const { winner } = await bob.ask(`a://${place}`, "is", { valid_at: "2050-01-01" });
    assert.equal(winner.valid_from, Date.parse(`${day}T00:00${offset}`), zone);
    // The node gets the name of a zone with the same past.
    const named = { timeZone: localZone().split(",")[0], timeZoneName: "longOffset" };
    assert.ok(new Date(day).toLocaleString("en", named).endsWith(offset), zone);
  }
});

test("a named model finds only its own vectors, and adds the missing ones", async (context) => {
  const { url, ann, indexed, warnings } = await startNode(context);
  const service = await startService(context);
  const options = {
    ...embeddingService(service.url, "toy"),
    onWarning: (text) => warnings.push(text),
  };
  const cyd = new Memory(url, await AgentKey.create(), options);
  async function found(memory, words) {
    await indexed();
    return Array.from(await memory.search(words), (hit) => hit.answer.subject).sort();
  }
  await ann.say("a://unnamed", "is", "a dog");
  await cyd.say("a://named", "is", "a dog");
  service.status = 401;
  await cyd.say("a://later", "is", "a hound");
  assert.deepEqual(await found(cyd, "hound"), ["a://later"]);
  assert.match(warnings.join(), /has no vector.*by words alone/s);
  service.status = 200;
  assert.deepEqual(await found(cyd, "puppy"), ["a://named"]);
  assert.match(warnings.join(), /only words find some claims/);
  assert.equal(await cyd.embedMissing(), 2);
  assert.deepEqual(await found(cyd, "puppy"), ["a://later", "a://named", "a://unnamed"]);
  assert.deepEqual(await found(ann, "puppy"), ["a://unnamed"]);
  assert.equal(await cyd.embedMissing(), 0);
});

test("claims get new vectors after their model's length has changed", async (context) => {
  const { url, indexed, warnings } = await startNode(context);
  const vector = [1];
  const cyd = new Memory(url, await AgentKey.create(), {
    model: "resized",
    embed: () => vector,
    onWarning: (text) => warnings.push(text),
  });
  await cyd.say("a://old", "is", "a dog");
  await indexed();
  vector.push(1);
  assert.equal((await cyd.search("puppy")).length, 0);
  assert.match(warnings.join(), /words/);
  assert.equal(await cyd.embedMissing(), 1);
  await indexed();
  assert.equal((await cyd.search("puppy")).length, 1);
});

test("a refused text is skipped, unless every text is refused", async (context) => {
  const { url, ann, indexed, warnings } = await startNode(context);
  for (const name of ["one", "bad", "two"]) await ann.say(`a://${name}`, "is", name);
  await indexed();
  let refused = "bad";
  const cyd = new Memory(url, await AgentKey.create(), {
    model: "picky",
    embed: (text) => text.includes(refused) ? Promise.reject(new Error("refused")) : [1],
    onWarning: (text) => warnings.push(text),
  });
  assert.equal(await cyd.embedMissing(), 2);
  assert.match(warnings.join(), /skipped the claim \w+ on "a:..bad"/);
  refused = "";
  await assert.rejects(cyd.embedMissing(), /refused/);
});

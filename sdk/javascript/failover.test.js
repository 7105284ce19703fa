// Failover between scripted nodes on loopback sockets.

import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { describe, test } from "node:test";
import { AgentKey, Memory } from "./stemedb.js";

/** Shorter than the timeouts of a request and of a feed. */
const PROMPTLY = { timeout: 20_000 };
const key = await AgentKey.create();

async function serve(context, answer) {
  const server = createServer(answer).listen(0, "127.0.0.1");
  await once(server, "listening");
  context.after(() => server.close().closeAllConnections());
  return `http://127.0.0.1:${server.address().port}`;
}

describe("failover", { concurrency: true }, () => {
  test("a paused node is left, and the stale header warns", PROMPTLY, async (context) => {
    const paused = await serve(context, () => {});
    const stale = await serve(context, (_, response) => {
      response.setHeader("stemedb-stale", "true").end('{"result":{"answers":[]},"meta":{}}');
    });
    const warnings = [];
    const memory = new Memory([paused, stale], key, { onWarning: (text) => warnings.push(text) });
    await memory.ask("test://paused", "is");
    assert.deepEqual(warnings, ["the answer may be stale: a node lags or is cut off"]);
  });

  test("a write waits out a rate limit while others pass", PROMPTLY, async (context) => {
    let refusals = 8;
    const limited = await serve(context, async (request, response) => {
      const body = (await request.toArray()).join("");
      const isRefused = body.includes("test://slow") && refusals-- > 0;
      response.statusCode = isRefused ? 429 : 200;
      const stored = { write_token: "a.0000000000000001", effect: { counts: true } };
      response.end(JSON.stringify(isRefused ? {} : stored));
    });
    const memory = new Memory(limited, key);
    const retract = (subject) => memory.withdraw("0".repeat(64), subject);
    let isOver = false;
    const slow = retract("test://slow").finally(() => isOver = true);
    slow.catch(() => {});
    while (!isOver) await retract("test://quick");
    assert.equal((await slow).counts, true);
  });

  test("a feed that falls silent resumes at a ready node", PROMPTLY, async (context) => {
    const pausing = await serve(context, ({ url }, response) => {
      if (url.startsWith("/v1/feed")) response.write('{"cursor":"7"}\n');
    });
    const asked = [];
    const healthy = await serve(context, ({ url }, response) => {
      asked.push(url);
      response.end();
    });
    await new Memory([pausing, healthy], key).feed("", { start: "start", follow: false }).next();
    assert.match(asked.at(-1), /from=7/);
  });

  test("an act reads current data, and reports the refusal of a live node", async (context) => {
    const refusing = await serve(context, ({ headers }, response) => {
      response.writeHead(503).end(JSON.stringify({ detail: `not ${headers["stemedb-read"]}` }));
    });
    const dying = await serve(context, ({ socket }) => socket.destroy());
    await assert.rejects(new Memory([refusing, dying], key).forget("test://a"), /not current/);
  });
});

test("a folder is refused with the way to serve it", async () => {
  const key = await AgentKey.create();
  assert.throws(() => new Memory("./memory", key), /stemedb serve/);
});

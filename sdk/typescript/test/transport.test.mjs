// Connections, retries, deadlines and credentials.
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { performance } from "node:perf_hooks";
import { test } from "node:test";
import { createServer as createTlsServer } from "node:tls";
import { Worker } from "node:worker_threads";

import { Client, SlotLostError, UnauthorizedError, UnavailableError } from "leased";

import {
  connect,
  deadEndpoint,
  eventually,
  fakeAgent,
  hourly,
  leased,
  reply,
  startAgent,
  tempDir,
} from "./support.mjs";

const overloaded = (_, response) => reply(response, 503, { code: "overloaded" });
const hang = () => undefined;
const socketDir = tempDir();

test("a decision fails over if nothing was charged, and stays there", async (t) => {
  const [full, healthy] = [await fakeAgent(t, overloaded), await fakeAgent(t)];
  const api = connect(t, `${deadEndpoint()}, ${full.url},${healthy.url}/prefix/`).budget("api");
  for (let i = 0; i < 3; i++) assert.equal((await api.decide()).allowed, true);
  assert.equal(full.requests.length, 1);
  assert.equal(new Set(healthy.requests.map((request) => request.socket)).size, 1);
  assert.equal(healthy.requests[0].path, "/prefix/v1/check");
});

test("retries are bounded", async (t) => {
  const { url, requests } = await fakeAgent(t, overloaded);
  const call = connect(t, url, { retries: 1 }).budget("api").wait();
  await assert.rejects(call, { name: "OverloadedError", code: "overloaded" });
  assert.equal(requests.length, 2);
});

for (const [error, repeated] of [
  [{ subcode: "queue_full", detail: "reworded" }, true],
  [{ subcode: "cluster_slow", detail: "reworded" }, true],
  [{ subcode: "other", detail: "too many requests are waiting" }, false],
  [{ detail: "too many requests are waiting" }, false],
]) {
  test(`the subcode of an error overrides its text: ${error.subcode}`, async (t) => {
    const { url } = await fakeAgent(t, (_, response, n) =>
      n === 1 ? reply(response, 503, { code: "overloaded", ...error }) : reply(response),
    );
    const call = connect(t, url, { retries: 0 }).budget("api").wait();
    await (repeated ? call : assert.rejects(call, { name: "OverloadedError" }));
  });
}

const responsesToExpect = {
  closes: (message) => message.socket.destroy(),
  rejects: (_, response) => response.writeHead(417).end(),
  continues(message, response) {
    response.writeContinue();
    this.emit("request", message, response);
  },
  "ignores the header"(message, response) {
    this.emit("request", message, response);
  },
};

// An agent closed an idle connection while a request was on its way, and the call failed.
for (const [name, respond] of Object.entries(responsesToExpect)) {
  test(`a waiting call is sent once on an idle connection whose server ${name}`, async (t) => {
    const { server, url, requests } = await fakeAgent(t);
    const expectation = t.mock.fn(respond);
    server.on("checkContinue", expectation);
    const api = connect(t, url, { retries: 0 }).budget("api");
    await api.decide();
    const now = performance.now.bind(performance);
    t.mock.method(performance, "now", () => now() + 1_000);
    assert.ok((await api.wait()).allowed);
    assert.deepEqual([expectation.mock.callCount(), requests.length], [1, 2]);
  });
}

const foreignResponses = {
  "a proxy's 503": (response) => response.writeHead(503).end("<h1>upstream reset</h1>"),
  "a proxy's 408": (response) => response.writeHead(408).end(),
  "an oversized body": (response) => response.end(`{"allowed": true}${" ".repeat(2 << 20)}`),
  "a truncated body": (response) => response.write('{"allowed": tr', () => response.destroy()),
};
for (const [name, respond] of Object.entries(foreignResponses)) {
  test(`${name} is no decision, and is not retried`, async (t) => {
    const [broken, healthy] = [await fakeAgent(t, (_, r) => respond(r)), await fakeAgent(t)];
    const api = connect(t, [broken.url, healthy.url]).budget("api");
    await assert.rejects(api.decide(), UnavailableError);
    assert.deepEqual([broken.requests.length, healthy.requests.length], [1, 0]);
    assert.equal((await api.decide()).allowed, true);
  });
}

test("a proxy's refusal, or another service, does not fail open", async (t) => {
  const responses = [200, 302, 401, 403, 404, 407, 429].map((n) => (r) => r.writeHead(n).end("{}"));
  responses.push((response) => response.socket.end("-ERR unknown command\r\n"));
  for (const respond of responses) {
    const { url } = await fakeAgent(t, (_, r) => respond(r));
    const api = connect(t, url, { failOpen: true }).budget("api");
    await assert.rejects(api.decide(), { name: "UnauthorizedError" });
  }
});

test("every call has a deadline", async (t) => {
  const api = connect(t, (await fakeAgent(t, hang)).url, { timeoutMs: 20 }).budget("api");
  const wait = { timeoutMs: 10 };
  const calls = [api.decide(), api.wait(1, wait), api.reserve(1, wait), api.slot(wait)];
  calls.push(api.peek(), api.status(), api.reset());
  await Promise.all(calls.map((call) => assert.rejects(call, UnavailableError)));
});

test("failing open is explicit, visible, and does not hide an abort", async (t) => {
  const events = [];
  const onEvent = ({ type }) => events.push(type);
  const options = { failOpen: true, retries: 0, outageAfterMs: 1, onEvent };
  const client = connect(t, deadEndpoint(), options);
  const api = client.budget("api", { rpm: 1 });
  const decisions = [await api.decide(), await api.wait()];
  assert.deepEqual(events.slice(0, 2), ["unavailable", "allowed"]);
  await api.slot((slot) => decisions.push(slot.decision));
  assert.equal(await api.reserve(1, (r) => (decisions.push(r.decision), r.settle(1))), false);
  assert.ok(decisions.every((decision) => decision.allowed && decision.failedOpen));
  await assert.rejects(api.status(), UnavailableError);
  await assert.rejects(client.budget("api", { failOpen: false }).decide(), UnavailableError);
  const reason = new UnavailableError("unavailable", "of another call");
  await assert.rejects(api.decide(1, { signal: AbortSignal.abort(reason) }), reason);
});

test("a failed settlement replaces neither the result nor the exception", async (t) => {
  const { url } = await fakeAgent(t, ({ path }, response) =>
    path === "/v1/reserve" ? reply(response, 200, { id: "local:a" }) : response.destroy(),
  );
  const api = connect(t, url, { retries: 0 }).budget("api");
  const boom = new Error("boom");
  assert.equal(await api.reserve(1, (r) => r.settle(1)), false);
  await assert.rejects(
    api.reserve(1, () => Promise.reject(boom)),
    boom,
  );
});

test("pooled connections that closed while the event loop was blocked are replaced", async (t) => {
  const shared = new Int32Array(new SharedArrayBuffer(8)); // connections closed, requests served
  const worker = new Worker(
    `const { parentPort, workerData: shared } = require("node:worker_threads");
    const server = require("node:http").createServer((request, response) => {
      Atomics.add(shared, 1, 1);
      request.resume().on("end", () => response.end('{"allowed": true}'));
    });
    server.listen(process.argv.at(-1), () => parentPort.postMessage("listening"));
    parentPort.on("message", () => {
      server.closeAllConnections();
      Atomics.store(shared, 0, 1);
      Atomics.notify(shared, 0);
    });`,
    { eval: true, workerData: shared, argv: [join(socketDir, "stale.sock")], execArgv: [] },
  );
  t.after(() => worker.terminate());
  await once(worker, "message");
  const api = connect(t, `unix://${socketDir}/stale.sock`, { retries: 0 }).budget("api");
  await Promise.all([api.decide(), api.decide(), api.decide()]);
  worker.postMessage("close");
  Atomics.wait(shared, 0, 0);
  assert.equal((await api.decide()).allowed, true);
  assert.equal(Atomics.load(shared, 1), 4);
});

test("a burst of calls opens a bounded number of connections", async (t) => {
  const pending = [];
  let open = false;
  const { url, requests } = await fakeAgent(t, (_, r) => (open ? reply(r) : pending.push(r)));
  const api = connect(t, url).budget("api");
  const calls = Array.from({ length: 300 }, () => api.decide());
  await eventually(() => pending.length, 64);
  open = true;
  for (const response of pending) reply(response);
  await Promise.all(calls);
  assert.equal(new Set(requests.map((request) => request.socket)).size, 64);
});

test("a slot is lost when the heartbeats stop", async (t) => {
  const { url, requests } = await fakeAgent(t, (_, response) => {
    response.writeHead(200, { "content-type": "application/x-ndjson" });
    response.write('{"allowed": true, ');
    response.write('"id": "local:a"}\n\n');
  });
  const timers = t.mock.method(globalThis, "setTimeout");
  const slot = await connect(t, url).budget("jobs").slot();
  const [expire] = timers.mock.calls.find((call) => call.arguments[1] === 15_000).arguments;
  await eventually(() => (expire(), slot.signal.aborted), true);
  assert.throws(() => slot.check(), SlotLostError);
  await eventually(() => requests[0].socket.destroyed, true);
});

test("the environment has the defaults, and a token file can be rotated", async (t) => {
  const { url, requests } = await fakeAgent(t);
  Object.assign(process.env, { LEASED_URL: url, LEASED_TOKEN: "one" });
  const tokenFile = join(tempDir(), "token");
  const clients = [new Client({ timeoutMs: 120_000 }), connect(t, undefined, { tokenFile })];
  for (const name of ["LEASED_URL", "LEASED_TOKEN"]) delete process.env[name];
  const [byEnvironment, byFile] = clients.map((client) => client.budget("api"));
  await byEnvironment.decide();
  await assert.rejects(byFile.decide(), UnauthorizedError);
  for (const token of ["two\n", "three"]) {
    writeFileSync(tokenFile, token);
    await byFile.decide();
  }
  writeFileSync(tokenFile, "secret\r\nx: y");
  await assert.rejects(byFile.decide(), (error) => !error.message.includes("secret"));
  const sent = requests.map((request) => request.headers.authorization);
  assert.deepEqual(sent, ["Bearer one", "Bearer two", "Bearer three"]);
});

test("a real agent on a Unix socket rejects a caller without a token", async (t) => {
  const path = join(socketDir, "agent.sock");
  await startAgent([], "--http-listen", `unix:${path}`, "--require-token");
  const api = connect(t, `unix://${path}`, { failOpen: true }).budget("api");
  await assert.rejects(api.decide(), { name: "UnauthorizedError", code: "unauthenticated" });
});

test("https to a plaintext agent is no outage", async (t) => {
  const { url } = await fakeAgent(t);
  const client = connect(t, url.replace("http:", "https:"), { failOpen: true, retries: 0 });
  await assert.rejects(client.budget("api").decide(), UnauthorizedError);
});

test("an oversized record in the handshake is no outage, but a closed connection is", async (t) => {
  let response = Buffer.from("160303ffff", "hex");
  const server = createServer((socket) => socket.once("data", () => socket.end(response)));
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  const url = `https://127.0.0.1:${server.address().port}`;
  const decide = () => connect(t, url, { failOpen: true, retries: 0 }).budget("api").decide();
  await assert.rejects(decide(), UnauthorizedError);
  response = "";
  assert.equal((await decide()).failedOpen, true);
});

test("closing a client ends its certificate check", async (t) => {
  const dir = tempDir();
  await leased("cert", "127.0.0.1", "--out", dir);
  const read = (name) => readFileSync(join(dir, "127.0.0.1", name));
  const [cert, key, ca] = ["tls.crt", "tls.key", "ca.crt"].map(read);
  const secure = createTlsServer({ cert, key }, (s) => s.once("data", () => s.destroy()));
  // The first connection fails after its request, and the check's handshake gets no response.
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  t.after(() => server.close());
  t.mock.timers.enable({ apis: ["setInterval"] }); // the check cannot time out
  const client = connect(t, `https://127.0.0.1:${server.address().port}`, { tls: { ca } });
  const rejected = assert.rejects(client.budget("api").decide(), { code: "closed" });
  secure.emit("connection", ...(await once(server, "connection")));
  const [check] = await once(server, "connection");
  t.after(() => check.destroy());
  check.on("error", () => undefined).resume();
  await Promise.all([rejected, client.close()]);
  await eventually(() => check.destroyed, true);
});

test("a real agent serves mutual TLS, and its certificate is verified", async (t) => {
  const dir = tempDir();
  await leased("cert", "127.0.0.1", "--out", dir);
  const file = (owner, name) => join(dir, owner, name);
  const [cert, key, ca] = ["tls.crt", "tls.key", "ca.crt"].map((name) => file("127.0.0.1", name));
  const { address } = await startAgent([], "--tls-cert", cert, "--tls-key", key, "--tls-ca", ca);
  const decide = (tls, failOpen = false) =>
    connect(t, `https://${address}`, { tls, failOpen, retries: 0 })
      .budget("api", { limits: [hourly(5)] })
      .decide();
  const identity = {
    cert: readFileSync(file("client", "tls.crt")),
    key: readFileSync(file("client", "tls.key")),
  };
  assert.equal((await decide({ ca: readFileSync(ca), ...identity })).allowed, true);
  const untrusted = { name: "UnauthorizedError", message: /certificate/ };
  await assert.rejects(decide(identity, true), untrusted);
  const plain = connect(t, `http://${address}`, { failOpen: true, retries: 0 }).budget("api");
  await assert.rejects(plain.decide(), { name: "UnauthorizedError", message: /https:/ });
  // The agent closes the connection during the pause, so a long write fails before any read.
  const pause = () => void Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 50);
  for (const key of ["a", "a".repeat(2 ** 24)]) {
    const tls = { ca: readFileSync(ca), checkServerIdentity: pause };
    const options = { tls, failOpen: true, retries: 0 };
    const anonymous = connect(t, `https://${address}`, options).budget("api");
    await assert.rejects(anonymous.decide(1, { key }), untrusted);
  }

  // An expired CA file or a wrong clock is no outage either.
  const failWith = (code) => {
    const checkServerIdentity = () => Object.assign(new Error("bad certificate"), { code });
    return decide({ ca: readFileSync(ca), ...identity, checkServerIdentity }, true);
  };
  for (const code of ["CERT_HAS_EXPIRED", "CERT_NOT_YET_VALID", "INVALID_PURPOSE"]) {
    await assert.rejects(failWith(code), untrusted);
  }

  // Only a majority of untrusted agents hides an outage of the others.
  const noCluster = await fakeAgent(t, (_, r) => reply(r, 503, { code: "unavailable" }));
  const budget = (...urls) => connect(t, urls, { failOpen: true, retries: 0 }).budget("api");
  const bad = `https://${address}`;
  for (const other of [noCluster.url, await deadEndpoint()]) {
    const api = budget(bad, other);
    for (let i = 0; i < 3; i++) assert.equal((await api.decide()).failedOpen, true);
    await assert.rejects(budget(bad, other, bad).decide(), untrusted);
  }
});

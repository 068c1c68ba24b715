// Real agents, scripted servers and a fault-injecting proxy for the tests.
import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import http from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";

import { Client } from "leased";

export const run = promisify(execFile);
/** Longer than any test, so that a slow machine reaches no deadline. */
export const LONG_MS = 120_000;
export const HOUR_MS = 3_600_000;

const binary = process.env.LEASED_BIN;
assert.ok(binary, "set LEASED_BIN to the leased binary");
for (const name of ["LEASED_URL", "LEASED_TOKEN", "LEASED_ENDPOINTS", "LEASED_TLS_DIR"]) {
  delete process.env[name];
}

export const leased = (...args) => run(binary, args);

const root = mkdtempSync(join(tmpdir(), "leased-"));
const agents = new Set();
process.on("exit", () => {
  for (const child of agents) child.kill("SIGKILL");
  rmSync(root, { recursive: true, force: true, maxRetries: 5 });
});

export const tempDir = () => mkdtempSync(join(root, "t"));

/** Starts an agent with an embedded node. It runs until it is stopped or the process exits. */
export async function startAgent(budgets = [], ...flags) {
  const dir = tempDir();
  const args = ["agent", "--data-dir", join(dir, "data"), "--listen", "127.0.0.1:0"];
  if (!flags.includes("--http-listen")) args.push("--http-listen", "127.0.0.1:0");
  if (budgets.length > 0) {
    writeFileSync(join(dir, "budgets.json"), JSON.stringify({ budgets }));
    args.push("--file", join(dir, "budgets.json"));
  }
  const child = spawn(binary, [...args, ...flags], { stdio: ["ignore", "pipe", "pipe"] });
  agents.add(child);
  let output = "";
  const ready = await new Promise((resolve, reject) => {
    child.on("error", reject).on("close", () => reject(new Error(`no agent: ${output}`)));
    for (const input of [child.stdout, child.stderr]) {
      createInterface({ input }).on("line", (line) => {
        output += `${line}\n`;
        if (line.includes("agent is ready")) resolve(line);
      });
    }
  });
  for (const handle of [child, child.stdout, child.stderr]) handle.unref();
  const address = /ready: http (.+?), /.exec(ready)[1];
  return { address, url: `http://${address}`, node: /cluster (\S+:\d+)/.exec(ready)?.[1] };
}

/** Returns a client that is closed after the test. */
export function connect(t, endpoints, options) {
  const client = new Client({ endpoints, timeoutMs: LONG_MS, ...options });
  t.after(() => client.close());
  return client;
}

/** A sliding window, because a fixed one can end during a test. */
export const hourly = (amount, metric) => ({ metric, amount, perMs: HOUR_MS, kind: "sliding" });
export const uniqueName = () => `test-${randomUUID()}`;

/** Returns the remaining credits by metric. */
export async function remaining(budget, options) {
  const { limits } = await budget.status(options);
  return Object.fromEntries(limits.map((limit) => [limit.metric, limit.remaining]));
}

/** Starts two releases in order. A rejected call makes the old one read the stored schema. */
export async function replace(old, next) {
  await old.status();
  await next.status();
  await assert.rejects(old.peek({ typo: 1 }));
}

/** Polls until a function returns the expected value. */
export async function eventually(read, expected) {
  const deadline = Date.now() + LONG_MS / 4;
  for (;;) {
    try {
      return assert.deepEqual(await read(), expected);
    } catch (error) {
      if (Date.now() > deadline) throw error;
    }
    await sleep(5);
  }
}

export const queueDepth = (budget, n) => eventually(async () => (await budget.status()).waiting, n);

/** Serves on a Unix socket or a free port until the test ends, and returns the URL. */
export async function listen(t, server, socket) {
  await once(socket ? server.listen(socket) : server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close().closeAllConnections());
  return socket ? `unix://${socket}` : `http://127.0.0.1:${server.address().port}`;
}

/** Returns an endpoint that refuses connections. No other test can come to own it. */
export const deadEndpoint = () => `unix://${join(tempDir(), "none.sock")}`;

/** Starts a server that records requests, and passes each to `handle(request, response, n)`. */
export async function fakeAgent(t, handle = (_, response) => reply(response), socket) {
  const requests = [];
  const server = http.createServer({ keepAliveTimeout: 0 }, async (message, response) => {
    const chunks = await message.toArray().catch(() => undefined);
    if (!chunks) return;
    const { url: path, headers, socket } = message;
    const request = { path, headers, socket, body: JSON.parse(chunks.join("")) };
    await handle(request, response, requests.push(request));
  });
  return { server, requests, url: await listen(t, server, socket) };
}

export function reply(response, status = 200, body = {}) {
  response.writeHead(status, { "content-type": "application/json" });
  response.end(JSON.stringify({ allowed: status === 200, ...body }));
}

/**
 * Starts a proxy to an agent. `faults.request` and `faults.response` are awaited before the
 * request and the response are forwarded. If one returns "drop", both connections are closed.
 */
export function faultProxy(t, url, faults) {
  return fakeAgent(t, async (request, response) => {
    if ((await faults.request?.(request)) === "drop") return response.destroy();
    const headers = { "user-agent": request.headers["user-agent"] };
    const upstream = http.request(url + request.path, { method: "POST", agent: false, headers });
    response.on("close", () => upstream.destroy());
    upstream.on("error", () => response.destroy()).end(JSON.stringify(request.body));
    upstream.on("response", async (message) => {
      message.on("error", () => response.destroy());
      if ((await faults.response?.(request, message)) === "drop") return response.destroy();
      message.pipe(
        response.writeHead(message.statusCode, { ...message.headers, connection: "keep-alive" }),
      );
    });
  });
}

/** Returns a fault that applies to the first request for a path. */
export function firstTime(path, fault) {
  let done = false;
  return (request) => {
    if (done || request.path !== path) return undefined;
    done = true;
    return fault(request);
  };
}

export function deferred() {
  let resolve;
  const promise = new Promise((r) => (resolve = r));
  return { promise, resolve };
}

// Two servers with a LeasedStore each must respond like one server with a MemoryStore, under each
// supported version of the middleware.
import assert from "node:assert/strict";
import { EventEmitter, once } from "node:events";
import http from "node:http";
import { test } from "node:test";

import express from "express";
import { rateLimit } from "express-rate-limit";
import { rateLimit as rateLimit7 } from "express-rate-limit-7";
import { slowDown } from "express-slow-down";
import { slowDown as slowDown2 } from "express-slow-down-2";
import { LeasedStore } from "leased";

import { connect, HOUR_MS, listen, startAgent, uniqueName } from "./support.mjs";

const agent = await startAgent();
const STEPS = Number(process.env.LEASED_STEPS ?? 16);

const limits = [{ limit: 3 }, { limit: () => 3 }];
const delays = [{ delayAfter: 2, delayMs: (used) => used / 100 }];
const versions = {
  "express-rate-limit 7": [rateLimit7, limits],
  "express-rate-limit 8": [rateLimit, limits],
  "express-slow-down 2": [slowDown2, delays],
  "express-slow-down 3": [slowDown, delays],
};
const refunds = {
  "no refunds": {},
  skipFailedRequests: { skipFailedRequests: true },
  skipSuccessfulRequests: { skipSuccessfulRequests: true },
  "429 is successful": {
    skipSuccessfulRequests: true,
    requestWasSuccessful: (_, response) => response.statusCode !== 401,
  },
};

/** Starts a server for each store. A response that was admitted stays open until `finish`. */
async function startFleet(t, middleware, options, stores) {
  const events = new EventEmitter();
  const limiters = stores.map((store) =>
    middleware({ ...options, windowMs: HOUR_MS, requestPropertyName: "info", store }),
  );
  const serve = (limiter) => {
    const app = express().use((request, response, next) => {
      response.on("close", () => events.emit("outcome", { request }));
      next();
    });
    app.use(limiter, (request, response) => events.emit("outcome", { request, response }));
    return listen(t, http.createServer(app));
  };
  const urls = await Promise.all(limiters.map(serve));
  const open = [];
  let key;
  // `getKey` waits for the refunds of its own store only, so each store is asked twice.
  const counts = async () => {
    const read = () => Promise.all(limiters.map((limiter) => limiter.getKey(key)));
    await read();
    return [...new Set((await read()).map((hits) => hits?.totalHits ?? 0))];
  };
  const start = async (server) => {
    const outcome = once(events, "outcome");
    const done = fetch(urls[server % urls.length]).then((response) => response.text());
    const [{ request, response }] = await outcome;
    if (response) open.push({ response, done });
    else await done;
    const { used, remaining, delay } = request.info;
    key = request.ip;
    return { admitted: response !== undefined, used, remaining, delay, counts: await counts() };
  };
  // This ends the response outside its request's async context, as a shared connection does.
  const finish = async (index, status) => {
    const [{ response, done }] = open.splice(index % open.length, 1);
    await Promise.all([once(response.sendStatus(status), "close"), done]);
    return counts();
  };
  const reset = async (server) => {
    await limiters[server % limiters.length].resetKey(key);
    return counts();
  };
  return { start, finish, reset, open };
}

/** Returns a seeded generator of integers below a bound. */
function generator(seed) {
  return (bound) => (seed = (seed * 48_271) % 0x7fffffff) % bound;
}

async function compare(t, middleware, options, seed) {
  const name = uniqueName();
  const stores = [0, 1].map(() => new LeasedStore({ client: connect(t, agent.url), name }));
  const reference = await startFleet(t, middleware, options, [undefined]);
  const fleet = await startFleet(t, middleware, options, stores);
  const [random, history] = [generator(seed), []];
  const step = async (operation, ...args) => {
    const expected = await reference[operation](...args);
    history.push(`${operation}(${args}) ${JSON.stringify(expected)}`);
    assert.deepEqual(await fleet[operation](...args), expected, history.join("\n"));
  };
  await step("start", 0);
  for (let i = 0; i < STEPS || fleet.open.length > 0; i++) {
    const choice = i < STEPS ? random(10) : 0;
    if (fleet.open.length > 0 && choice < 4) await step("finish", random(9), [200, 401][random(2)]);
    else if (fleet.open.length === 0 && choice < 3) await step("reset", random(2));
    else await step("start", random(2));
  }
}

let seeds = 0;
for (const [version, [middleware, configurations]] of Object.entries(versions)) {
  for (const [title, refund] of Object.entries(refunds)) {
    for (const options of configurations) {
      const seed = ++seeds;
      test(`${version}, ${title}, limit ${options.limit ?? 0}`, (t) =>
        compare(t, middleware, { ...options, ...refund }, seed));
    }
  }
}

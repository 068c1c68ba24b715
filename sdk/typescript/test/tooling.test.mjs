import assert from "node:assert/strict";
import { test } from "node:test";

import { connect, fakeAgent } from "./support.mjs";

test("calls finish under fake timers", async (t) => {
  const client = connect(t, (await fakeAgent(t)).url);
  t.mock.timers.enable({ apis: ["setImmediate", "setTimeout", "setInterval"] });
  // The later calls reuse the connection.
  for (let i = 0; i < 3; i++) assert.ok((await client.budget("b").decide()).allowed);
  assert.ok((await client.budget("b").wait()).allowed);
  await client.close();
});

import assert from "node:assert/strict";
import { cpSync, mkdirSync, realpathSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

import { connect, fakeAgent, run, tempDir } from "./support.mjs";

test("calls finish under fake timers", async (t) => {
  const client = connect(t, (await fakeAgent(t)).url);
  t.mock.timers.enable({ apis: ["setImmediate", "setTimeout", "setInterval"] });
  // The later calls reuse the connection.
  for (let i = 0; i < 3; i++) assert.ok((await client.budget("b").decide()).allowed);
  assert.ok((await client.budget("b").wait()).allowed);
  await client.close();
});

test("a bundle finds the binary of the installed package", async () => {
  const cwd = realpathSync(tempDir());
  const installed = join(cwd, "node_modules", "leased");
  const binary = join(installed, "bin", "leased");
  mkdirSync(join(installed, "bin"), { recursive: true });
  writeFileSync(binary, "", { mode: 0o755 });
  cpSync(new URL("../package.json", import.meta.url), join(installed, "package.json"));
  cpSync(new URL("../dist", import.meta.url), join(cwd, "bundle"), { recursive: true });
  const script = 'require("./bundle/binary.js").findBinary()';
  const { stdout } = await run(process.execPath, ["-p", script], { cwd, env: {} });
  assert.equal(stdout.trim(), binary);
});

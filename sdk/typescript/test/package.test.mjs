// The packed package, installed offline in an empty directory.
import assert from "node:assert/strict";
import { copyFileSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath, pathToFileURL } from "node:url";

import { build } from "esbuild";
import ts from "typescript";

import { LONG_MS, run, startAgent, tempDir } from "./support.mjs";

const source = fileURLToPath(new URL("..", import.meta.url));
const [project, scratch] = [tempDir(), tempDir()];

async function install() {
  const flags = ["--offline", "--ignore-scripts", "--no-audit", "--no-update-notifier"];
  const npm = (cwd, ...args) => run("npm", [...args, ...flags, "--cache", scratch], { cwd });
  const { stdout } = await npm(source, "pack", "--pack-destination", scratch);
  const tarball = stdout.trim();
  assert.ok(readFileSync(join(source, "README.md"), "utf8").includes(tarball));
  await npm(project, "install", "--prefix", project, join(scratch, tarball));
  const modules = join(project, "node_modules");
  assert.deepEqual(
    readdirSync(modules).filter((name) => !name.startsWith(".")),
    ["leased"],
  );
  for (const name of ["express", "express-rate-limit", "@types"]) {
    symlinkSync(join(source, "node_modules", name), join(modules, name));
  }
}
const [agent] = await Promise.all([startAgent(), install()]);

let scripts = 0;
/** Runs a program in the project until it exits by itself, and returns its lines. */
async function execute(code) {
  const file = join(project, `${scripts++}.${/^import /m.test(code) ? "mjs" : "cjs"}`);
  writeFileSync(file, code);
  const env = {
    ...process.env,
    LEASED_URL: agent.url,
    NODE_TEST_CONTEXT: undefined,
    FORCE_COLOR: "0",
  };
  const { stdout, stderr } = await run(process.execPath, [file], { env, timeout: LONG_MS });
  assert.equal(stderr, "");
  return stdout.split("\n").filter(Boolean);
}

function examples(path) {
  const text = readFileSync(join(source, path), "utf8");
  const blocks = [...text.matchAll(/^```js\n(.*?)^```/gms)].map((match) => match[1]);
  assert.ok(blocks.length >= 4);
  // make packages-check runs Client.local(), in a temporary home directory.
  return blocks.map((block) => block.replaceAll("Client.local()", "new Client()"));
}

const MANUAL = "../../docs/integrations/typescript.md";

const REQUEST_APP = `
const server = app.listen(0, "127.0.0.1", async () => {
  const { headers } = await fetch("http://127.0.0.1:" + server.address().port);
  console.log(headers.get("x-ratelimit-remaining")); // 99
  server.close().closeAllConnections();
});`;

test("the README's examples print what their comments say", async () => {
  for (const example of examples("README.md")) {
    const code = example.includes("express()") ? example + REQUEST_APP : example;
    const expected = [...code.matchAll(/console\.log.*; \/\/ (.*)/g)].map((match) => match[1]);
    assert.deepEqual(await execute(code), expected);
  }
});

test("the manual's examples run", async () => {
  assert.deepEqual(await execute(examples(MANUAL).join("\n")), ["true 59"]);
});

test("import and require give the same classes", async () => {
  const code = `import("leased").then((imported) => {
    console.log(Object.entries(require("leased")).every(([k, v]) => imported[k] === v));
  });`;
  assert.deepEqual(await execute(code), ["true"]);
});

for (const [format, extension] of [["esm", "mjs"], ["cjs", "cjs"]]) {
  test(`a minified ${format} bundle works, and has each class once`, async () => {
    const contents = `import leased, { Client, OverloadedError } from "leased";
      const errors = Object.entries(require("leased")).filter(([name]) => name.endsWith("Error"));
      console.log(errors.every(([name, E]) => new E({}).name === name && leased[name] === E));
      console.log(new OverloadedError("").name);
      new Client().budget("bundle", { rpm: 9 }).decide().then((d) => console.log(d.allowed));`;
    const outfile = join(tempDir(), `bundle.${extension}`);
    const stdin = { contents, resolveDir: project };
    await build({ stdin, outfile, format, platform: "node", bundle: true, minify: true });
    const lines = await execute(`import(${JSON.stringify(pathToFileURL(outfile))});`);
    assert.deepEqual(lines, ["true", "OverloadedError", "true"]);
  });
}

test("an idle client keeps nothing alive, and an exit frees its slot", async () => {
  const code = `import { Client } from "leased";
    const jobs = new Client({ timeoutMs: ${LONG_MS} }).budget("exit", { concurrency: 1 });
    await jobs.reserve(1, (reservation) => reservation.settle());
    await jobs.slot();
    await jobs.status();
    await new Promise((resolve) => setImmediate(() => setImmediate(resolve)));
    console.log(process.getActiveResourcesInfo().filter((name) => /TCP|Timeout/.test(name)));`;
  for (let i = 0; i < 2; i++) assert.deepEqual(await execute(code), ["[]"]);
});

test("the type declarations are complete, and fit express-rate-limit's", () => {
  const file = join(project, "consumer.mts");
  copyFileSync(join(source, "test", "consumer.mts"), file);
  const program = ts.createProgram([file], {
    strict: true,
    noEmit: true,
    module: ts.ModuleKind.Node16,
    target: ts.ScriptTarget.ES2022,
    lib: ["lib.es2022.d.ts"],
    types: ["node"],
    typeRoots: [join(project, "node_modules", "@types")],
  });
  const ours = program
    .getSourceFiles()
    .filter(({ fileName }) => /consumer\.mts$|node_modules\/leased\//.test(fileName));
  assert.ok(ours.length > 1);
  const diagnostics = ours.flatMap((sourceFile) => program.getSemanticDiagnostics(sourceFile));
  assert.deepEqual(
    diagnostics.map((d) => ts.flattenDiagnosticMessageText(d.messageText, "\n")),
    [],
  );
});

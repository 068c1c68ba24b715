// Compiles the package into a directory, dist by default. Node.js loads the CommonJS build for both
// import and require, so each class exists once. Bundlers take the ES modules in esm/, because an
// ES module bundle cannot require Node's built-in modules.
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { argv, execPath } from "node:process";
import { fileURLToPath, URL } from "node:url";

const project = fileURLToPath(new URL(".", import.meta.url));
const [outDir = join(project, "dist"), ...flags] = argv.slice(2);
const esm = join(outDir, "esm");
const compiler = createRequire(import.meta.url).resolve("typescript/bin/tsc");
const tsc = (...args) =>
  execFileSync(execPath, [compiler, "--project", project, ...args], { stdio: "inherit" });

tsc("--outDir", outDir, ...flags);
tsc("--outDir", esm, "--module", "preserve", "--declaration", "false", "--noCheck");
writeFileSync(join(esm, "package.json"), '{ "type": "module" }\n');
// In Node.js, the default import of a CommonJS module has all its exports.
writeFileSync(
  join(esm, "entry.js"),
  'export * from "./index.js";\nexport * as default from "./index.js";\n',
);

import { accessSync, constants, statSync } from "node:fs";
import { createRequire } from "node:module";
import { basename, delimiter, dirname, join, resolve } from "node:path";

import { LeasedError } from "./errors.js";

const NAME = process.platform === "win32" ? "leased.exe" : "leased";

/**
 * Returns the absolute path of `LEASED_BIN`, the package's binary, or `leased` on `PATH`.
 *
 * Throws a LeasedError with the code `binary_not_found`. It is no UnavailableError, because a
 * broken installation must not fail open.
 */
export function findBinary(): string {
  const override = process.env.LEASED_BIN;
  const candidates = override
    ? commandPaths(override)
    : [...packagedPaths(), ...commandPaths(NAME)];
  const found = candidates.find(isExecutable);
  if (found !== undefined) return resolve(found);
  throw new LeasedError(
    "binary_not_found",
    override
      ? `LEASED_BIN: is ${JSON.stringify(override)}, must be an executable file`
      : "cannot find the leased binary: install the npm package for this platform, " +
          "add leased to PATH, or set LEASED_BIN",
  );
}

function packagedPaths(): string[] {
  // A bundler that emits an ES module does not define __dirname.
  const directory = typeof __dirname === "string" ? __dirname : undefined;
  const roots = directory ? [dirname(directory)] : [];
  try {
    // A bundle is outside the package, which may still be installed.
    const importer = directory ? join(directory, "index.js") : (process.argv[1] ?? "");
    roots.push(dirname(createRequire(importer).resolve("leased/package.json")));
  } catch {
    // The package is not installed, so the search continues on PATH.
  }
  return roots.map((root) => join(root, "bin", NAME));
}

/** Returns the files that a command can refer to: itself if it is a path, or those on `PATH`. */
function commandPaths(command: string): string[] {
  if (basename(command) !== command) return [command];
  const directories = (process.env.PATH ?? "").split(delimiter).filter(Boolean);
  return directories.map((directory) => join(directory, command === "leased" ? NAME : command));
}

function isExecutable(path: string): boolean {
  try {
    accessSync(path, constants.X_OK);
    return statSync(path).isFile();
  } catch {
    return false;
  }
}

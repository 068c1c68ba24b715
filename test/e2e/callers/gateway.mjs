// Runs the leased command for a test. world_test.go sets LEASED_BIN and LEASED_ENDPOINTS.
import { execFile, spawn } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { promisify } from 'node:util'

import { providerKey } from './programs/fake/account.mjs'

export async function leased(...args) {
  return (await promisify(execFile)(process.env.LEASED_BIN, args)).stdout.trim()
}

export function createKey(team) {
  return leased('gateway', 'key', 'create', team, '--label', `team=${team}`, '--allow-files',
    '--allow-batches')
}

/**
 * Returns the URL of a gateway that runs until the test ends. Its budget `spend` gives each account
 * `dollars` a month. `prices` is the text of a price file.
 */
export async function startGateway(t, { dollars, key = '{team}', prices, deployments, ...rest }) {
  const directory = mkdtempSync(join(tmpdir(), 'leased-'))
  t.after(() => rmSync(directory, { recursive: true }))
  const file = (name, text) => {
    writeFileSync(join(directory, name), text, { mode: 0o600 })
    return join(directory, name)
  }
  const limits = [{ amount: `$${dollars}`, align: 'month' }]
  const config = file('gateway.yaml', JSON.stringify({
    listen: '127.0.0.1:0', limits: [{ budget: 'spend' }], ...rest,
    prices: file('prices.yaml', prices),
    budgets: file('budgets.yaml', JSON.stringify({ budgets: [{ name: 'spend', key, limits }] })),
    deployments: deployments.map((deployment) =>
      ({ name: deployment.provider, key_file: file('key', providerKey), ...deployment }))
  }))
  const gateway = spawn(process.env.LEASED_BIN, ['gateway', '--config', config],
    { stdio: ['ignore', 'pipe', 'inherit'], env: { ...process.env, LEASED_STATE_DIR: directory } })
  t.after(() => gateway.kill('SIGKILL'))
  for await (const line of createInterface(gateway.stdout)) {
    const ready = line.match(/gateway is ready: (\S+)/)
    if (ready) return ready[1]
  }
  throw new Error('the gateway did not start')
}

/** Waiting for what .ci/run installs beyond npm while the first tests run already. */
import assert from 'node:assert'
import { existsSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'

/** Tests with a browser, a database or another program that no package brings. */
const ASKING = [
  ...['agent/api/dashboard', 'agent/api/prometheus', 'agent/consul/libraries'],
  ...[
    'agent/consul/postgresql',
    'book/languages',
    'book/print',
    'cli/three-agents',
    'deploy/chart',
  ],
  ...['examples/engines', 'pages', 'site', 'spec/search', 'spec/trace'],
].map((name) => `test/${name}.test.ts`)

// A test that has moved would wait no longer, and be skipped only where installing is slow.
for (const path of ASKING) assert(existsSync(path), `${path} has moved: name its new place here`)

/** @param {string} [test] that runs next: most wait for nothing */
export async function installed(test) {
  const path = test?.replaceAll('\\', '/')
  if (path !== undefined && !ASKING.some((each) => path.endsWith(each))) return
  while (existsSync(process.env['INSTALLING'] ?? '')) await sleep(200)
}

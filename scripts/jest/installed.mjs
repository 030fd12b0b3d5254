/**
 * .ci/run installs system packages while the first tests already run. Tests that need those
 * packages wait here.
 */
import assert from 'node:assert'
import { existsSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'

/** Tests that need a browser, a database or another program that npm does not provide. */
const TESTS_WITH_SYSTEM_PACKAGES = [
  'agent/programs/socket-io-redis',
  ...['agent/api/dashboard', 'agent/api/prometheus', 'agent/consul/libraries'],
  ...['agent/consul/differential', 'book/languages', 'book/print', 'deploy/chart'],
  ...['site', 'spec/search', 'spec/trace'],
].map((name) => `test/${name}.test.ts`)

// A renamed test would silently stop waiting, and be skipped whenever installation is slow.
for (const path of TESTS_WITH_SYSTEM_PACKAGES)
  assert(existsSync(path), `${path} has moved: update this list`)

/** @param {string} [test] the path of the next test file; files that are not listed do not wait */
export async function waitForSystemPackages(test) {
  const path = test?.replaceAll('\\', '/')
  if (path !== undefined && !TESTS_WITH_SYSTEM_PACKAGES.some((each) => path.endsWith(each))) return
  while (existsSync(process.env['INSTALLING'] ?? '')) await sleep(200)
}

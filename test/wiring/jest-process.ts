/** Runs tests against changed source in a Jest process of their own. */
import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

/** A removal can make a test wait for ever, which counts as a failure. */
const TEST_TIMEOUT_MS = 60_000
const RUN_TIMEOUT_MS = 600_000

/**
 * The change reaches only the agents that run in the tests' own process.
 * @param sources the changed text, by absolute path
 */
export function passesInJest(tests: readonly string[], sources: Record<string, string>): boolean {
  const folder = mkdtempSync(join(tmpdir(), 'murmur-wiring-'))
  const env = { ...process.env, TESTS_SOURCE_OVERRIDES: join(folder, 'sources.json') }
  const flags = ['--runInBand', '--bail', '--forceExit', `--testTimeout=${TEST_TIMEOUT_MS}`]
  const args = ['node_modules/jest/bin/jest.js', ...flags, '--runTestsByPath', ...tests]
  try {
    writeFileSync(env.TESTS_SOURCE_OVERRIDES, JSON.stringify(sources))
    const limit = { timeout: RUN_TIMEOUT_MS, killSignal: 'SIGKILL' } as const
    return spawnSync(process.execPath, args, { ...limit, env, stdio: 'ignore' }).status === 0
  } finally {
    rmSync(folder, { recursive: true })
  }
}

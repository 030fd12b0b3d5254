/** Builds dist/ from the current sources, for tests that use the shipped command or library. */
import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'

const root = fileURLToPath(new URL('../..', import.meta.url))

/**
 * Does nothing if the parent process has built already. Jest's runner does so for every run that
 * imports this file, so that its workers do not build concurrently.
 */
export async function ensureBuilt(): Promise<void> {
  if (process.env['DIST_IS_BUILT'] !== undefined) return
  await promisify(execFile)(process.execPath, ['scripts/build.ts'], { cwd: root })
}

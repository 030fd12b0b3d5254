/** Writes the agent's readiness to a file, for health checks that do not use the API. */
import { unlinkSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { errorMessage } from '../../base/text/error-details.ts'
import type { ApiSources } from '../api/sources.ts'
import { replaceFile } from '../disk/atomic-file.ts'
import type { Scope } from '../system/scope.ts'

/** Well below the 30 s after which readers consider the agent hung. */
const WRITE_INTERVAL_MS = 2000

/**
 * Rewrites the file until the scope closes, then deletes it.
 * @param warn called when writes start failing
 */
export function maintainHealthFile(
  scope: Scope,
  path: string,
  sources: Pick<ApiSources, 'readiness'>,
  warn: (text: string) => void,
): void {
  let lastWriteSucceeded = true
  const update = async (): Promise<void> => {
    const { reasons } = sources.readiness()
    const text = reasons.map(({ message }) => `${message}\n`).join('')
    try {
      await replaceFile(path, text === '' ? 'ready\n' : text, { write: writeFile })
      lastWriteSucceeded = true
    } catch (error) {
      if (lastWriteSucceeded) warn(`Cannot update the health file ${path}: ${errorMessage(error)}.`)
      lastWriteSucceeded = false
    }
    // This write may have recreated the file after it was deleted.
    if (scope.isClosed) removeQuietly(path)
  }
  scope.every(WRITE_INTERVAL_MS, update, 0)
  scope.defer(() => removeQuietly(path))
}

function removeQuietly(path: string): void {
  try {
    unlinkSync(path)
  } catch {
    // Already deleted, or never written.
  }
}

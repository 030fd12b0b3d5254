/** Writes the agent's readiness to a file, for health checks that do not use the API. */
import { unlinkSync } from 'node:fs'
import { rename, writeFile } from 'node:fs/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import { errorMessage } from '../../base/error-details.js'
import type { ApiSources } from '../api/sources.js'

/** Well below the 30 s after which readers consider the agent hung. */
const WRITE_INTERVAL_MS = 2000

/**
 * Rewrites the file until the agent stops, then deletes it.
 * @param warn called when writes start failing
 */
export async function maintainHealthFile(
  path: string,
  { sources, ended }: { readonly sources: ApiSources; readonly ended: Promise<void> },
  warn: (text: string) => void,
): Promise<void> {
  const stopped = new AbortController()
  const end = (): void => {
    stopped.abort()
    // Synchronously, because the process may exit in this tick.
    removeQuietly(path)
  }
  ended.then(end, end)
  let lastWriteSucceeded = true
  while (!stopped.signal.aborted) {
    const { reasons } = sources.readiness()
    const text = reasons.map(({ message }) => `${message}\n`).join('')
    const failure = await writeAtomically(path, text === '' ? 'ready\n' : text)
    if (failure !== undefined && lastWriteSucceeded)
      warn(`Cannot update the health file ${path}: ${failure}.`)
    lastWriteSucceeded = failure === undefined
    await sleep(WRITE_INTERVAL_MS, undefined, { signal: stopped.signal, ref: false }).catch(
      () => undefined,
    )
  }
  // Again, because a write in flight may have recreated the file.
  removeQuietly(path)
}

function removeQuietly(path: string): void {
  try {
    unlinkSync(path)
  } catch {
    // Already deleted, or never written.
  }
}

/** @returns the error message, or undefined on success */
async function writeAtomically(path: string, text: string): Promise<string | undefined> {
  try {
    await writeFile(`${path}.new`, text)
    await rename(`${path}.new`, path)
    return undefined
  } catch (error) {
    return errorMessage(error)
  }
}

/** Writes the agent's readiness to a file, for health checks that do not use the API. */
import { unlinkSync } from 'node:fs'
import { rename, writeFile } from 'node:fs/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import { errorText } from '../../base/thrown.js'
import type { RunningAgent } from '../running.js'

/** Well below the 30 s after which readers consider the agent hung. */
const EVERY_MS = 2000

/**
 * Rewrites the file until the agent stops, then deletes it.
 * @param warn called when writes start failing
 */
export async function keepHealthFile(
  path: string,
  { sources, ended }: Pick<RunningAgent, 'sources' | 'ended'>,
  warn: (text: string) => void,
): Promise<void> {
  const over = new AbortController()
  const end = (): void => {
    over.abort()
    // Synchronously, because the process may exit in this tick.
    remove(path)
  }
  ended.then(end, end)
  let isKept = true
  while (!over.signal.aborted) {
    const { reasons } = sources.readiness()
    const text = reasons.map(({ message }) => `${message}\n`).join('')
    const failure = await put(path, text === '' ? 'ready\n' : text)
    if (failure !== undefined && isKept) warn(`Cannot update the health file ${path}: ${failure}.`)
    isKept = failure === undefined
    await sleep(EVERY_MS, undefined, { signal: over.signal, ref: false }).catch(() => undefined)
  }
  // Again, because a write in flight may have recreated the file.
  remove(path)
}

function remove(path: string): void {
  try {
    unlinkSync(path)
  } catch {
    // Already deleted, or never written.
  }
}

/** @returns the error message, or undefined on success */
async function put(path: string, text: string): Promise<string | undefined> {
  try {
    await writeFile(`${path}.new`, text)
    await rename(`${path}.new`, path)
    return undefined
  } catch (error) {
    return errorText(error)
  }
}

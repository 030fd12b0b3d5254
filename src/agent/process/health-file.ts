/** Says in a file whether an agent is ready, for whoever watches it without asking its API. */
import { unlinkSync } from 'node:fs'
import { rename, writeFile } from 'node:fs/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import { errorText } from '../../base/thrown.js'
import type { RunningAgent } from '../running.js'

/** Between two writes: far less than the 30 s after which readers take a file for that of a hanging agent. */
const EVERY_MS = 2000

/** Keeps the file until the agent has ended, and deletes it then. @param warn told when writes begin to fail */
export async function keepHealthFile(
  path: string,
  { sources, ended }: Pick<RunningAgent, 'sources' | 'ended'>,
  warn: (text: string) => void,
): Promise<void> {
  const over = new AbortController()
  const end = (): void => {
    over.abort()
    // At once: the process may end in this turn of the event loop.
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
  // A write may have been under way.
  remove(path)
}

function remove(path: string): void {
  try {
    unlinkSync(path)
  } catch {
    // It is gone already, or was never written.
  }
}

/** Replaces the file, so that no reader sees half of it. @returns why that failed; undefined where it did not */
async function put(path: string, text: string): Promise<string | undefined> {
  try {
    await writeFile(`${path}.new`, text)
    await rename(`${path}.new`, path)
    return undefined
  } catch (error) {
    return errorText(error)
  }
}

/** Helpers for waiting on real processes and sockets without depending on machine speed. */
import { setTimeout as sleep } from 'node:timers/promises'

/** Only ends tests that hang. It is far longer than even a heavily loaded machine needs. */
export const PATIENCE = 300_000
/**
 * Events that an agent emits after a process pause. On a busy machine they can appear in any test.
 */
export const STANDSTILL: readonly string[] = ['node.stalled', 'health.changed']

/** The polling interval grows from the initial value to the maximum. */
const POLL = 10
const POLL_MAX = 200

/**
 * Polls until the condition is true.
 * @param what names the condition in the timeout error
 */
export async function until(
  holds: () => boolean | Promise<boolean>,
  what = String(holds),
): Promise<void> {
  const given = { up: false }
  const asked = async (): Promise<void> => {
    for (let pause = POLL; !given.up && !(await holds()); pause = Math.min(POLL_MAX, pause * 1.4))
      await sleep(pause)
  }
  await coming(asked(), what).finally(() => (given.up = true))
}

/**
 * Awaits a promise, such as a process exit, with a timeout.
 * @param what names the awaited event in the timeout error
 */
export async function coming<T>(
  promise: Promise<T>,
  what: string,
  patience = PATIENCE,
): Promise<T> {
  const over = new AbortController()
  const never = sleep(patience, undefined, { signal: over.signal }).then(() => {
    throw new Error(`never came: ${what}`)
  })
  try {
    return await Promise.race([promise, never])
  } finally {
    over.abort()
  }
}

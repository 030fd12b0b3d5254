/** Helpers for waiting on real processes and sockets without depending on machine speed. */
import { setTimeout as sleep } from 'node:timers/promises'

/** Only ends tests that hang. It is far longer than even a heavily loaded machine needs. */
export const TEST_TIMEOUT_MS = 300_000
/**
 * Events that an agent emits after a process pause. On a busy machine they can appear in any test.
 */
export const PROCESS_PAUSE_EVENTS: readonly string[] = ['node.stalled', 'health.changed']

/** The polling interval grows from the initial value to the maximum. */
const INITIAL_POLL_MS = 10
const MAX_POLL_MS = 200

/**
 * Polls until the condition is true.
 * @param description names the condition in the timeout error
 */
export async function until(
  condition: () => boolean | Promise<boolean>,
  description = String(condition),
): Promise<void> {
  const wait = { isOver: false }
  const poll = async (): Promise<void> => {
    for (
      let intervalMs = INITIAL_POLL_MS;
      !wait.isOver && !(await condition());
      intervalMs = Math.min(MAX_POLL_MS, intervalMs * 1.4)
    )
      await sleep(intervalMs)
  }
  await awaitWithTimeout(poll(), description).finally(() => (wait.isOver = true))
}

/**
 * Awaits a promise, such as a process exit, with a timeout.
 * @param description names the awaited event in the timeout error
 */
export async function awaitWithTimeout<T>(
  promise: Promise<T>,
  description: string,
  timeoutMs = TEST_TIMEOUT_MS,
): Promise<T> {
  const controller = new AbortController()
  const timeout = sleep(timeoutMs, undefined, { signal: controller.signal }).then(() => {
    throw new Error(`timed out waiting for: ${description}`)
  })
  try {
    return await Promise.race([promise, timeout])
  } finally {
    controller.abort()
  }
}

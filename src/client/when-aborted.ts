/**
 * Subscribes to the application's abort signals. Node warns of a leak at the eleventh listener on a
 * signal, and an application may pass its shutdown signal to hundreds of calls, so all calls share
 * one listener.
 */

/** The subscribers of one signal. Bounded by the calls in flight. */
interface Listeners {
  readonly calls: Set<() => void>
  readonly tell: () => void
}

const listening = new WeakMap<AbortSignal, Listeners>()

/**
 * Calls `then` when the signal aborts.
 *
 * @returns a function that unsubscribes. The shared listener is removed with the last subscriber.
 */
export function whenAborted(signal: AbortSignal, then: () => void): () => void {
  const { calls, tell } = listening.get(signal) ?? listenTo(signal)
  const call = (): void => then()
  calls.add(call)
  return () => {
    if (!calls.delete(call) || calls.size > 0) return
    signal.removeEventListener('abort', tell)
    listening.delete(signal)
  }
}

function listenTo(signal: AbortSignal): Listeners {
  const calls = new Set<() => void>()
  const tell = (): void => {
    for (const call of calls) call()
  }
  const listeners = { calls, tell }
  listening.set(signal, listeners)
  signal.addEventListener('abort', tell)
  return listeners
}

/** Resolves after `millis`, or as soon as the signal aborts. */
export function pause(millis: number, signal: AbortSignal | undefined): Promise<void> {
  return new Promise((resolve) => {
    if (signal?.aborted === true) return resolve()
    const end = (): void => {
      clearTimeout(timer)
      forget?.()
      resolve()
    }
    const timer = setTimeout(end, millis)
    const forget = signal && whenAborted(signal, end)
  })
}

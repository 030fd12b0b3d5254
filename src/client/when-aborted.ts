/**
 * Subscribes to the application's abort signals. Adding a listener takes Node time in proportion to
 * their number, and an application may pass its shutdown signal to thousands of calls, so all calls
 * share one listener.
 */
import { MAX_TIMER_MS } from '../base/timers.ts'

/** The subscribers of one signal. Bounded by the calls in flight. */
interface Listeners {
  readonly callbacks: Set<() => void>
  readonly dispatch: () => void
}

const listenersBySignal = new WeakMap<AbortSignal, Listeners>()

/**
 * Calls `callback` when the signal aborts.
 *
 * @returns a function that unsubscribes. The shared listener is removed with the last subscriber.
 */
export function onAbort(signal: AbortSignal, callback: () => void): () => void {
  const { callbacks, dispatch } = listenersBySignal.get(signal) ?? listenTo(signal)
  const call = (): void => callback()
  callbacks.add(call)
  return () => {
    if (!callbacks.delete(call) || callbacks.size > 0) return
    signal.removeEventListener('abort', dispatch)
    listenersBySignal.delete(signal)
  }
}

function listenTo(signal: AbortSignal): Listeners {
  const callbacks = new Set<() => void>()
  const dispatch = (): void => {
    for (const call of callbacks) call()
  }
  const listeners = { callbacks, dispatch }
  listenersBySignal.set(signal, listeners)
  signal.addEventListener('abort', dispatch)
  return listeners
}

/** Resolves after `millis`, or as soon as the signal aborts. */
export function abortableSleep(millis: number, signal: AbortSignal | undefined): Promise<void> {
  return new Promise((resolve) => {
    if (signal?.aborted === true) return resolve()
    const end = (): void => {
      clearTimeout(timer)
      unsubscribe?.()
      resolve()
    }
    let timer: ReturnType<typeof setTimeout>
    const wait = (remainingMs: number): void => {
      const next = remainingMs > MAX_TIMER_MS ? () => wait(remainingMs - MAX_TIMER_MS) : end
      timer = setTimeout(next, Math.min(remainingMs, MAX_TIMER_MS))
    }
    wait(millis)
    const unsubscribe = signal && onAbort(signal, end)
  })
}

/**
 * Starts `work` unless the signal has aborted, and rejects with the signal's reason as soon as it
 * does. That ends only the wait: the work goes on, and its outcome is discarded.
 */
export async function waitUnlessAborted<T>(
  signal: AbortSignal | undefined,
  work: () => Promise<T>,
): Promise<T> {
  if (signal === undefined) return work()
  signal.throwIfAborted()
  const aborted = Promise.withResolvers<never>()
  const unsubscribe = onAbort(signal, () => aborted.reject(signal.reason))
  try {
    return await Promise.race([work(), aborted.promise])
  } finally {
    unsubscribe()
  }
}

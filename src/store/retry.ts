/** How a store repeats its background work. */
import { ClientError } from '../client/client-error.ts'
import { describeFailure } from './peer-messages.ts'
import { FOREIGN_RING_CODE } from './ring-binding.ts'
import type { StoreRuntime } from './runtime.ts'

export const RETRY_DELAY_MS = 500
/** Responses that only mean "not yet" or "no longer". */
const ROUTINE_ERROR_CODES = ['ring.none', 'epoch.other']
/** The storage does not belong beside this agent. */
const FATAL_ERROR_CODES = ['store.changed', FOREIGN_RING_CODE]

export class Retrier {
  private readonly onError: (error: Error) => void
  private readonly runtime: StoreRuntime
  /** The last error of each kind of work. */
  private readonly lastMessages = new Map<string, string>()

  constructor(onError: (error: Error) => void, runtime: StoreRuntime) {
    this.onError = onError
    this.runtime = runtime
  }

  /**
   * Repeats `work` until it succeeds or the signal aborts.
   * @throws {ClientError} `store.changed` or `store.foreign`
   */
  async run(what: string, signal: AbortSignal, work: () => Promise<void>): Promise<void> {
    for (;;) {
      try {
        await work()
        break
      } catch (cause) {
        if (hasCode(cause, FATAL_ERROR_CODES)) throw cause
        if (signal.aborted) break
        this.report(what, cause)
      }
      await this.runtime.sleep(RETRY_DELAY_MS, signal)
    }
    this.lastMessages.delete(what)
  }

  /** Reports an error once, until it changes. */
  report(what: string, cause: unknown): void {
    const message = `Cannot ${what} yet, retrying: ${describeFailure(cause)}`
    if (message !== this.lastMessages.get(what) && !hasCode(cause, ROUTINE_ERROR_CODES))
      this.onError(new Error(message, { cause }))
    this.lastMessages.set(what, message)
  }
}

export function hasCode(error: unknown, codes: readonly string[]): boolean {
  return error instanceof ClientError && codes.includes(error.code)
}

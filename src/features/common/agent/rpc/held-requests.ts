import type { Millis } from '../../../../base/machine.ts'
import { RpcError } from '../../../../base/rpc.ts'
import { machineClock } from '../../../../agent/system/clock.ts'

/** The requests of an ordered lane that wait, so as not to overtake those on its last connection. */
export class HeldRequests {
  /** Each function sends one request; oldest first. Bounded by the waiting callers. */
  private readonly requests = new Set<() => void>()

  /** @param send sends the request with the rest of its timeout */
  add(timeout: Millis, send: (timeout: Millis) => Promise<Uint8Array>): Promise<Uint8Array> {
    const deadline = machineClock.now() + timeout
    return new Promise((resolve, reject) => {
      const request = (): void => {
        cancelTimer()
        resolve(send(Math.ceil(deadline - machineClock.now())))
      }
      const cancelTimer = machineClock.after(timeout, () => {
        this.requests.delete(request)
        reject(new RpcError('timeout', `earlier requests did not arrive within ${timeout} ms`))
      })
      this.requests.add(request)
    })
  }

  /** Sends all requests synchronously, so that no later one can come between them. */
  release(): void {
    for (const request of this.requests) request()
  }
}

/**
 * Tests whether an external store works, because an open connection does not show that. The store
 * answers each probe once its storage has. Only one probe is pending at a time, so a store that hangs
 * for a month is sent nothing more.
 *
 * A store takes part by subscribing. One that does not is judged by its connection alone.
 */
import type { Scope } from '../../../../agent/system/scope.ts'
import type { Millis } from '../../../../base/machine.ts'
import type { StoreProbe, StoreProbeAnswer } from '../../../../client/client.ts'
import { STALL_TIMEOUT_MS } from '../../core/store/stall-detector.ts'

const PROBE_INTERVAL_MS: Millis = 2000

type Waiters = Set<(isServing: boolean) => void>

interface PendingProbe {
  readonly probe: StoreProbe
  readonly waiters: Waiters
  /** Counted in polls, so that a pause of the agent is not blamed on the store. */
  waitedMs: Millis
}

export class StoreProber {
  /** The last answer of a store that is still subscribed. */
  lastAnswer: StoreProbeAnswer | undefined
  private readonly scope: Pick<Scope, 'every' | 'after'>
  private readonly onChange: () => void
  /** Bounded by the API's limit on streams. */
  private readonly subscribers = new Set<(probe: StoreProbe) => void>()
  private pending: PendingProbe | undefined
  /** The callers of `probeWrite` whose probe is yet to be sent. Each leaves at its timeout. */
  private queued: Waiters = new Set()
  private probeCount = 0
  private stopPolling: (() => void) | undefined

  /** @param onChange called when `isSilent` or `lastAnswer` may have changed */
  constructor(scope: Pick<Scope, 'every' | 'after'>, onChange: () => void) {
    this.scope = scope
    this.onChange = onChange
  }

  /** Whether a probe has been pending for as long as the built-in store takes to count as stalled. */
  get isSilent(): boolean {
    return this.pending !== undefined && this.pending.waitedMs >= STALL_TIMEOUT_MS
  }

  /** Sends the pending probe, and then each new one, until the returned function is called. */
  subscribe(send: (probe: StoreProbe) => void): () => void {
    this.subscribers.add(send)
    this.stopPolling ??= this.scope.every(PROBE_INTERVAL_MS, () => this.poll())
    if (this.pending === undefined) this.sendProbe()
    else send(this.pending.probe)
    return () => {
      if (!this.subscribers.delete(send) || this.subscribers.size > 0) return
      this.stopPolling?.()
      this.stopPolling = this.pending = this.lastAnswer = undefined
      this.onChange()
    }
  }

  /** Resolves to whether the store serves, and completes a write that begins after this call in time. */
  probeWrite(timeout: Millis): Promise<boolean> {
    if (this.subscribers.size === 0) return Promise.resolve(true)
    return new Promise((resolve) => {
      const waiters = this.queued
      const settle = (isServing: boolean): void => {
        waiters.delete(settle)
        cancelTimeout()
        resolve(isServing)
      }
      const cancelTimeout = this.scope.after(timeout, () => settle(false))
      waiters.add(settle)
      if (this.pending === undefined) this.sendProbe()
    })
  }

  /** An answer to an earlier probe is a duplicate, and has no effect. */
  handleAnswer(id: string, answer: StoreProbeAnswer): void {
    const { pending } = this
    if (pending?.probe.id !== id) return
    this.pending = undefined
    this.lastAnswer = answer
    this.onChange()
    for (const settle of pending.waiters) settle(answer.serving)
    if (this.queued.size > 0) this.sendProbe()
  }

  private poll(): void {
    if (this.pending === undefined) return this.sendProbe()
    this.pending.waitedMs += PROBE_INTERVAL_MS
    this.onChange()
  }

  /** Only a stop is worth a write. An idle cluster writes nothing. */
  private sendProbe(): void {
    const probe = { id: String(++this.probeCount), write: this.queued.size > 0 }
    this.pending = { probe, waiters: this.queued, waitedMs: 0 }
    this.queued = new Set()
    for (const send of this.subscribers) send(probe)
  }
}

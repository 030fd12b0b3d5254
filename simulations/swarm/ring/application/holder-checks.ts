/**
 * Checks the guarantee of locks against the grants that the instances see, whether of `lock`, `lead`
 * or a shard's `start`.
 */
import type { Millis } from '../../../../src/base/machine.ts'
import type { World } from '../../../engine/world.ts'
import type { RingChecks } from '../checkers/ring-checks.ts'
import type { ApplicationProcess } from './process.ts'

/** The documented time between a holder's notification and the next grant. */
const NOTICE_MS: Millis = 1000

/** The time for which an instance works under one grant. */
export interface HolderTerm {
  readonly holder: ApplicationProcess
  readonly name: string
  readonly token: number
  /** When its signal aborted. */
  notifiedAt: Millis | undefined
  /** Set by the application once its work has ended. */
  isOver: boolean
}

export interface Grant {
  readonly token: number
  readonly signal: AbortSignal
}

export class HolderChecks {
  private readonly world: World
  private readonly checks: RingChecks
  /** By name. Bounded by the application's locks. */
  private readonly latest = new Map<string, HolderTerm>()

  constructor(world: World, checks: RingChecks) {
    this.world = world
    this.checks = checks
  }

  findLatest(name: string): HolderTerm | undefined {
    return this.latest.get(name)
  }

  onGrant(holder: ApplicationProcess, name: string, { token, signal }: Grant): HolderTerm {
    const term: HolderTerm = { holder, name, token, notifiedAt: undefined, isOver: false }
    const notify = (): void => void (term.notifiedAt = this.world.now)
    if (signal.aborted) notify()
    else signal.addEventListener('abort', notify)
    const previous = this.latest.get(name)
    if (previous !== undefined) this.checkSuccession(previous, term)
    this.latest.set(name, term)
    return term
  }

  private checkSuccession(previous: HolderTerm, { holder, name, token }: HolderTerm): void {
    const report = (what: string): void =>
      this.checks.reportViolation('locks', holder.host, `gets ${name} ${what}`)
    if (token <= previous.token) return report(`with token ${token} after ${previous.token}`)
    if (previous.isOver || !previous.holder.isRunning) return
    this.checks.count('locks taken from a live holder')
    const noticeDueAt = this.world.now - NOTICE_MS
    const { notifiedAt = Infinity } = previous
    if (notifiedAt > noticeDueAt && !previous.holder.wasPausedSince(noticeDueAt))
      report(`while ${previous.holder.host.name} works under it, without a second's notice`)
  }
}

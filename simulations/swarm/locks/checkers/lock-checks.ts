/**
 * Checks lock safety from the events that clients receive: no lock has two holders at once, fencing
 * tokens increase, also across the loss of a cluster, and a counter that checks tokens loses no update.
 */
import type { Millis } from '../../../../src/base/machine.ts'
import { MAX_CLOCK_DRIFT } from '../../../../src/locks/timing.ts'
import { WORK_STOP_MS } from '../../../../src/cluster/lock-durations.ts'
import type { Violation } from '../../../checkers/check.ts'
import { Exemptions } from '../../../checkers/exemptions.ts'
import { FencedCounter } from './fenced-counter.ts'
import { ZERO_LOCK_COUNTS, type LockCount, type LockCounts } from '../lock-counts.ts'

/** A lock that a client has been granted and has not yet lost or released. */
export interface ObservedHeldLock {
  readonly host: string
  /** The ID of the lock request. */
  readonly claim: number
  readonly name: string
  readonly token: number
  /** Whether the holder is an external command, which keeps running while its agent is paused. */
  readonly isCommand: boolean
}

/** Which of the assumptions of locks a scenario meets. */
export interface LockAssumptions {
  /** Mutual exclusion needs this. */
  readonly hasAccurateClocks: boolean
  /** Mutual exclusion and rising tokens need this. */
  readonly hasNoStaleDisks: boolean
}

/** The observed history of one lock. */
interface GrantHistory {
  /** The highest token so far. */
  token: number
  /** The current holders. A correct run has at most one that is running. */
  readonly holders: Set<ObservedHeldLock>
  readonly counter: FencedCounter
  /** The host whose lease expired most recently, and when. */
  expired: { readonly host: string; readonly at: Millis } | undefined
}

/**
 * Minimum time from the loss of a lock to its next grant, allowing for a holder's clock that runs 2
 * % fast (`MAX_TOLERATED_DRIFT`).
 */
const MIN_TAKEOVER_DELAY_MS: Millis = WORK_STOP_MS * (1 - MAX_CLOCK_DRIFT)
/**
 * Maximum number of violations recorded. The first matters most, because later ones may be its
 * consequences.
 */
const MAX_VIOLATIONS = 20

export class LockChecks {
  /** Bounded by `MAX_VIOLATIONS`. */
  readonly violations: Violation[] = []
  readonly counts: LockCounts = { ...ZERO_LOCK_COUNTS }
  readonly exemptions = new Exemptions()
  /** Keyed by lock name; bounded by the names of the scenario. */
  private readonly grants = new Map<string, GrantHistory>()
  /**
   * Names of locks with several holders, which is legal while all but one are paused; bounded by
   * the names of the scenario.
   */
  private readonly multiplyHeld = new Set<string>()
  /** The highest token that a lost cluster has granted, for any lock. */
  private lostToken = 0
  /** Set from the end of a restore until the next loss: whether a grant may predate that end. */
  private mayPredateRestore: ((heldLock: ObservedHeldLock) => boolean) | undefined
  private readonly now: () => Millis
  private readonly assumptions: LockAssumptions
  /**
   * Whether a process is running and has handled its due timers. A paused process cannot use its
   * lock.
   */
  private readonly isAwake: (host: string) => boolean

  constructor(now: () => Millis, assumptions: LockAssumptions, isAwake: (host: string) => boolean) {
    this.now = now
    this.assumptions = assumptions
    this.isAwake = isAwake
  }

  recordGrant(heldLock: ObservedHeldLock): void {
    const { host, name, token } = heldLock
    const grants = this.getHistory(name)
    this.count('grants')
    if (token <= grants.token)
      this.reportUnlessStale('tokens', host, `token ${token} of ${name} after ${grants.token}`)
    this.checkAboveLostCluster(heldLock)
    grants.token = Math.max(grants.token, token)
    grants.holders.add(heldLock)
    if (grants.holders.size > 1) {
      this.multiplyHeld.add(name)
      if ([...grants.holders].some((each) => !this.isRunning(each)))
        this.exemptions.allow('a former holder is paused, and so cannot use its lock')
    }
    this.checkMutualExclusion()
    const { expired } = grants
    grants.expired = undefined
    if (expired === undefined || expired.host === host) return
    this.count('grants after expiry')
    const since = this.now() - expired.at
    if (since < MIN_TAKEOVER_DELAY_MS) {
      const what = `${name} is granted ${since} ms after ${expired.host} lost it`
      this.reportIfGuaranteed('margin', host, what)
    }
  }

  /** Records the loss of every host. */
  recordClusterLoss(): void {
    for (const { token } of this.grants.values()) this.lostToken = Math.max(this.lostToken, token)
    this.grants.clear()
    this.mayPredateRestore = undefined
  }

  /**
   * Records that a restore has raised the fencing floor.
   * @param floor the highest token that the lost cluster could have granted, had it run until then
   * @param mayPredateRestore whether a grant may have been chosen earlier, and only reported later
   */
  recordRestore(floor: number, mayPredateRestore: (heldLock: ObservedHeldLock) => boolean): void {
    this.lostToken = Math.max(this.lostToken, floor)
    this.mayPredateRestore = mayPredateRestore
  }

  private checkAboveLostCluster(heldLock: ObservedHeldLock): void {
    const { host, name, token } = heldLock
    if (this.mayPredateRestore !== undefined) this.count('grants after a restore')
    if (token > this.lostToken) return
    const what = `token ${token} of ${name} after ${this.lostToken} in the lost cluster`
    if (this.mayPredateRestore?.(heldLock) === true)
      this.exemptions.allow('a grant from before a restore reaches its holder afterwards')
    else this.reportUnlessStale('tokens', host, what)
  }

  /**
   * Records that the holder's lease expired. No other host may be granted the lock for
   * `MIN_TAKEOVER_DELAY_MS`.
   */
  recordExpiry({ name, host }: ObservedHeldLock): void {
    this.getHistory(name).expired = { host, at: this.now() }
  }

  /** Records that the work protected by the lock has ended. */
  recordWorkEnd(heldLock: ObservedHeldLock): void {
    this.getHistory(heldLock.name).holders.delete(heldLock)
  }

  /**
   * Checks for locks with two running holders. Called after every step, because a paused holder may
   * resume.
   */
  checkMutualExclusion(): void {
    for (const name of this.multiplyHeld) {
      const { holders } = this.getHistory(name)
      if (holders.size < 2) this.multiplyHeld.delete(name)
      const awake = [...holders].filter((each) => this.isRunning(each))
      const [first] = awake
      if (first === undefined || awake.length < 2) continue
      const all = awake.map(({ host, token }) => `${host} with token ${token}`)
      this.reportIfGuaranteed('two holders', first.host, `${name}: ${all.join(', ')}`)
    }
  }

  private isRunning({ host, isCommand }: ObservedHeldLock): boolean {
    return isCommand || this.isAwake(host)
  }

  getCounter(name: string): FencedCounter {
    return this.getHistory(name).counter
  }

  count(what: LockCount): void {
    this.counts[what]++
  }

  reportViolation(check: string, host: string, what: string): void {
    if (this.violations.length < MAX_VIOLATIONS)
      this.violations.push({ at: this.now(), check, host, what })
  }

  /** Reports a violation of mutual exclusion, unless the scenario's clocks or disks permit it. */
  private reportIfGuaranteed(check: string, host: string, what: string): void {
    if (this.assumptions.hasAccurateClocks) this.reportUnlessStale(check, host, what)
    else this.exemptions.allow('leases overlap because clocks drift more than locks tolerate')
  }

  private reportUnlessStale(check: string, host: string, what: string): void {
    if (this.assumptions.hasNoStaleDisks) this.reportViolation(check, host, what)
    else this.exemptions.allow('a stale disk has forgotten a grant')
  }

  private getHistory(name: string): GrantHistory {
    const found = this.grants.get(name)
    if (found !== undefined) return found
    const created: GrantHistory = {
      token: 0,
      holders: new Set(),
      counter: new FencedCounter(),
      expired: undefined,
    }
    this.grants.set(name, created)
    return created
  }
}

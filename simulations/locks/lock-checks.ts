/**
 * Checks lock safety from the events that clients receive: no lock has two holders at once, fencing
 * tokens increase, and a counter that checks tokens loses no update.
 */
import type { Millis } from '../../src/base/machine.js'
import { DRIFT, ENDING } from '../../src/cluster/locks/times.js'
import type { Violation } from '../checks/check.js'
import { Excuses } from '../checks/excuses.js'
import { FencedCounter } from './fenced-counter.js'
import { NOTHING_YET, type LockCount, type LockCounts } from './lock-counts.js'

/** A lock that a client has been granted and has not yet lost or released. */
export interface Holding {
  readonly host: string
  readonly claim: number
  readonly name: string
  readonly token: number
  /** Whether the holder is an external command, which keeps running while its agent is paused. */
  readonly isCommand: boolean
}

/** The observed history of one lock. */
interface Grants {
  /** The highest token so far. */
  token: number
  /** The current holders. A correct run has at most one that is running. */
  readonly holders: Set<Holding>
  readonly counter: FencedCounter
  /** The host whose lease expired most recently, and when. */
  expired: { readonly host: string; readonly at: Millis } | undefined
}

/**
 * Minimum time from the loss of a lock to its next grant, allowing for a holder's clock that runs 2
 * % fast (`PROMISED_DRIFT`).
 */
const MARGIN: Millis = ENDING * (1 - DRIFT)
/**
 * Maximum number of violations recorded. The first matters most, because later ones may be its
 * consequences.
 */
const KEPT = 20

export class LockChecks {
  /** Bounded by `KEPT`. */
  readonly violations: Violation[] = []
  readonly counts: LockCounts = { ...NOTHING_YET }
  readonly excuses = new Excuses()
  /** Keyed by lock name; bounded by the names of the scenario. */
  private readonly grants = new Map<string, Grants>()
  /**
   * Names of locks with several holders, which is legal while all but one are paused; bounded by
   * the names of the scenario.
   */
  private readonly doubtful = new Set<string>()
  private readonly now: () => Millis
  /**
   * Whether the scenario's clocks and disks meet the assumptions under which mutual exclusion is
   * guaranteed.
   */
  private readonly isPromised: boolean
  /**
   * Whether a process is running and has handled its due timers. A paused process cannot use its
   * lock.
   */
  private readonly isAwake: (host: string) => boolean

  constructor(now: () => Millis, isPromised: boolean, isAwake: (host: string) => boolean) {
    this.now = now
    this.isPromised = isPromised
    this.isAwake = isAwake
  }

  granted(holding: Holding): void {
    const { host, name, token } = holding
    const grants = this.grantsOf(name)
    this.count('grants')
    if (token <= grants.token)
      this.unlessExcused('tokens', host, `token ${token} of ${name} after ${grants.token}`)
    grants.token = Math.max(grants.token, token)
    grants.holders.add(holding)
    if (grants.holders.size > 1) {
      this.doubtful.add(name)
      if ([...grants.holders].some((each) => !this.works(each)))
        this.excuses.allow('a former holder stands still, and so does nothing with its lock')
    }
    this.look()
    const { expired } = grants
    grants.expired = undefined
    if (expired === undefined || expired.host === host) return
    this.count('taken over from the silent')
    const since = this.now() - expired.at
    if (since < MARGIN) {
      const what = `${name} is granted ${since} ms after ${expired.host} lost it`
      this.unlessExcused('margin', host, what)
    }
  }

  /**
   * Records that the holder's lease expired. No other host may be granted the lock for `MARGIN`.
   */
  expired({ name, host }: Holding): void {
    this.grantsOf(name).expired = { host, at: this.now() }
  }

  /** Records that the work protected by the lock has ended. */
  ended(holding: Holding): void {
    this.grantsOf(holding.name).holders.delete(holding)
  }

  /**
   * Checks for locks with two running holders. Called after every step, because a paused holder may
   * resume.
   */
  look(): void {
    for (const name of this.doubtful) {
      const { holders } = this.grantsOf(name)
      if (holders.size < 2) this.doubtful.delete(name)
      const awake = [...holders].filter((each) => this.works(each))
      const [first] = awake
      if (first === undefined || awake.length < 2) continue
      const all = awake.map(({ host, token }) => `${host} with token ${token}`)
      this.unlessExcused('two holders', first.host, `${name}: ${all.join(', ')}`)
    }
  }

  private works({ host, isCommand }: Holding): boolean {
    return isCommand || this.isAwake(host)
  }

  counterOf(name: string): FencedCounter {
    return this.grantsOf(name).counter
  }

  count(what: LockCount): void {
    this.counts[what]++
  }

  broken(check: string, host: string, what: string): void {
    if (this.violations.length < KEPT) this.violations.push({ at: this.now(), check, host, what })
  }

  /** Reports a violation, unless the scenario's clocks or disks void the safety guarantee. */
  private unlessExcused(check: string, host: string, what: string): void {
    if (this.isPromised) this.broken(check, host, what)
    else this.excuses.allow('clocks or disks are worse than the promise of locks allows')
  }

  private grantsOf(name: string): Grants {
    const found = this.grants.get(name)
    if (found !== undefined) return found
    const made: Grants = {
      token: 0,
      holders: new Set(),
      counter: new FencedCounter(),
      expired: undefined,
    }
    this.grants.set(name, made)
    return made
  }
}

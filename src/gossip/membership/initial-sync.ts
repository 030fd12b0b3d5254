/**
 * Finds out when a new member's table is complete. Its sources are the seeds that responded, or else
 * the first member that made contact. `TableComparison` judges it against each source.
 *
 * The first source may be just as new, so every seed gets the time to respond to its first ping.
 */
import { NEVER, type Millis } from '../../base/machine.ts'
import type { AntiEntropy } from '../dissemination/anti-entropy.ts'
import type { Prober } from '../probes/prober.ts'
import type { MemberIndex } from '../table/members.ts'
import type { Message } from '../wire/message.ts'
import type { SeedList } from './seeds.ts'
import { TableComparison, type LocalTable } from './table-comparison.ts'

/** The interval doubles with each retry, up to `MAX_RETRIES` times. */
const RETRY_INTERVAL_MS: Millis = 500
/** A source that is still incomplete after this many retries is ignored if another is complete. */
const MAX_RETRIES = 4
/** The longest wait for further seeds after the first source, since a name may never resolve. */
const MAX_SEED_WAIT_MS: Millis = 5000

interface Source {
  readonly comparison: TableComparison
  retries: number
}

interface InitialSyncDeps extends LocalTable {
  readonly antiEntropy: Pick<AntiEntropy, 'startSync'>
  readonly prober: Pick<Prober, 'probe'>
  readonly seeds: Pick<SeedList, 'hasUntried'>
}

export class InitialSync {
  private readonly deps: InitialSyncDeps
  /** Bounded by the seeds. */
  private readonly sources: Map<MemberIndex, Source>
  private awaitsSeedsUntil: Millis = NEVER
  isComplete = false
  wakeAt: Millis = NEVER

  constructor(deps: InitialSyncDeps) {
    this.deps = deps
    this.sources = deps.members.untilIndexFreed.createMap()
  }

  addSource(index: MemberIndex, now: Millis): void {
    if (this.isComplete || this.sources.has(index) || !this.deps.members.isPresent(index)) return
    this.sources.set(index, { comparison: new TableComparison(this.deps), retries: 0 })
    this.wakeAt = Math.min(this.wakeAt, now + RETRY_INTERVAL_MS)
    this.awaitsSeedsUntil = Math.min(this.awaitsSeedsUntil, now + MAX_SEED_WAIT_MS)
  }

  /** Called after a member's message has been processed. */
  handleMessage(index: MemberIndex, message: Message, now: Millis): void {
    if (this.isComplete) return
    if (this.sources.size === 0) this.addSource(index, now)
    this.sources.get(index)?.comparison.handleMessage(message)
    this.checkCompletion(now)
  }

  /** Repeats the exchanges. Equal tables get no reply, so a probe fetches the source's hash too. */
  wake(now: Millis): void {
    if (now < this.wakeAt) return
    const { members, unverifiedMembers, antiEntropy, prober } = this.deps
    this.wakeAt = now + RETRY_INTERVAL_MS
    for (const index of this.sources.keys())
      if (!members.isPresent(index)) this.sources.delete(index)
    this.checkCompletion(now)
    if (unverifiedMembers.hasBacklog) return
    for (const [index, source] of this.sources) {
      if (source.comparison.hasAll()) continue
      this.wakeAt = now + RETRY_INTERVAL_MS * (1 << Math.min(source.retries++, MAX_RETRIES))
      antiEntropy.startSync(index, 'datagram', now)
      prober.probe(index, now)
    }
  }

  private checkCompletion(now: Millis): void {
    if (now < this.awaitsSeedsUntil && this.deps.seeds.hasUntried) return
    const incomplete = [...this.sources.values()].filter((source) => !source.comparison.hasAll())
    if (incomplete.length === this.sources.size) return
    if (incomplete.some(({ retries }) => retries < MAX_RETRIES)) return
    this.isComplete = true
    this.sources.clear()
    this.wakeAt = NEVER
  }
}

/**
 * The anti-entropy of a simulated baseline (`../baseline.ts`), which is memberlist's push/pull: a
 * node exchanges its whole table with a random member at a fixed interval.
 */
import type { Millis } from '../../base/machine.ts'
import type { Random } from '../../base/random.ts'
import { NO_MEMBER, type MemberTable } from '../table/members.ts'
import { pickRandomMembers } from '../table/random-members.ts'
import type { AntiEntropy } from './anti-entropy.ts'

const BASE_INTERVAL_MS: Millis = 30_000
const BASE_CLUSTER_SIZE = 32

/** Each doubling of the cluster beyond the base size adds the base interval once more. */
export function computeSyncInterval(members: number): Millis {
  let interval = BASE_INTERVAL_MS
  for (let size = BASE_CLUSTER_SIZE; size < members; size *= 2) interval += BASE_INTERVAL_MS
  return interval
}

interface PeriodicSyncDeps {
  readonly members: MemberTable
  readonly antiEntropy: AntiEntropy
}

export class PeriodicSync {
  private readonly deps: PeriodicSyncDeps
  private readonly random: Random
  /** The fraction of the present interval that had passed at `since`. It staggers the nodes. */
  private elapsedFraction: number
  private since: Millis

  constructor(deps: PeriodicSyncDeps, random: Random, now: Millis) {
    this.deps = deps
    this.random = random
    this.elapsedFraction = random.between(0, 1)
    this.since = now
  }

  get wakeAt(): Millis {
    return this.since + (1 - this.elapsedFraction) * computeSyncInterval(this.deps.members.size)
  }

  wake(now: Millis): void {
    if (now < this.wakeAt) return
    this.elapsedFraction = 0
    this.since = now
    const { members, antiEntropy } = this.deps
    for (const index of pickRandomMembers(members, this.random, 1, NO_MEMBER))
      antiEntropy.startSync(index, 'stream', now)
  }
}

/**
 * Persists the countdowns of autoReplace. A removal needs those of a majority of the voters, so
 * routine restarts would otherwise put it off for ever.
 *
 * A restart sets a countdown back by the time since it was saved, like any other prohibition. The wall
 * clock only ever subtracts, so a wrong one cannot add downtime that this node has not observed.
 *
 * A wrong clock can hide an outage, though: without a battery, it continues from where it stopped. So
 * the countdowns start over if a majority of the voters has restarted together. Every majority then
 * has a voter that has not relied on its wall clock for the length of that outage.
 */
import type { Millis } from '../../../base/machine.ts'
import type { HostId, Identity } from '../../../gossip/identity.ts'
import type { WallTime } from '../../../gossip/table/wall-time.ts'
import { parseClusterSettings } from '../../cluster-settings.ts'
import { getRingVoters, majority, type RingRecord } from '../../record/record.ts'
import { encodeCountdowns, ringKeys, type SavedCountdown } from '../wire/durable-ring.ts'
import type { RingDeps } from './ring-deps.ts'

/** Also the least progress that is worth a write. Shorter than the interval at which the rules poll. */
const WRITE_INTERVAL_MS: Millis = 20_000

interface EarlierRun {
  readonly countdowns: readonly SavedCountdown[]
  readonly members: readonly Identity[]
}

/** Counts the voters that have restarted together with this node. */
interface RestartCount {
  /** The voters that have not been up in this run yet. */
  readonly unseen: Set<HostId>
  readonly majority: number
  restarted: number
}

export class SavedCountdowns {
  private readonly deps: RingDeps
  private readonly wallTime: WallTime
  /** The host IDs in the last write. */
  private savedHosts: string
  private nextWriteAt: Millis = 0
  /** The generation of each member in the earlier run. Empty unless that run saved a countdown. */
  private readonly earlierGenerations: ReadonlyMap<HostId, number>
  private restarts: RestartCount | undefined

  constructor(deps: RingDeps, wallTime: WallTime, earlier: EarlierRun, now: Millis) {
    const saved = earlier.countdowns
    const members = saved.length === 0 ? [] : earlier.members
    this.earlierGenerations = new Map(members.map((each) => [each.hostId, each.generation]))
    this.deps = deps
    this.wallTime = wallTime
    this.savedHosts = joinHostIds(saved)
    for (const { hostId, progress, savedAt } of saved) {
      const since = wallTime.toMonotonic(savedAt)
      if (since <= now) deps.peers.downtime.resumeCountdown(hostId, progress, since)
    }
  }

  /**
   * Starts the resumed countdowns over once a majority of the voters has first been seen in a new
   * generation. This node is among those, because the earlier run has not stored its present one.
   */
  discardAfterOutage(record: RingRecord, now: Millis): void {
    if (this.earlierGenerations.size === 0) return
    const { peers } = this.deps
    const restarts = (this.restarts ??= createRestartCount(record))
    for (const hostId of restarts.unseen) {
      if (!peers.isPresent(hostId)) continue
      restarts.unseen.delete(hostId)
      if (peers.identity(hostId)?.generation === this.earlierGenerations.get(hostId)) continue
      if (++restarts.restarted === restarts.majority) peers.downtime.discardResumedProgress(now)
    }
  }

  /** Writes the countdowns at intervals while there are any, and at once when one has ended. */
  persist(record: RingRecord, now: Millis): void {
    const { outbox, peers } = this.deps
    const countdowns = peers.downtime
      .listProgress(now)
      .filter(({ progress }) => progress >= WRITE_INTERVAL_MS)
      .filter(({ hostId }) => record.moves.every(({ nodes }) => !nodes.includes(hostId)))
    const hosts = joinHostIds(countdowns)
    if (hosts === this.savedHosts && (hosts === '' || now < this.nextWriteAt)) return
    this.savedHosts = hosts
    this.nextWriteAt = now + WRITE_INTERVAL_MS
    const length = parseClusterSettings(record.config).autoReplaceAfter * 1000
    const savedAt = Math.max(0, this.wallTime.at(now))
    const saved = countdowns.map(({ hostId, progress }) => {
      return { hostId, progress: Math.floor(Math.min(length, progress)), savedAt }
    })
    outbox.persist(ringKeys.countdowns, hosts === '' ? null : encodeCountdowns(saved))
  }
}

function createRestartCount(record: RingRecord): RestartCount {
  const unseen = new Set(getRingVoters(record).map(({ hostId }) => hostId))
  return { unseen, majority: majority(unseen.size), restarted: 0 }
}

function joinHostIds(countdowns: readonly Pick<SavedCountdown, 'hostId'>[]): string {
  return countdowns
    .map(({ hostId }) => hostId)
    .sort()
    .join()
}

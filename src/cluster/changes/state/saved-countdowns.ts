/**
 * Persists the countdowns of autoReplace. A removal needs those of a majority of the voters, so
 * routine restarts would otherwise put it off for ever.
 *
 * A restart sets a countdown back by the time since it was saved, like any other prohibition. The wall
 * clock only ever subtracts, so a wrong one cannot add downtime that this node has not observed.
 */
import type { Millis } from '../../../base/machine.js'
import type { WallTime } from '../../../gossip/table/wall-time.js'
import { parseClusterSettings } from '../../cluster-settings.js'
import type { RingRecord } from '../../record/record.js'
import { encodeCountdowns, ringKeys, type SavedCountdown } from '../wire/durable-ring.js'
import type { RingDeps } from './ring-deps.js'

/** Also the least progress that is worth a write. Shorter than the interval at which the rules poll. */
const WRITE_INTERVAL_MS: Millis = 20_000

export class SavedCountdowns {
  private readonly deps: RingDeps
  private readonly wallTime: WallTime
  /** The host IDs in the last write. */
  private savedHosts: string
  private nextWriteAt: Millis = 0

  constructor(deps: RingDeps, wallTime: WallTime, saved: readonly SavedCountdown[], now: Millis) {
    this.deps = deps
    this.wallTime = wallTime
    this.savedHosts = joinHostIds(saved)
    for (const { hostId, progress, savedAt } of saved) {
      const since = wallTime.toMonotonic(savedAt)
      if (since <= now) deps.peers.downtime.resumeCountdown(hostId, progress, since)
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

function joinHostIds(countdowns: readonly Pick<SavedCountdown, 'hostId'>[]): string {
  return countdowns
    .map(({ hostId }) => hostId)
    .sort()
    .join()
}

/**
 * Persists the members that count as down although gossip has discarded its entries for them, as
 * it does after an outage longer than `minTombstoneAge`. Otherwise the next restart would leave a
 * dead member unknown, and autoReplace could not tell it from one that has left on purpose.
 */
import type { RingDeps } from './ring-deps.ts'
import type { Millis } from '../../../base/machine.ts'
import type { HostId } from '../../../gossip/identity.ts'
import { MAX_RECORD_MEMBERS } from '../../record/record.ts'
import { encodeHostIds, ringKeys } from '../wire/durable-ring.ts'

/** The list shrinks whenever a member reappears, so writes are rate-limited. */
const WRITE_INTERVAL_MS: Millis = 60_000

export class PresumedDownStore {
  private readonly deps: RingDeps
  private hostIds: readonly HostId[]
  private stored: readonly HostId[]
  private nextWriteAt: Millis = 0

  constructor(deps: RingDeps, discarded: readonly HostId[], stored: readonly HostId[]) {
    this.deps = deps
    // Gossip may have known more members than a ring, and so the stored list, can hold.
    this.hostIds = discarded.slice(0, MAX_RECORD_MEMBERS)
    this.stored = stored
  }

  /**
   * Writes the list if it has changed. A delayed write is harmless, because gossip remembers a
   * reappeared member for days.
   */
  persist(now: Millis): void {
    if (now < this.nextWriteAt) return
    const { outbox, peers } = this.deps
    this.hostIds = this.hostIds.filter((hostId) => peers.downtime.isPresumedDown(hostId))
    if (this.hostIds.join() === this.stored.join()) return
    this.stored = this.hostIds
    this.nextWriteAt = now + WRITE_INTERVAL_MS
    outbox.persist(ringKeys.presumedDown, encodeHostIds(this.hostIds))
  }
}
